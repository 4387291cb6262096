import { existsSync } from 'node:fs'
import type { Facts, Instant } from '../../src/core/model/facts.ts'
import { clusterFile } from '../../src/core/layout.ts'
import { PLANNER } from '../../src/core/model/plan.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import {
  WIRE,
  type PollResponse,
  type RotationTaskRequest,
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
import { runPlan } from '../executor/run-plan.ts'
import type { FactsArchive } from '../state/facts-archive.ts'
import { gitMirror, type GitMirror } from './git-mirror.ts'
import { gitKeyFile, repositoryOf, type RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { eventLine, reporter, type Reporter } from './reporter.ts'
import { acceptRotation, verifyRotationRequest } from './verification/accept-rotation.ts'
import type { RotationContext } from '../workflows/rotate/rotate.ts'
import { wireProblem } from './wire-event.ts'

/** Pace when the app does not answer: long enough to spare it, short enough to notice it again within a minute. */
const RETRY_MS = 10_000
/** A file of this name in the state folder stops the runner before its next step, whatever the app says. */
const STOP_FILE = 'stop'
/** How often the stop file is looked for while a job runs. */
export const STOP_LOOK_MS = 1_000
/** What is not told of steps and jobs that ended only because this process leaves them. */
const ENDINGS: ReadonlySet<RunEventBody['kind']> = new Set(['step-failed', 'refused', 'finished'])

/** What a job needs of the LAN; made anew for each job and closed after it. */
export interface LanAccess<Lan> {
  open(input: {
    readonly repository: string
    readonly spec: ClusterSpec
    readonly fence: number
    readonly registerDeployKey: (title: string, publicKey: string) => Promise<void>
    readonly removeDeployKey?: (fingerprint: string) => Promise<void>
  }): Promise<Lan & AsyncDisposable>
  gather(spec: ClusterSpec, lan: Lan): Promise<Facts>
  /** Performs one act of a key's rotation. */
  rotate(order: RotationTaskRequest, hands: RotationContext, lan: Lan): Promise<RotationResult>
  /** When the newest backup of a cluster was taken that this runner keeps. */
  newestBackup(repository: string, cluster: string): Instant | undefined
  /** Takes a sealed backup, as the spec says, and copies it if it can: why it could not is told. */
  backUp(lan: Lan, tell: (text: string) => void, signal: AbortSignal): Promise<void>
  /** What a person wants to know at the end: fingerprints, recipients, addresses. Nothing secret. */
  notes(spec: ClusterSpec, facts: Facts): readonly string[]
}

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

/** A runner at work: its parts, and the mirrors that it has opened, by repository. */
interface AtWork<Lan> extends RunnerParts<Lan> {
  readonly mirrors: Map<string, GitMirror>
}

/** `undefined` as long as nobody has made the stop file. */
export function emergencyStop(keys: Keystore): Problem | undefined {
  const file = keys.path(STOP_FILE)
  if (!existsSync(file)) return undefined
  return new Problem({
    code: 'runner.emergency-stop',
    what: `the file ${file} is there`,
    remedy: 'Remove it to let this runner work again.',
    retry: 'later',
  })
}

/** Polls the app until `signal` is aborted; one job at a time. What goes wrong is reported and never ends the loop. */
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
      // Work on a cluster goes first, and nothing else is done to it meanwhile.
      if (answer.job !== undefined || answer.rotation !== undefined) await backups.abort()
      if (answer.job !== undefined) {
        await performJob(parts, answer.job, signal)
        pace = 0
      }
      try {
        if (answer.rotation !== undefined) await performRotation(parts, answer.rotation, signal)
      } finally {
        // An order lives for minutes; looking at clusters that do not answer may take longer.
        await uploadWantedFacts(parts, answer)
      }
    } catch (error) {
      log.warn(error instanceof Problem ? error.what : 'asking for work', { error: redact(String(error)) })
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
  // The app says how old the newest one is; when it does not answer, it learns it with the next facts.
  await upload(parts, repository, await parts.lan.gather(spec, lan)).catch((error: unknown) =>
    parts.log.warn('uploading facts', { error: redact(String(error)) }),
  )
}

/** Gathers and uploads facts of clusters that the app wants to plan. One cluster's trouble does not keep the others. */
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
      parts.log.warn(`gathering facts of ${wanted.cluster}`, { error: redact(String(error)) })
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
  const stop = new AbortController()
  const look = (): void => {
    const stopped = emergencyStop(keys)
    if (stopped !== undefined) stop.abort(stopped)
  }
  // Whatever the app gives although it was told that this runner takes nothing.
  look()
  const looking = setInterval(look, STOP_LOOK_MS)
  // A runner that is told to end, or that the app has not heard for too long, leaves its job running: whoever asks for work
  // next gets it, and goes on from here.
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
    const problem = asProblem(parts, 'performing a job', error, 'Comment `/slipway apply` to try again.')
    tell.emit({ kind: 'refused', problem: problem.toJSON() })
    tell.emit({ kind: 'finished', outcome: 'stopped', notes: [] })
  } finally {
    clearInterval(looking)
    if (signal.aborted) parts.log.info('ending in the middle of a job; it goes on at the next start', { job: order.id })
    else if (leaving.aborted)
      parts.log.warn('the app is out of reach; the job goes on when it answers', { job: order.id })
    await report.close()
  }
}

/** What the app is told of whatever went wrong. What nobody foresaw is a defect, and has its place in the log. */
function asProblem<Lan>({ log }: RunnerParts<Lan>, doing: string, error: unknown, remedy: string): Problem {
  if (error instanceof Problem) return error
  log.error(doing, { error: redact(error instanceof Error ? (error.stack ?? '') : String(error)) })
  return new Problem(
    {
      code: 'runner.unexpected',
      what: redact(error instanceof Error ? error.message : String(error)),
      remedy: `This is a defect; the runner's log has its place. ${remedy}`,
      retry: 'later',
    },
    { cause: error },
  )
}

/**
 * Performs one act of a rotation and tells the app; what goes wrong is told too, and keeps both keys as they are. An
 * answer that is lost costs nothing: the app asks for the same act again.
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
    // Whoever plans next has to know the new fingerprint.
    if (result.kind === 'forgotten') await upload(parts, repository, await parts.lan.gather(spec, lan))
  } catch (error) {
    if (signal.aborted) return
    const problem = asProblem(parts, `rotation for ${cluster}`, error, 'It is tried again.')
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
    // The next plan has to know it, or it would be refused for the same reason.
    await upload(parts, order.repository, seen).catch((error: unknown) =>
      parts.log.warn('uploading facts', { error: redact(String(error)) }),
    )
    throw now.refusal
  }
  tell.emit({ kind: 'started', runner: parts.identity.name, steps: now.plan.steps.length })
  recordAppliedCommit(job, parts.keys)
  const result = await runPlan({
    job: order.id,
    plan: now.plan,
    actions: parts.actions,
    lan,
    journal: parts.journal,
    clock: parts.clock,
    emit: (event) => tell.emit(event),
    signal,
    ...optionalMachines(spec, seen),
  })
  if (leaving.aborted) return
  // Who stops a runner at its own machine reads so on the pull, not that somebody cancelled.
  const why: unknown = signal.aborted ? signal.reason : undefined
  if (result.outcome !== 'succeeded' && why instanceof Problem && why.code === 'runner.emergency-stop')
    tell.emit({ kind: 'refused', problem: why.toJSON() })
  const facts = await parts.lan.gather(spec, lan)
  await upload(parts, order.repository, facts).catch((error: unknown) =>
    parts.log.warn('uploading facts', { error: redact(String(error)) }),
  )
  tell.emit({
    kind: 'finished',
    outcome: result.outcome,
    facts,
    notes: result.outcome === 'succeeded' ? [...parts.lan.notes(spec, facts), ...now.notes] : [],
  })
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
  throw new Problem({ code: 'runner.no-job', what: 'a deploy key is registered within a job only', retry: 'never' })
}
