import * as z from 'zod'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { resolveVersions } from '../../../src/blueprint/versions.ts'
import { formatMinute } from '../../../src/core/base/instant.ts'
import type { Blueprint } from '../../../src/core/model/blueprint.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { PLANNER, type Plan } from '../../../src/core/model/plan.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import { inComment } from '../../../src/core/report/continuation.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { JobRequest, type SignedJob } from '../../../src/core/protocol/wire.ts'
import { jobText, verifySignature } from '../../../src/secrets/signing.ts'
import type { RunnerConfig } from '../../config.ts'
import { forgetAppliedFile } from '../../state/applied-file.ts'
import type { FactsArchive } from '../../state/facts-archive.ts'
import { readClusterFile } from '../cluster-file.ts'
import { CHANGED_BRANCH_REMEDY, type GitMirror } from '../../clients/git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../../state/identity.ts'
import type { Keystore } from '../../state/keystore.ts'
import { deniedProblem } from '../../workflows/policy/policy.ts'
import { jobDenials } from '../../../src/core/policy/runner-denials.ts'

/** A verified job. The runner computed the plan itself, from its own copy of the commit. */
export interface AcceptedJob {
  readonly request: z.infer<typeof JobRequest>
  readonly fence: number
  readonly spec: ClusterSpec
  readonly blueprint: Blueprint
  readonly facts: Facts
  readonly plan: Plan
}

export interface Acceptance {
  readonly identity: RunnerIdentity
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly archive: FactsArchive
  readonly mirror: (repository: string) => GitMirror
  /** Epoch milliseconds. */
  readonly now: number
}

const appliedFile = (repository: string, cluster: string): string => `clusters/${repository}/${cluster}/applied-commit`

/** The commit that this runner applied last, if any. */
export function appliedCommit(keys: Keystore, repository: string, cluster: string): string | undefined {
  return keys.read(appliedFile(repository, cluster))?.trim()
}

/** Verifies a job's signature and returns its request. */
export async function verifyJobRequest(signed: SignedJob, appKey: string): Promise<z.infer<typeof JobRequest>> {
  if (!(await verifySignature(appKey, jobText(signed.fence, signed.order), signed.signature)))
    throw rejected(
      'runner.job-signature',
      'the job is not signed by the app that this runner was enrolled with',
      "Check which server responds at the app's URL.",
    )
  return JobRequest.parse(JSON.parse(signed.order))
}

/**
 * Verifies a job without trusting the app: fetches the commit with the runner's own key, plans it again, compares the
 * digests and evaluates the runner's policy.
 * @throws Problem that says why the job was rejected and where to allow it.
 */
export async function acceptJob(
  request: z.infer<typeof JobRequest>,
  fence: number,
  context: Acceptance,
): Promise<AcceptedJob> {
  const { identity, config, keys, archive } = context
  if (Date.parse(request.expiresAt) <= context.now)
    throw rejected(
      'runner.job-expired',
      `the job expired at ${formatMinute(request.expiresAt)}`,
      'The job must be queued again.',
    )
  const offer = identity.repositories.find((known) => known.repository === request.repository)
  if (offer === undefined)
    throw rejected(
      'runner.denied',
      `this runner was not enrolled for repository ${request.repository}`,
      'Enroll it with a token for that repository.',
    )
  if (request.planner !== PLANNER)
    throw rejected(
      'runner.planner',
      `the plan was made with planner version ${request.planner}, but this runner has version ${PLANNER}`,
      request.planner > PLANNER ? 'Upgrade the runner.' : 'Upgrade the app.',
    )

  const mirror = context.mirror(request.repository)
  const tip = await mirror.fetch()
  if (!(await mirror.isAncestor(request.commit, tip)))
    throw rejected(
      'runner.not-merged',
      `commit ${request.commit.slice(0, 12)} is not on ${offer.branch}`,
      `Merge it first. ${CHANGED_BRANCH_REMEDY}`,
    )
  const newest = appliedCommit(keys, request.repository, request.cluster)
  if (newest !== undefined && newest !== request.commit && !(await mirror.isAncestor(newest, request.commit)))
    throw rejected(
      'runner.older-commit',
      `commit ${request.commit.slice(0, 12)} is not a descendant of the last applied commit, ${newest.slice(0, 12)}`,
      `If you mean to roll back, or the branch was rewritten, remove ${keys.path(appliedFile(request.repository, request.cluster))} on the runner.`,
    )

  const { file, text, problem: duplicate } = await readClusterFile(mirror, request.commit, request.cluster)
  if (duplicate !== undefined) throw rejected('runner.spec', duplicate.what, 'Keep one of them, in a new pull request.')
  if (text === undefined)
    throw rejected(
      'runner.no-spec',
      `${file} is not in commit ${request.commit.slice(0, 12)}`,
      'Merge a commit that has it.',
    )
  // A job that was already started here may finish, as it would if the file changed during the run.
  if (newest !== request.commit && (await readClusterFile(mirror, tip, request.cluster)).text !== text)
    throw rejected(
      'runner.changed-since',
      `${file} was changed on ${offer.branch} after commit ${request.commit.slice(0, 12)}`,
      'No action needed: the latest commit is planned automatically.',
    )
  const { spec: parsed, problems } = parseClusterSpec(text, file, { repository: repositoryOf(offer) })
  if (parsed === undefined || problems.length > 0)
    throw rejected(
      'runner.spec',
      problems.map((problem) => `${problem.file}:${problem.line}: ${problem.what}`).join('; '),
      'Fix the spec in a new pull request.',
    )
  const facts =
    request.factsHash === undefined
      ? noFacts(request.cluster)
      : archive.byHash(request.repository, request.cluster, request.factsHash)
  if (facts === undefined)
    throw rejected(
      'runner.facts-unknown',
      'the plan was made with facts that this runner did not upload',
      inComment().plan,
    )

  const spec = resolveVersions(parsed, facts)
  const drawn = blueprint(spec)
  const planned = planCluster(spec, drawn, facts)
  if (planned.plan === undefined || planned.problems.length > 0)
    throw rejected(
      'runner.plan',
      planned.problems.map((problem) => problem.what).join('; '),
      planned.problems[0]?.remedy ?? 'Fix the spec in a new pull request.',
    )
  if (planned.plan.digest !== request.planDigest)
    throw rejected(
      'runner.digest',
      `the runner computed plan ${planned.plan.digest.slice(0, 12)} for commit ${request.commit.slice(0, 12)}, but the app requested ${request.planDigest.slice(0, 12)}`,
      `Check that the app and the runner are the same version. ${inComment().plan}`,
    )
  const denials = jobDenials({ plan: planned.plan, spec, facts }, offer.fullName, config)
  if (denials.length > 0) throw deniedProblem(denials, config)
  return { request, fence, spec, blueprint: drawn, facts, plan: planned.plan }
}

/** Records a commit as applied, so that applying an older one needs manual action on the runner. */
export function recordAppliedCommit(job: AcceptedJob, keys: Keystore): void {
  keys.write(appliedFile(job.request.repository, job.request.cluster), `${job.request.commit}\n`)
  forgetAppliedFile(keys, job.request.repository, job.request.cluster)
}

function rejected(code: string, what: string, remedy: string): Problem {
  return new Problem({ code, what, remedy, retry: 'later' })
}
