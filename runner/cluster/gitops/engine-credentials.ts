import type { KubeObject } from '../../../src/core/model/component.ts'
import { isRecord } from '../../../src/core/model/conditions.ts'
import { type AgeKeyPair, ageRecipient } from '../../../src/secrets/age.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import type { Lan } from '../../clients/lan.ts'

export interface EngineCredentials {
  /** Whether the engine opens sealed files. */
  readonly sops: boolean
  readonly signal: AbortSignal
  /** Whether the cluster keeps an identity that this runner does not, by its recipient; each, when left out. */
  readonly keeps?: (recipient: string) => Promise<boolean>
}

/**
 * Gives the engine its deploy key and the cluster's age identities, in one update of each Secret. An identity that only the
 * cluster has stays there: the repository may be sealed to it.
 */
export async function applyEngineCredentials(
  lan: Lan,
  kube: KubeApi,
  { sops, signal, keeps = async () => true }: EngineCredentials,
): Promise<void> {
  if (!sops) return kube.apply(await credentials(lan), { signal })
  const there = await identitiesThere(lan, kube)
  await lan.keys.adoptAgeKeys(async () => there.map(({ identity }) => identity))
  const identities = (await lan.keys.ageIdentities()).split('\n')
  for (const { identity, recipient } of there)
    if (!identities.includes(identity) && (await keeps(recipient))) identities.push(identity)
  await kube.apply(await credentials(lan, identities.join('\n')), { signal })
}

/**
 * Whether the engine has every identity of the keystore: a restored cluster has those of the day of its backup. A keystore
 * without any, as in a state folder that is new, takes over the cluster's first.
 */
export async function hasIdentities(lan: Lan, kube: KubeApi): Promise<boolean> {
  const there = (await identitiesThere(lan, kube)).map(({ identity }) => identity)
  await lan.keys.adoptAgeKeys(async () => there)
  return (await lan.keys.ageIdentities()).split('\n').every((identity) => there.includes(identity))
}

async function credentials(lan: Lan, ageIdentity?: string): Promise<readonly KubeObject[]> {
  const deployKey = await lan.keys.deployKey()
  return lan.engine.credentials(lan.spec, { deployKey, ...(ageIdentity === undefined ? {} : { ageIdentity }) })
}

/** Age identities, one a line; what else somebody wrote into such a file opens nothing. */
const IDENTITY = /^AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]+$/gm
/** Stands where the identities would. */
const PLACE = 'AGE-IDENTITIES'

/** The identities in the Secret where this engine reads them. */
async function identitiesThere(lan: Lan, kube: KubeApi): Promise<readonly AgeKeyPair[]> {
  for (const { apiVersion, kind, metadata, stringData } of await credentials(lan, PLACE)) {
    const { name, namespace = 'default' } = metadata
    for (const [key, text] of Object.entries(isRecord(stringData) ? stringData : {})) {
      if (typeof text !== 'string' || !text.includes(PLACE)) continue
      const data = (await kube.get({ apiVersion, kind, namespace, name }))?.['data']
      const present = isRecord(data) ? data[key] : undefined
      const lines = typeof present === 'string' ? Buffer.from(present, 'base64').toString('utf8').match(IDENTITY) : null
      return (await Promise.all((lines ?? []).map(pairOf))).flat()
    }
  }
  return []
}

/** An engine reads no identity of a file in which one is damaged, so such a one is left out. */
async function pairOf(identity: string): Promise<readonly AgeKeyPair[]> {
  try {
    return [{ identity, recipient: await ageRecipient(identity) }]
  } catch {
    return []
  }
}
