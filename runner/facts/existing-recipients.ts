import { isRecord } from '../../src/core/model/conditions.ts'
import type { GitopsFacts } from '../../src/core/model/facts.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ExistingEngine } from '../../src/core/spec/cluster-spec.ts'
import { ageRecipient } from '../../src/secrets/age.ts'
import type { KubeApi } from '../clients/kube-api.ts'

/** The limit of the facts document. */
const MAX_RECIPIENTS = 50

/**
 * The public halves of the age keys that the user's Flux decrypts with. Absent unless they are all that it can decrypt
 * with, and unless the runner may read the Secret, which is optional.
 */
export async function existingRecipients(
  { namespace, decryptionSecret: name }: ExistingEngine,
  kube: KubeApi,
): Promise<Pick<GitopsFacts, 'recipients'>> {
  if (name === undefined) return {}
  const secret = await kube.get({ apiVersion: 'v1', kind: 'Secret', namespace, name }).catch((error: unknown) => {
    if (!(error instanceof Problem) || error.code !== 'kube.forbidden') throw error
  })
  const entries = Object.entries(isRecord(secret?.['data']) ? secret['data'] : {})
  // Other entries are PGP keys or the credentials of a KMS.
  if (entries.some(([entry]) => !entry.endsWith('.agekey'))) return {}
  const identities = entries
    .flatMap(([, value]) => Buffer.from(String(value), 'base64').toString('utf8').split('\n'))
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
  try {
    const recipients = [...new Set(await Promise.all(identities.map(ageRecipient)))].toSorted()
    return recipients.length === 0 || recipients.length > MAX_RECIPIENTS ? {} : { recipients }
  } catch {
    return {}
  }
}
