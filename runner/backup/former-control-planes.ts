import { Problem } from '../../src/core/model/problem.ts'
import { allowedHost } from '../agent/verification/policy.ts'
import type { RunnerConfig } from '../config.ts'
import type { Lan } from '../clients/lan.ts'
import type { BackupContents } from './archive.ts'
import { restoreState } from './restore-state.ts'

export interface FormerControlPlanes {
  /** Those that have a datastore of their own: `NAME (ADDRESS)`. */
  readonly holding: readonly string[]
  /** Those that could not be looked at. One that is only switched off has its datastore as well. */
  readonly unseen: readonly string[]
}

/**
 * Other control planes than `first` that the backup knew: with their datastores they would be a second cluster beside the
 * restored one, of the same name and with the same authorities. What `allow.hosts` of `runner.yaml` does not list is not
 * looked at: whoever sealed a backup could name anything.
 */
export async function formerControlPlanes(
  lan: Lan,
  contents: BackupContents,
  first: string,
  { allow }: Pick<RunnerConfig, 'allow'>,
): Promise<FormerControlPlanes> {
  const others = contents.manifest.controlPlanes.filter(
    ({ machine, address }) => machine !== first && allowedHost(address, allow.hosts),
  )
  const holding: string[] = []
  const unseen: string[] = []
  for (const target of others) {
    const state = await restoreState(lan, { target }, contents).catch((error: unknown) => {
      if (!(error instanceof Problem)) throw error
      // With another host key it is another machine that has its address by now.
      return error.code === 'ssh.host-key-changed' ? 'free' : 'unseen'
    })
    if (state !== 'free') (state === 'unseen' ? unseen : holding).push(`${target.machine} (${target.address})`)
  }
  return { holding, unseen }
}
