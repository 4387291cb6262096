import * as z from 'zod'
import { clusterDirectory } from './file-keys.ts'
import type { Keystore } from './keystore.ts'
import { readStateDocument } from './state-document.ts'

const Detachment = z.object({
  since: z.iso.datetime({ precision: 3 }),
  /** The paths of the files that the user was given. */
  files: z.object({ kubeconfig: z.string().optional(), ageKey: z.string().optional() }),
  /** The parts that are done, so that a second run neither repeats them nor needs to reach them. */
  released: z.object({ kubernetes: z.boolean(), machines: z.array(z.string()) }),
  /** The earliest expiry date of a certificate, such as `2027-11-21`. */
  certificatesUntil: z.iso.date().optional(),
})

/** Written before `slipway detach` changes anything. From then on, only that command may reach the cluster. */
export type Detachment = z.infer<typeof Detachment>

const fileOf = (repository: string, cluster: string): string => `${clusterDirectory(repository, cluster)}/detached.json`

/** @throws Problem `runner.invalid-state` */
export function readDetachment(keys: Keystore, repository: string, cluster: string): Detachment | undefined {
  return readStateDocument(keys, fileOf(repository, cluster), Detachment)
}

/** An unreadable record counts too. */
export function isDetached(keys: Keystore, repository: string, cluster: string): boolean {
  return keys.read(fileOf(repository, cluster)) !== undefined
}

export function recordDetachment(keys: Keystore, repository: string, cluster: string, detachment: Detachment): void {
  keys.write(fileOf(repository, cluster), `${JSON.stringify(detachment)}\n`)
}
