import * as z from 'zod'
import { Problem } from '../../src/core/base/problem.ts'
import type { Repository } from '../../src/core/spec/cluster-spec.ts'
import { RepositoryOffer } from '../../src/core/protocol/wire.ts'
import type { Keystore } from './keystore.ts'
import { readStateDocument } from './state-document.ts'

/** The runner's enrollment record. The app cannot change it after enrollment. */
export const RunnerIdentity = z.strictObject({
  app: z.url(),
  runner: z.string(),
  name: z.string(),
  appKey: z.string(),
  repositories: z.array(RepositoryOffer),
})
export type RunnerIdentity = z.infer<typeof RunnerIdentity>

export const IDENTITY_FILE = 'identity.json'
export const SIGNING_KEY_FILE = 'signing-key.pem'
/** The runner's read-only key for one repository. GitHub does not allow sharing a deploy key between repositories. */
export const gitKeyFile = (repository: string): string => `git/${repository}/key`

export function readIdentity(keys: Keystore): RunnerIdentity | undefined {
  try {
    return readStateDocument(keys, IDENTITY_FILE, RunnerIdentity)
  } catch (cause) {
    if (!(cause instanceof Problem)) throw cause
    throw new Problem(
      {
        code: 'runner.identity',
        what: cause.what,
        remedy: 'Rename it and enroll this runner again. Leave the rest of the directory as it is.',
        retry: 'never',
      },
      { cause },
    )
  }
}

export function writeIdentity(keys: Keystore, identity: RunnerIdentity): void {
  keys.write(IDENTITY_FILE, `${JSON.stringify(identity, null, 2)}\n`)
}

/** The repository in the form that specs and plans use. */
export function repositoryOf(offer: RepositoryOffer): Repository {
  return { sshUrl: offer.sshUrl, branch: offer.branch, knownHosts: offer.knownHosts }
}
