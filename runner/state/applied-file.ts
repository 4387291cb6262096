// The cluster file that `slipway apply` ran last. A job needs no copy, because the runner's mirror has its commit.
import * as z from 'zod'
import { clusterDirectory } from './file-keys.ts'
import type { Keystore } from './keystore.ts'
import { readStateDocument } from './state-document.ts'

const AppliedFile = z.object({
  file: z.string(),
  text: z.string(),
  repository: z.object({ sshUrl: z.string(), branch: z.string(), knownHosts: z.array(z.string()).readonly() }),
})
export type AppliedFile = z.infer<typeof AppliedFile>

const fileOf = (repository: string, cluster: string): string =>
  `${clusterDirectory(repository, cluster)}/applied-file.json`

/** @throws Problem `runner.invalid-state` */
export function readAppliedFile(keys: Keystore, repository: string, cluster: string): AppliedFile | undefined {
  return readStateDocument(keys, fileOf(repository, cluster), AppliedFile)
}

export function recordAppliedFile(keys: Keystore, repository: string, cluster: string, applied: AppliedFile): void {
  keys.write(fileOf(repository, cluster), `${JSON.stringify(applied)}\n`)
}

export function forgetAppliedFile(keys: Keystore, repository: string, cluster: string): void {
  keys.remove(fileOf(repository, cluster))
}
