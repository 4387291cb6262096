import * as z from 'zod'
import type { Plan } from '../model/plan.ts'
import type { FileProblem } from '../model/problem.ts'
import { didYouMean } from '../spec/edit-distance.ts'
import { readBySchema } from '../spec/schema-problem.ts'
import { days, dnsLabel, duration, durationSeconds } from '../spec/notation.ts'
import { readSource, type SourceText } from '../spec/source-text.ts'
import { IMPACTS, type Impact, moreDisruptive } from '../model/step.ts'
import type { Infer } from '../model/stored.ts'

/**
 * `slipway.policy.yaml` at the root of a repository: who may do what. It is read from the default branch only, and a pull
 * that changes it is held to the one from before as well: it cannot loosen its own rules. Every field has a default, and
 * the defaults are those of a repository without the file.
 */
export const policyDocument = z
  .strictObject({
    apiVersion: z.literal('slipway.dev/v1alpha1').describe('Version of this format.'),
    kind: z.literal('Policy').describe('Always `Policy`.'),
    spec: z
      .strictObject({
        apply: z
          .strictObject({
            permission: z
              .enum(['write', 'admin'])
              .default('write')
              .describe(
                'Least permission on the forge, at that moment, for `/slipway apply`, `cancel`, `rotate` and `revoke`.',
              ),
            people: z
              .array(z.string().min(1).max(100))
              .max(100)
              .default([])
              .describe('When not empty: only these logins, and they still need the permission.'),
            onMerge: z
              .union([z.literal('never'), z.enum(IMPACTS).exclude(['data-loss'])])
              .default('reboot')
              .describe(
                'The gravest impact on a machine that merging alone may have; worse plans wait for `/slipway apply`. `never`: every plan waits.',
              ),
            protectedClusters: z
              .array(dnsLabel)
              .max(200)
              .default([])
              .describe('Clusters whose plans always wait for `/slipway apply`, whatever their impact.'),
          })
          .prefault({})
          .describe('When and by whom a merged plan runs.'),
        destroy: z
          .strictObject({
            allowed: z.boolean().default(true).describe('Whether anything may be destroyed at all.'),
            approvals: z
              .int()
              .min(1)
              .max(5)
              .default(2)
              .describe('People who must agree to a plan that destroys something; the one who asks counts.'),
            coolingOff: duration.default('10m').describe('Time between the last approval and the start.'),
          })
          .prefault({})
          .describe('Plans that destroy machines, disks or volumes. They never run on merge alone.'),
        bundles: z
          .strictObject({
            commit: z
              .boolean()
              .default(true)
              .describe("Commit the rendered bundle to a pull's branch. Off: the check is red until you commit it."),
          })
          .prefault({})
          .describe('The files for the GitOps engine.'),
        rotation: z
          .strictObject({
            deployKeys: days
              .optional()
              .describe("Age at which a cluster's deploy key is replaced, e.g. `90d`. Left out: only when asked."),
            ageIdentities: days
              .optional()
              .describe(
                "Age at which a cluster's age identity is replaced, by a pull that seals the repository anew, e.g. `365d`. Left out: only when asked.",
              ),
            credentials: days
              .optional()
              .describe(
                "Age at which a component's credential that nobody has to know is replaced, by a pull with the new value, e.g. `90d`. Left out: only when asked.",
              ),
          })
          .prefault({})
          .describe('Keys that are replaced by the calendar.'),
      })
      .prefault({})
      .describe('The rules.'),
  })
  .describe('Who may do what with the clusters of this repository.')

export type Policy = Infer<typeof policyDocument>['spec']

/** The policy of a repository that has no file. */
export const DEFAULT_POLICY: Policy = policyDocument.parse({ apiVersion: 'slipway.dev/v1alpha1', kind: 'Policy' }).spec

/**
 * @param text - Content of the file on the default branch; `undefined` when it is not there: the defaults.
 * @param clusters - Names of all clusters of the repository, for who checks the file: a protected one has to be there.
 * @returns The policy only when there is no problem. Callers must not fall back to the defaults then: they may be looser.
 */
export function parsePolicy(
  text: string | undefined,
  file: string,
  clusters?: readonly string[],
): { readonly policy?: Policy; readonly problems: readonly FileProblem[] } {
  if (text === undefined) return { policy: DEFAULT_POLICY, problems: [] }
  const read = readSource(text, file)
  if (!('source' in read)) return { problems: read.problems }
  const result = readBySchema(policyDocument, read.source)
  if (!('data' in result)) return result
  const problems = clusters === undefined ? [] : strangers(result.data.spec, clusters, read.source)
  return problems.length === 0 ? { policy: result.data.spec, problems } : { problems }
}

/** What both policies let happen after a merge; who may ask for it is asked of each. */
export function stricter(one: Policy, other: Policy): Policy {
  const [{ apply, destroy }, { apply: apply2, destroy: destroy2 }] = [one, other]
  const gravest = ['never', ...IMPACTS]
  const longer = durationSeconds(destroy.coolingOff) > durationSeconds(destroy2.coolingOff)
  return {
    ...other,
    apply: {
      ...apply2,
      onMerge: gravest.indexOf(apply.onMerge) < gravest.indexOf(apply2.onMerge) ? apply.onMerge : apply2.onMerge,
      protectedClusters: [...apply.protectedClusters, ...apply2.protectedClusters],
    },
    destroy: {
      allowed: destroy.allowed && destroy2.allowed,
      approvals: Math.max(destroy.approvals, destroy2.approvals),
      coolingOff: longer ? destroy.coolingOff : destroy2.coolingOff,
    },
  }
}

/** With a name that no cluster has, the one that was meant would have no protection. */
function strangers(policy: Policy, clusters: readonly string[], source: SourceText): readonly FileProblem[] {
  return policy.apply.protectedClusters.flatMap((name, i): readonly FileProblem[] => {
    if (clusters.includes(name)) return []
    const meant = didYouMean(name, clusters)
    return [
      source.problemAt(['spec', 'apply', 'protectedClusters', i], {
        code: 'policy.no-cluster',
        what: `no cluster is named "${name}"${meant === undefined ? '' : `; did you mean "${meant}"?`}`,
        remedy: meant === undefined ? `Clusters here: ${clusters.join(', ')}.` : `Write "${meant}".`,
        retry: 'never',
      }),
    ]
  })
}

/** `undefined` when merging alone may run this plan, else why it waits, as the end of a sentence. */
export function whyMergeWaits(
  policy: Policy,
  plan: Pick<Plan, 'cluster' | 'machines' | 'steps' | 'destroys'>,
): string | undefined {
  const { onMerge, protectedClusters } = policy.apply
  if (plan.destroys.length > 0) return 'it destroys something'
  if (onMerge === 'never') return 'the policy lets no plan run on merge alone'
  if (protectedClusters.includes(plan.cluster)) return `the policy protects ${plan.cluster}`
  const gravest = [...plan.machines, ...plan.steps].reduce<Impact>(
    (so, { impact }) => moreDisruptive(so, impact),
    'nothing',
  )
  if (gravest === 'data-loss' || IMPACTS.indexOf(gravest) > IMPACTS.indexOf(onMerge))
    return `its gravest impact is ${gravest}, and the policy lets merges run up to ${onMerge}`
  return undefined
}

/** Whether a person may ask for a run. @param level - Their permission on the forge at this moment. */
export function mayApply(policy: Policy, login: string, level: 'none' | 'read' | 'write' | 'admin'): boolean {
  const levels = ['none', 'read', 'write', 'admin']
  const { people, permission } = policy.apply
  const named = people.length === 0 || people.some((one) => one.toLowerCase() === login.toLowerCase())
  return named && levels.indexOf(level) >= levels.indexOf(permission)
}
