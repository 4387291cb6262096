import { clusterFile } from '../../../src/core/layout.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { RotationTaskRequest, type SignedRotation } from '../../../src/core/model/wire.ts'
import { rotationText, verifySignature } from '../../../src/secrets/signing.ts'
import { appliedCommit, type Acceptance } from './accept-job.ts'
import { siteProblems } from './policy.ts'
import type { RunnerConfig } from '../../config.ts'
import type { GitMirror } from '../git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../../state/identity.ts'

/** Kinds of steps that do what a rotation does: who may do those may do it. */
const SAME_AS = ['register-deploy-key', 'point-engine'] as const

/** The order inside a signed rotation, once its signature is proved. @throws Problem `runner.job-signature` */
export async function verifyRotationRequest(signed: SignedRotation, appKey: string): Promise<RotationTaskRequest> {
  if (await verifySignature(appKey, rotationText(signed.fence, signed.order), signed.signature))
    return RotationTaskRequest.parse(JSON.parse(signed.order))
  throw refused(
    'runner.job-signature',
    'the rotation is not signed by the app that this runner was enrolled with',
    'Look who answers at the address of the app.',
  )
}

/**
 * The cluster whose key is replaced, as it was last applied here: what is merged and not applied yet does not count, and
 * no commit that the app could name does either.
 * @throws Problem with what was refused and where to allow it.
 */
export async function acceptRotation(
  order: RotationTaskRequest,
  { identity, config, keys, mirror: mirrorOf, now }: Omit<Acceptance, 'archive'>,
): Promise<ClusterSpec> {
  const { repository, cluster } = order
  if (Date.parse(order.expiresAt) <= now)
    throw refused('runner.job-expired', `the rotation's order expired at ${order.expiresAt}`, 'It is given again.')
  const offer = identity.repositories.find((known) => known.repository === repository)
  if (offer === undefined)
    throw refused(
      'runner.denied',
      `this runner was not enrolled for repository ${repository}`,
      'Enrol it with a token for that repository.',
    )
  assertStepsAllowed(config)
  const commit = appliedCommit(keys, repository, cluster)
  const file = clusterFile(cluster)
  const text = commit === undefined ? undefined : await mirrorOf(repository).readFile(commit, file)
  if (text === undefined)
    throw refused('rotation.never-applied', `this runner has applied nothing for ${cluster}`, 'Run its plan first.')
  const { spec, problems } = parseClusterSpec(text, file, { repository: repositoryOf(offer) })
  if (spec === undefined || problems.length > 0)
    throw refused(
      'runner.spec',
      problems.map((problem) => `${problem.file}:${problem.line}: ${problem.what}`).join('; '),
      'Mend the spec in a new pull.',
    )
  const [first] = siteProblems(spec, offer.fullName, config)
  if (first !== undefined) throw first
  return order.act === 'mint' ? withKeyTypeOf(await tipSpec(mirrorOf(repository), offer, file), spec) : spec
}

/** @throws Problem `runner.denied` where `runner.yaml` does not allow what a rotation does */
export function assertStepsAllowed({ allow, file }: RunnerConfig): void {
  const denied = SAME_AS.filter((kind) => allow.steps !== 'all' && !allow.steps.includes(kind))
  if (denied.length > 0)
    throw refused(
      'runner.denied',
      `replacing a deploy key does what steps of kind ${denied.join(' and ')} do, and they are not in \`allow.steps\``,
      `Allow them in ${file}.`,
    )
}

/** The cluster as the default branch has it now, as this runner itself has fetched it. */
async function tipSpec(
  mirror: GitMirror,
  offer: RunnerIdentity['repositories'][number],
  file: string,
): Promise<ClusterSpec | undefined> {
  const text = await mirror.readFile(await mirror.fetch(), file)
  return parseClusterSpec(text ?? '', file, { repository: repositoryOf(offer) }).spec
}

/** Another kind of key is no step of a plan, so no job brings it here: a new key is of the kind that is merged. */
function withKeyTypeOf(tip: ClusterSpec | undefined, applied: ClusterSpec): ClusterSpec {
  if (tip === undefined) return applied
  const { keyType: _, ...gitops } = applied.gitops
  const { keyType } = tip.gitops
  return { ...applied, gitops: { ...gitops, ...(keyType === undefined ? {} : { keyType }) } }
}

function refused(code: string, what: string, remedy: string): Problem {
  return new Problem({ code, what, remedy, retry: 'later' })
}
