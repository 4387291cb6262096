import { isRecord } from '../../src/core/base/records.ts'
import type { GitopsFacts } from '../../src/core/model/facts.ts'
import { isProblem } from '../../src/core/base/problem.ts'
import type { ExistingEngine } from '../../src/core/spec/cluster-spec.ts'
import { readAgeKeyFile } from '../../src/secrets/age.ts'
import type { KubeApi } from '../clients/kube-api.ts'

/** The limit of the facts document. */
const MAX_LISTED = 50

/**
 * The public halves of the age keys that the user's Flux decrypts with. Absent unless they are all that it can decrypt
 * with. The runner need not be allowed to read the Secret.
 */
export async function existingRecipients(
  { namespace, decryptionSecret: name }: ExistingEngine,
  kube: KubeApi,
): Promise<Pick<GitopsFacts, 'recipients' | 'recipientsUnknown' | 'malformedKeys'>> {
  if (name === undefined) return {}
  const secret = await kube.get({ apiVersion: 'v1', kind: 'Secret', namespace, name }).catch((error: unknown) => {
    if (isProblem(error, 'kube.forbidden')) return 'forbidden' as const
    throw error
  })
  if (secret === 'forbidden') return { recipientsUnknown: true }
  const entries = Object.entries(isRecord(secret?.['data']) ? secret['data'] : {})
  const files = await Promise.all(
    entries
      .filter(([entry]) => entry.endsWith('.agekey'))
      .map(async ([entry, value]) => ({
        entry,
        ...(await readAgeKeyFile(Buffer.from(String(value), 'base64').toString('utf8'))),
      })),
  )
  const malformedKeys = files.filter(({ isMalformed }) => isMalformed).map(({ entry }) => entry)
  if (malformedKeys.length > 0) return { malformedKeys: malformedKeys.slice(0, MAX_LISTED) }
  // Other entries are PGP keys or the credentials of a KMS.
  if (files.length < entries.length || files.some(({ hasPlugin }) => hasPlugin)) return {}
  const recipients = [...new Set(files.flatMap(({ keys }) => keys.map(({ recipient }) => recipient)))].toSorted()
  return recipients.length === 0 || recipients.length > MAX_LISTED ? {} : { recipients }
}
