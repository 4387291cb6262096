import type { Facts } from '../../src/core/model/facts.ts'
import { clusterFile } from '../../src/core/layout.ts'
import { PLANNER } from '../../src/core/model/plan.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import {
  WIRE,
  type PollResponse,
  type RotationResult,
  type SignedJob,
  type SignedRotation,
} from '../../src/core/model/wire.ts'
import { redact } from '../../src/secrets/redact.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import { siteProblems } from './verification/policy.ts'
import { optionalMachines } from './verification/optional-machines.ts'
import { revalidatePlan } from './verification/revalidate-plan.ts'
import { acceptJob, verifyJobRequest, recordAppliedCommit, type AcceptedJob } from './verification/accept-job.ts'
import type { AppClient } from './app-client.ts'
import { appliedClusters } from '../backup/applied-clusters.ts'
import { backupTimer, type AppliedCluster } from '../backup/backup-timer.ts'
import type { RunnerConfig } from '../config.ts'
import type { Actions } from '../executor/action.ts'
import type { Journal } from '../executor/journal.ts'
import type { FactsArchive } from '../state/facts-archive.ts'
import { gitMirror, type GitMirror } from './git-mirror.ts'
import { gitKeyFile, repositoryOf, type RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { eventLine, reporter, type Reporter } from './reporter.ts'
import { acceptRotation, verifyRotationRequest } from './verification/accept-rotation.ts'
import { wireProblem } from './wire-event.ts'
import { emergencyStop, watchEmergencyStop } from '../state/emergency-stop.ts'
import { executePlan } from '../workflows/apply/execute-plan.ts'
import type { LanAccess } from '../workflows/lan-access.ts'

/** The poll interval while the app is unreachable. It limits load, yet notices recovery within a minute. */
const RETRY_MS = 10_000
/** Events that are not reported when a job ends only because this process abandons it. */
const ENDINGS: ReadonlySet<RunEventBody['kind']> = new Set(['step-failed', 'refused', 'finished'])

export interface RunnerParts<Lan> {
  readonly identity: RunnerIdentity
  readonly config: RunnerConfig
  readonly keys: Keystore
  readonly archive: FactsArchive
  readonly client: AppClient
  readonly journal: Journal
  readonly actions: Actions<Lan>
  readonly lan: LanAccess<Lan>
  readonly clock: Clock
  readonly log: Log
  readonly version: string
}

/** A running agent: its dependencies and its open mirrors, by repository. */
interface AtWork<Lan> extends RunnerParts<Lan> {
  readonly mirrors: Map<string, GitMirror>
}

/** Polls the app and runs one job at a time until `signal` aborts. Errors are reported and never end the loop. */
export async function runnerLoop<Lan>(runner: RunnerParts<Lan>, signal: AbortSignal): Promise<void> {
  const parts: AtWork<Lan> = { ...runner, mirrors: new Map() }
  const { client, clock, log } = parts
  const backups = backupTimer({
    clusters: () => appliedClusters({ ...parts, mirror: (repository) => mirrorOf(parts, repository) }),
    newest: ({ repository, spec }) => parts.lan.newestBackup(repository, spec.name),
    backUp: (cluster, stop) => backUp(parts, cluster, AbortSignal.any([stop, signal])),
    clock,
    log,
  })
  let lastNote: string | undefined
  while (!signal.aborted) {
    let pace = RETRY_MS
    try {
      const stopped = emergencyStop(parts.keys) !== undefined
      const answer = await client.poll({
        wire: WIRE,
        version: parts.version,
        planners: [PLANNER],
        idle: !stopped,
        facts: { ...parts.archive.newest() },
        clusters: parts.config.clusters,
      })
      pace = answer.paceMs
      if (answer.note !== undefined && answer.note !== lastNote) log.warn(answer.note)
      lastNote = answer.note
      // Jobs and rotations take priority over scheduled backups, and must not overlap with them.
      if (answer.job !== undefined || answer.rotation !== undefined) await backups.abort()
      if (answer.job !== undefined) {
        await performJob(parts, answer.job, signal)
        pace = 0
      }
      try {
        if (answer.rotation !== undefined) await performRotation(parts, answer.rotation, signal)
      } finally {
        // Upload last: a rotation request expires in minutes, and probing unreachable clusters can take longer.
        await uploadWantedFacts(parts, answer)
      }
    } catch (error) {
      log.warn(error instanceof Problem ? error.what : 'poll failed', { error: redact(String(error)) })
    }
    if (emergencyStop(parts.keys) === undefined) backups.poll()
    await clock.sleep(pace, signal).catch(() => undefined)
  }
  await backups.abort()
}

async function backUp<Lan>(
  parts: AtWork<Lan>,
  { repository, spec }: AppliedCluster,
  signal: AbortSignal,
): Promise<void> {
  await using lan = await parts.lan.open({ repository, spec, fence: 0, registerDeployKey: noRegistration })
  await parts.lan.backUp(lan, (text) => parts.log.warn(`backup of ${spec.name}: ${text}`), signal)
  // The app shows the age of the latest backup. If this upload fails, the next one carries the same information.
  await tryUpload(parts, repository, await parts.lan.gather(spec, lan))
}

/** Gathers and uploads the facts that the app requested. A failure for one cluster does not affect the others. */
async function uploadWantedFacts<Lan>(parts: AtWork<Lan>, answer: PollResponse): Promise<void> {
  for (const wanted of answer.factsWanted) {
    try {
      const mirror = mirrorOf(parts, wanted.repository)
      const tip = await mirror.fetch()
      const text = await mirror.readFile(tip, clusterFile(wanted.cluster))
      const offer = parts.identity.repositories.find((known) => known.repository === wanted.repository)
      if (text === undefined || offer === undefined) continue
      const { spec } = parseClusterSpec(text, clusterFile(wanted.cluster), { repository: repositoryOf(offer) })
      if (spec === undefined) continue
      const [denied] = siteProblems(spec, offer.fullName, parts.config)
      if (denied !== undefined) throw denied
      await using lan = await parts.lan.open({
        repository: wanted.repository,
        spec,
        fence: 0,
        registerDeployKey: noRegistration,
      })
      await upload(parts, wanted.repository, await parts.lan.gather(spec, lan))
    } catch (error) {
      parts.log.warn(`cannot gather facts for ${wanted.cluster}`, { error: redact(String(error)) })
    }
  }
}

async function performJob<Lan>(parts: AtWork<Lan>, signed: SignedJob, signal: AbortSignal): Promise<void> {
  const { clock, keys, identity } = parts
  const order = await verifyJobRequest(signed, identity.appKey)
  const report = reporter({
    client: parts.client,
    job: order.id,
    fence: signed.fence,
    clock,
    log: parts.log,
  })
  // The app may send a job even though this runner reported that it takes none.
  using stop = watchEmergencyStop(keys)
  // On shutdown, or when the app was unreachable for too long, the job is left in the running state. The next runner to
  // poll receives it and resumes it.
  const leaving = AbortSignal.any([signal, report.expired])
  const tell: Reporter = {
    ...report,
    emit: (event) => {
      if (leaving.aborted && ENDINGS.has(event.kind)) return
      const line = eventLine(event)
      if (line !== undefined) parts.log.info(line, { job: order.id, cluster: order.cluster })
      report.emit(event)
    },
  }
  try {
    const job = await acceptJob(order, signed.fence, {
      identity,
      config: parts.config,
      keys,
      archive: parts.archive,
      mirror: (repository) => mirrorOf(parts, repository),
      now: clock.now(),
    })
    stop.signal.throwIfAborted()
    await performAccepted(parts, job, tell, AbortSignal.any([report.signal, stop.signal, leaving]), leaving)
  } catch (error) {
    if (leaving.aborted && error === leaving.reason) return
    const problem = asProblem(parts, 'job failed', error, 'Comment `/slipway apply` to try again.')
    tell.emit({ kind: 'refused', problem: problem.toJSON() })
    tell.emit({ kind: 'finished', outcome: 'stopped', notes: [] })
  } finally {
    if (signal.aborted)
      parts.log.info('shutting down during a job; it will resume at the next start', { job: order.id })
    else if (leaving.aborted)
      parts.log.warn('the app is unreachable; the job will resume when it is back', { job: order.id })
    await report.close()
  }
}

/** Converts an error to a problem for the app. An unexpected error is a bug, and its stack is logged. */
function asProblem<Lan>({ log }: RunnerParts<Lan>, doing: string, error: unknown, remedy: string): Problem {
  if (error instanceof Problem) return error
  log.error(doing, { error: redact(error instanceof Error ? (error.stack ?? '') : String(error)) })
  return new Problem(
    {
      code: 'runner.unexpected',
      what: redact(error instanceof Error ? error.message : String(error)),
      remedy: `This is a bug in Slipway; the runner's log has the stack trace. ${remedy}`,
      retry: 'later',
    },
    { cause: error },
  )
}

/**
 * Performs one rotation action and reports the result. A failure is reported too, and leaves both keys unchanged. A
 * lost report is harmless, because the app requests the same action again.
 */
async function performRotation<Lan>(parts: AtWork<Lan>, signed: SignedRotation, signal: AbortSignal): Promise<void> {
  const { clock, keys, identity, config, log } = parts
  const order = await verifyRotationRequest(signed, identity.appKey)
  const { id, repository, cluster, act } = order
  const tell = (result: RotationResult): Promise<void> =>
    parts.client.rotation({ id, repository, cluster, fence: signed.fence, act, result })
  try {
    const mirror = (of: string): GitMirror => mirrorOf(parts, of)
    const spec = await acceptRotation(order, { identity, config, keys, mirror, now: clock.now() })
    await using lan = await parts.lan.open({
      repository,
      spec,
      fence: signed.fence,
      registerDeployKey: noRegistration,
    })
    const result = await parts.lan.rotate(order, { mirror: mirror(repository), signal }, lan)
    if (result.kind !== 'waiting') log.info(`rotation for ${cluster}: ${result.kind}`, { rotation: id })
    await tell(result)
    // The next plan needs the new fingerprint.
    if (result.kind === 'forgotten') await upload(parts, repository, await parts.lan.gather(spec, lan))
  } catch (error) {
    if (signal.aborted) return
    const problem = asProblem(parts, `rotation for ${cluster}`, error, 'The app will retry.')
    log.warn(`rotation for ${cluster}: ${problem.what}`, { rotation: id })
    if (problem.code !== 'runner.app-unreachable' && problem.code !== 'run.lease-lost')
      await tell({ kind: 'trouble', problem: wireProblem(problem.toJSON()) })
  }
}

async function performAccepted<Lan>(
  parts: AtWork<Lan>,
  job: AcceptedJob,
  tell: Reporter,
  signal: AbortSignal,
  leaving: AbortSignal,
): Promise<void> {
  const { order, spec, fence } = job
  await using lan = await parts.lan.open({
    repository: order.repository,
    spec,
    fence,
    registerDeployKey: (title, publicKey) =>
      parts.client.registerDeployKey({ job: order.id, fence, cluster: order.cluster, title, publicKey }),
    removeDeployKey: (fingerprint) =>
      parts.client.removeDeployKey({ job: order.id, fence, cluster: order.cluster, fingerprint }),
  })
  const seen = await parts.lan.gather(spec, lan)
  const now = revalidatePlan(job, seen, parts.config)
  if ('refusal' in now) {
    // Without these facts, the next plan would be rejected for the same reason.
    await tryUpload(parts, order.repository, seen)
    throw now.refusal
  }
  recordAppliedCommit(job, parts.keys)
  await executePlan({
    job: order.id,
    plan: now.plan,
    runner: parts.identity.name,
    actions: parts.actions,
    lan,
    journal: parts.journal,
    clock: parts.clock,
    emit: (event) => tell.emit(event),
    signal,
    abandoned: leaving,
    ...optionalMachines(spec, seen),
    async refreshFacts() {
      const facts = await parts.lan.gather(spec, lan)
      await tryUpload(parts, order.repository, facts)
      return facts
    },
    notes: (facts) => [...parts.lan.notes(spec, facts), ...now.notes],
  })
}

function tryUpload<Lan>(parts: AtWork<Lan>, repository: string, facts: Facts): Promise<void> {
  return upload(parts, repository, facts).catch((error: unknown) =>
    parts.log.warn('cannot upload facts', { error: redact(String(error)) }),
  )
}

async function upload<Lan>(parts: AtWork<Lan>, repository: string, facts: Facts): Promise<void> {
  parts.archive.keep(repository, facts)
  await parts.client.facts(repository, facts)
}

function mirrorOf<Lan>(parts: AtWork<Lan>, repository: string): GitMirror {
  const offer = parts.identity.repositories.find((known) => known.repository === repository)
  if (offer === undefined)
    throw new Problem({
      code: 'runner.denied',
      what: `this runner was not enrolled for repository ${repository}`,
      retry: 'never',
    })
  const { keys, mirrors } = parts
  const open = mirrors.get(repository)
  if (open !== undefined) return open
  const mirror = gitMirror(keys.path(`git/${repository}`), repositoryOf(offer), keys.path(gitKeyFile(repository)), keys)
  mirrors.set(repository, mirror)
  return mirror
}

async function noRegistration(): Promise<void> {
  throw new Problem({ code: 'runner.no-job', what: 'a deploy key can only be registered during a job', retry: 'never' })
}
