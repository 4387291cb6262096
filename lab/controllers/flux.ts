import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCommand } from '../command.ts'
import { moduleDirectory } from './module-files.ts'
import type { LocalImage } from './process-node.ts'

/** The controllers of a default installation, and the versions that the lab runs. */
export const FLUX_CONTROLLERS = {
  'source-controller': 'v1.9.3',
  'kustomize-controller': 'v1.9.4',
  'helm-controller': 'v1.6.4',
  'notification-controller': 'v1.9.3',
} as const

/**
 * Builds the `install.yaml` of a Flux release from upstream's kustomization. Each controller's manifests come from its
 * Go module instead of its release page. Image automation and source-watcher are omitted.
 * @param version - The Flux version, e.g. `2.9.4`.
 */
export async function fluxManifests(version: string, kubectl: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'lab-flux-'))
  try {
    const manifests = join(folder, 'manifests')
    cpSync(join(await moduleDirectory('github.com/fluxcd/flux2/v2', `v${version}`), 'manifests'), manifests, COPY)
    await runCommand('chmod', '-R', 'u+w', folder)
    for (const [name, controllerVersion] of Object.entries(FLUX_CONTROLLERS)) {
      const from = await moduleDirectory(`github.com/fluxcd/${name}`, controllerVersion)
      cpSync(join(from, 'config'), join(folder, name), COPY)
      const file = join(manifests, 'bases', name, 'kustomization.yaml')
      const text = readFileSync(file, 'utf8')
        .replace(/- https:.*\.crds\.yaml/, `- ../../../${name}/crd`)
        .replace(/- https:.*\.deployment\.yaml/, `- ../../../${name}/manager`)
      writeFileSync(file, text)
    }
    await runCommand('chmod', '-R', 'u+w', folder)
    const install = join(manifests, 'install')
    const kept = Object.keys(FLUX_CONTROLLERS)
    const kustomization = readFileSync(join(install, 'kustomization.yaml'), 'utf8')
      .split('\n')
      .filter((line) => !/^ +- \.\.\/bases\//.test(line) || kept.some((name) => line.endsWith(name)))
      .join('\n')
    writeFileSync(join(install, 'kustomization.yaml'), kustomization)
    return await runCommand(kubectl, 'kustomize', install)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

const COPY = { recursive: true } as const

/** @param folderOf - Returns the directory of a controller's binary. */
export function fluxImages(
  folderOf: (controller: keyof typeof FLUX_CONTROLLERS) => string,
): Record<string, LocalImage> {
  const names = Object.keys(FLUX_CONTROLLERS) as readonly (keyof typeof FLUX_CONTROLLERS)[]
  return Object.fromEntries(names.map((name) => [name, { programs: folderOf(name), entrypoint: [name] }]))
}
