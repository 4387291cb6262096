import { manifest } from '../../../src/core/manifest.ts'
import type { NodeFile } from '../../../src/core/model/blueprint.ts'
import type { KubeadmDocument } from '../../../src/core/model/steps/kubeadm.ts'

/** kubeadm's documents as one file. */
export function kubeadmFile(documents: readonly KubeadmDocument[]): string {
  return manifest(documents)
}

/** Files for a node as one shell parameter: a line each of mode, path and base64 content. */
export function fileList(files: readonly NodeFile[]): string {
  return files.map(({ mode, path, content }) => `${mode} ${path} ${Buffer.from(content).toString('base64')}`).join('\n')
}
