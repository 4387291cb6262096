import { type NamedRecipient, sopsRule, starterSops } from '../../../templates/starters/repository.ts'
import { Problem } from '../../core/base/problem.ts'
import { newAgeKey } from '../../secrets/age.ts'
import { parseConfigFile, findRule } from '../../secrets/sops/index.ts'
import type { ParsedCluster } from '../workspace/clusters.ts'
import { invalidOption } from './invalid-option.ts'

/**
 * The recovery recipients for the new cluster's backups and secrets: the one passed, else those of another cluster's
 * backups, else the one that an earlier `init` of this cluster put in `.sops.yaml`, else a new key pair if there is no
 * such file yet.
 */
export async function recoveryOf(
  name: string,
  given: string | undefined,
  others: readonly ParsedCluster[],
  sops: string | undefined,
): Promise<{ readonly recipients: readonly string[]; readonly identity?: string } | undefined> {
  if (given !== undefined) {
    if (/^age1[02-9ac-hj-np-z]{58}$/.test(given)) return { recipients: [given] }
    // Do not echo the value: it may be the private key, passed by mistake.
    throw invalidOption(
      'the value of --recovery is not an age recipient',
      'Pass the public key, which begins with age1.',
    )
  }
  const stored = others.flatMap(({ spec }) => spec?.backup?.etcd ?? [])[0]
  if (stored !== undefined) return { recipients: stored.recipients }
  if (sops !== undefined) {
    const earlier = sops.match(/age1\w+/g)?.find((recipient) => sops.includes(sopsRule(name, [recipient])))
    return earlier === undefined ? undefined : { recipients: [earlier] }
  }
  const pair = await newAgeKey()
  return { recipients: [pair.recipient], identity: `# public key: ${pair.recipient}\n${pair.identity}\n` }
}

/** Returns the user's own recipient, which is none of the recovery recipients. */
export type FindUser = (recovery: readonly string[]) => Promise<NamedRecipient | undefined>

/**
 * `.sops.yaml` with a rule for the cluster's secrets, or `undefined` if no rule can be appended or there are no
 * recipients.
 * @param findUser - Called only if a rule is written, because it may create an identity.
 */
export async function sopsFor(
  name: string,
  recipients: readonly string[],
  before: string | undefined,
  findUser?: FindUser,
): Promise<string | undefined> {
  const hasRule = (text: string): boolean => {
    try {
      return findRule(parseConfigFile('.sops.yaml', text), `clusters/${name}/apps/secret.sops.yaml`) !== undefined
    } catch (error) {
      if (error instanceof Problem) return false
      throw error
    }
  }
  if (before === undefined) return starterSops(name, recipients, await findUser?.(recipients))
  if (hasRule(before)) return before
  const extended = (user?: NamedRecipient): string => `${before.trimEnd()}\n${sopsRule(name, recipients, user)}`
  return recipients.length > 0 && hasRule(extended()) ? extended(await findUser?.(recipients)) : undefined
}
