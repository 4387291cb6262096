import { join } from 'node:path'
import { runCommand } from '../command.ts'
import { moduleDirectory } from './go-build.ts'
import type { Artifact } from './artifact.ts'

/** The pod sandbox binary, from one C file in the Kubernetes source. */
export function pause(version: string, kubernetes: string): Artifact {
  return {
    name: 'pause',
    version,
    async build(folder) {
      const source = join(await moduleDirectory('k8s.io/kubernetes', `v${kubernetes}`), 'build/pause/linux/pause.c')
      await runCommand('gcc', '-Os', '-static', '-s', `-DVERSION=${version}`, '-o', join(folder, 'pause'), source)
    },
  }
}
