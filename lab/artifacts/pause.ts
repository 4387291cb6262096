import { join } from 'node:path'
import { program } from '../command.ts'
import { moduleFolder } from './go-build.ts'
import type { Supply } from './artifact.ts'

/** What holds a pod's namespaces: one file of C in Kubernetes' source. */
export function pause(version: string, kubernetes: string): Supply {
  return {
    name: 'pause',
    version,
    async build(folder) {
      const source = join(await moduleFolder('k8s.io/kubernetes', `v${kubernetes}`), 'build/pause/linux/pause.c')
      await program('gcc', '-Os', '-static', '-s', `-DVERSION=${version}`, '-o', join(folder, 'pause'), source)
    },
  }
}
