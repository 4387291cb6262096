import type { Facts } from '../../src/core/model/facts.ts'
import { listNames } from '../../src/core/base/name-list.ts'
import { remainingDoubt, remainingSteps } from '../../src/blueprint/remaining-steps.ts'
import { type Plan, PLANNER } from '../../src/core/model/plan.ts'
import { messageOf, Problem } from '../../src/core/base/problem.ts'
import type { RunEventBody } from '../../src/core/model/run-event.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { WIRE, type RotationResult, type SignedJob, type SignedRotation } from '../../src/core/protocol/wire.ts'
import { inComment } from '../../src/core/report/continuation.ts'
import { redact } from '../../src/secrets/redact.ts'
import type { Clock } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import { awaitJobLock } from './await-job-lock.ts'
import { readClusterFile } from './cluster-file.ts'
import { siteProblems } from '../workflows/policy/policy.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { openMirrors } from './mirrors.ts'
import { performPreview } from './previews/perform.ts'
import { previewer } from './previews/previewer.ts'
import type { RolloutWatcher } from './rollouts/watcher.ts'
import { optionalMachines } from './verification/optional-machines.ts'
import { revalidatePlan } from './verification/revalidate-plan.ts'
import { ensureBaselineSpec, forgetAppliedSpec, recordAppliedSpec } from '../state/applied-spec.ts'
import { acceptJob, verifyJobRequest, recordAppliedCommit, type AcceptedJob } from './verification/accept-job.ts'
import type { AppClient } from './app-client.ts'
import { appliedClusters } from './applied-clusters.ts'
import { backupTimer, type AppliedCluster } from '../backup/backup-timer.ts'
import type { RunnerConfig } from '../config.ts'
import type { Actions } from '../executor/action.ts'
import type { Journal } from '../executor/journal.ts'
import type { FactsArchive } from '../state/facts-archive.ts'
import type { GitMirror } from '../clients/git-mirror.ts'
import { repositoryOf, type RunnerIdentity } from '../state/identity.ts'
import type { Keystore } from '../state/keystore.ts'
import { eventLine, reporter, type Reporter } from './reporter.ts'
import { acceptRotation, verifyRotationRequest } from './verification/accept-rotation.ts'
import { uploadFacts } from './upload-facts.ts'
import { wireProblem } from './wire-event.ts'
import { emergencyStop, watchEmergencyStop } from '../state/emergency-stop.ts'
import { clustersInMaintenance, isInMaintenance, watchMaintenance } from '../state/maintenance.ts'
import { executePlan, type Execution } from '../workflows/apply/execute-plan.ts'
import type { LanAccess } from '../workflows/lan-access.ts'
import type { StoredCluster } from '../workflows/volumes.ts'
import { updateTimer } from './unattended/timer.ts'
import { type ConfigState, reportedConfig } from './config-watcher.ts'

/** The poll interval while the app is unreachable. It limits load, yet notices recovery within a minute. */
const RETRY_MS = 10_000
/** The longest pause before the same job is tried again. Each attempt takes a new lease, which costs the app many writes. */
const MAX_JOB_RETRY_MS = 300_000
/** Events that are not reported when a job ends only because this process abandons it. */
const FINAL_EVENTS: ReadonlySet<RunEventBody['kind']> = new Set(['step-failed', 'refused', 'finished'])

export interface RunnerDependencies<Lan> {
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
  /** The clusters whose facts to upload although the app has not requested them. */
  readonly outdatedFacts?: () => readonly StoredCluster[]
  /** The mirrors, if anything else in this process uses them too. */
  readonly mirror?: (repository: string) => GitMirror
  readonly rollouts?: Pick<RolloutWatcher, 'polled'>
  /** The current `runner.yaml` and the access that it gives. Called between jobs, so a job sees one version. */
  readonly reload?: () => Promise<ConfigState & { readonly lan: LanAccess<Lan> }>
}

/** A running agent: its dependencies and its open mirrors, by repository. */
interface Agent<Lan> extends RunnerDependencies<Lan> {
  readonly mirror: (repository: string) => GitMirror
}

/** Polls the app and runs one job at a time until `signal` aborts. Errors are reported and never end the loop. */
export async function runnerLoop<Lan>(runner: RunnerDependencies<Lan>, signal: AbortSignal): Promise<void> {
  let agent: Agent<Lan> = { ...runner, mirror: runner.mirror ?? openMirrors(runner.identity, runner.keys) }
  const { client, clock, log } = agent
  const backups = backupTimer({
    clusters: async () => (await appliedClusters(agent)).filter(({ spec }) => !isInMaintenance(agent.keys, spec.name)),
    newest: ({ repository, spec }) => agent.lan.newestBackup(repository, spec.name),
    backUp: (cluster, stop) => backUp(agent, cluster, AbortSignal.any([stop, signal])),
    clock,
    log,
  })
  await using previews = previewer({
    perform: (request, cancel) => performPreview(agent, request, cancel),
    report: (report) => client.reportPreview(report),
    log,
  })
  const performUpdates = updateTimer<Lan>(clock.now())
  let lastNote: string | undefined
  let jobRetryMs = RETRY_MS
  while (!signal.aborted) {
    let intervalMs = RETRY_MS
    try {
      const { error: configError, ...reloaded } = (await runner.reload?.()) ?? { error: undefined }
      agent = { ...agent, ...reloaded }
      const isStopped = (): boolean => emergencyStop(agent.keys) !== undefined || configError !== undefined
      // This precedes the poll, so that an interrupted update is dealt with before any job. The app lets a queued job go first.
      const abortBackup = (): Promise<void> => backups.abort()
      const updated = isStopped()
        ? []
        : await performUpdates({ ...agent, abortBackup, signal }).catch((error: unknown) => {
            log.warn('cannot list the clusters whose updates to check', { error: redact(String(error)) })
            return []
          })
      if (signal.aborted) break
      const stopped = isStopped()
      const maintenance = [...clustersInMaintenance(agent.keys)]
      const response = await client.poll({
        wire: WIRE,
        version: agent.version,
        planners: [PLANNER],
        idle: !stopped,
        facts: { ...agent.archive.newest() },
        clusters: agent.config.clusters,
        ...(runner.reload && { config: reportedConfig(agent, configError) }),
        ...(runner.rollouts && { watches: true }),
        ...(maintenance.length > 0 && { maintenance }),
      })
      runner.rollouts?.polled(response.rollouts)
      previews.polled(stopped || response.job !== undefined ? undefined : response.preview)
      // The app may send a job although this runner takes none. It sends the job again when the file is fixed.
      if (configError !== undefined && (response.job ?? response.rotation) !== undefined)
        throw new Problem({
          code: 'runner.config',
          what: `ignoring a job: ${agent.config.file} is invalid`,
          retry: 'later',
        })
      // An app of release 0.1.0 asks a stopped runner to poll every second.
      intervalMs = stopped ? Math.max(response.paceMs, RETRY_MS) : response.paceMs
      if (response.note !== undefined && response.note !== lastNote) log.warn(response.note)
      lastNote = response.note
      // Jobs and rotations take priority over scheduled backups, and must not overlap with them.
      if (response.job !== undefined || response.rotation !== undefined) await backups.abort()
      if (response.job !== undefined) {
        // These apply if the job cannot even be refused, as with a signature that does not verify.
        intervalMs = jobRetryMs
        jobRetryMs = Math.min(2 * jobRetryMs, MAX_JOB_RETRY_MS)
        await performJob(agent, response.job, signal)
        intervalMs = 0
      }
      jobRetryMs = RETRY_MS
      try {
        if (response.rotation !== undefined) await performRotation(agent, response.rotation, signal)
      } finally {
        // Upload last: a rotation request expires in minutes, and probing unreachable clusters can take longer.
        await uploadRequestedFacts(agent, [...response.factsWanted, ...updated])
      }
    } catch (error) {
      log.warn(error instanceof Problem ? error.what : 'poll failed', { error: redact(String(error)) })
    }
    if (emergencyStop(agent.keys) === undefined) backups.poll()
    await clock.sleep(intervalMs, signal).catch(() => undefined)
  }
  await backups.abort()
}

async function backUp<Lan>(
  agent: Agent<Lan>,
  { repository, spec }: AppliedCluster,
  signal: AbortSignal,
): Promise<void> {
  await using lan = await agent.lan.open({ repository, spec, fence: 0, registerDeployKey: noRegistration })
  await agent.lan.backUp(lan, (text) => agent.log.warn(`backup of ${spec.name}: ${text}`), signal)
  // The app shows the age of the latest backup. If this upload fails, the next one carries the same information.
  await tryUpload(agent, repository, await gatherWithHealth(agent, spec, lan))
}

/** Plans do not need the health, so a failure to read it, such as a missing permission, must not hold back the facts. */
async function gatherWithHealth<Lan>(agent: Agent<Lan>, spec: ClusterSpec, lan: Lan): Promise<Facts> {
  const facts = await agent.lan.gather(spec, lan, 'record')
  if (facts.kubernetes === undefined) return facts
  const health = await agent.lan.health?.(lan).catch(() => undefined)
  return health === undefined ? facts : { ...facts, health }
}

/** Gathers and uploads the facts that are requested or outdated. A failure for one cluster does not affect the others. */
async function uploadRequestedFacts<Lan>(agent: Agent<Lan>, clusters: readonly StoredCluster[]): Promise<void> {
  const wanted = [...clusters, ...(agent.outdatedFacts?.() ?? [])]
  for (const requested of new Map(wanted.map((one) => [`${one.repository}/${one.cluster}`, one])).values()) {
    if (isInMaintenance(agent.keys, requested.cluster)) continue
    try {
      const mirror = agent.mirror(requested.repository)
      const tip = await mirror.fetch()
      const { file, text } = await readClusterFile(mirror, tip, requested.cluster)
      const offer = agent.identity.repositories.find((known) => known.repository === requested.repository)
      if (offer === undefined) continue
      if (text === undefined) throw unusableSpec(`${file} is not on ${offer.branch}`)
      const { spec, problems } = parseClusterSpec(text, file, { repository: repositoryOf(offer) })
      if (spec === undefined) throw unusableSpec(`${file}:${problems[0]?.line} is invalid: ${problems[0]?.what}`)
      const [denied] = siteProblems(spec, offer.fullName, agent.config)
      if (denied !== undefined) throw denied
      await using lan = await agent.lan.open({
        repository: requested.repository,
        spec,
        fence: 0,
        registerDeployKey: noRegistration,
      })
      const facts = await gatherWithHealth(agent, spec, lan)
      ensureBaselineSpec(agent.keys, requested.repository, spec, facts)
      // Machines that maintenance has stopped in the meantime would look like drift.
      if (!isInMaintenance(agent.keys, spec.name)) await uploadFacts(agent, requested.repository, facts)
    } catch (error) {
      agent.log.warn(`cannot gather facts for ${requested.cluster}`, { error: redact(String(error)) })
    }
  }
}

function unusableSpec(what: string): Problem {
  return new Problem({ code: 'runner.spec', what, retry: 'later' })
}

async function performJob<Lan>(agent: Agent<Lan>, signed: SignedJob, signal: AbortSignal): Promise<void> {
  const { clock, keys, identity } = agent
  const request = await verifyJobRequest(signed, identity.appKey)
  const report = reporter({
    client: agent.client,
    job: request.id,
    fence: signed.fence,
    clock,
    log: agent.log,
  })
  // The app may send a job even though this runner reported that it takes none.
  using stop = watchEmergencyStop(keys)
  using maintenance = watchMaintenance(keys, request.cluster)
  // On shutdown, in maintenance, or when the app was unreachable for too long, the job is left in the running state. The
  // next runner to poll receives it and resumes it.
  const abandoned = AbortSignal.any([signal, report.expired, maintenance.begun])
  const events: Reporter = {
    ...report,
    emit: (event) => {
      if (abandoned.aborted && FINAL_EVENTS.has(event.kind)) return
      const line = eventLine(event)
      if (line !== undefined) agent.log.info(line, { job: request.id, cluster: request.cluster })
      report.emit(event)
    },
  }
  try {
    const job = await acceptJob(request, signed.fence, {
      identity,
      config: agent.config,
      keys,
      archive: agent.archive,
      mirror: agent.mirror,
      now: clock.now(),
    })
    stop.signal.throwIfAborted()
    const aborted = AbortSignal.any([report.signal, stop.signal, signal, report.expired, maintenance.overdue])
    await performAccepted(agent, job, events, { signal: aborted, maintenance, abandoned })
  } catch (error) {
    if ((abandoned.aborted && error === abandoned.reason) || isInMaintenance(keys, request.cluster)) return
    const problem = asProblem(agent, 'job failed', error, 'The job can be tried again.')
    events.emit({ kind: 'refused', problem: problem.toJSON() })
    events.emit({ kind: 'finished', outcome: 'stopped', notes: [] })
  } finally {
    if (signal.aborted)
      agent.log.info('shutting down during a job; it will resume at the next start', { job: request.id })
    else if (maintenance.begun.aborted)
      agent.log.info(`${request.cluster} is in maintenance; the job will resume afterwards`, { job: request.id })
    else if (abandoned.aborted)
      agent.log.warn('the app is unreachable; the job will resume when it is back', { job: request.id })
    await report.close()
  }
}

/** Converts an error to a problem for the app. An unexpected error is a bug, and its stack is logged. */
function asProblem<Lan>({ log }: RunnerDependencies<Lan>, doing: string, error: unknown, remedy: string): Problem {
  if (error instanceof Problem) return error
  log.error(doing, { error: redact(error instanceof Error ? (error.stack ?? '') : String(error)) })
  return new Problem(
    {
      code: 'runner.unexpected',
      what: redact(messageOf(error)),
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
async function performRotation<Lan>(agent: Agent<Lan>, signed: SignedRotation, signal: AbortSignal): Promise<void> {
  const { clock, keys, identity, config, log } = agent
  const request = await verifyRotationRequest(signed, identity.appKey)
  const { id, repository, cluster, act } = request
  const events = (result: RotationResult): Promise<void> =>
    agent.client.rotation({ id, repository, cluster, fence: signed.fence, act, result })
  try {
    const { mirror } = agent
    const spec = await acceptRotation(request, { identity, config, keys, mirror, now: clock.now() })
    await using lan = await agent.lan.open({
      repository,
      spec,
      fence: signed.fence,
      registerDeployKey: noRegistration,
    })
    const result = await agent.lan.rotate(request, { mirror: mirror(repository), signal }, lan)
    if (result.kind !== 'waiting') log.info(`rotation for ${cluster}: ${result.kind}`, { rotation: id })
    await events(result)
    // The next plan needs the new fingerprint.
    if (result.kind === 'forgotten') await uploadFacts(agent, repository, await agent.lan.gather(spec, lan))
  } catch (error) {
    if (signal.aborted) return
    const problem = asProblem(agent, `rotation for ${cluster}`, error, 'The app will retry.')
    log.warn(`rotation for ${cluster}: ${problem.what}`, { rotation: id })
    if (problem.code !== 'runner.app-unreachable' && problem.code !== 'run.lease-lost')
      await events({ kind: 'trouble', problem: wireProblem(problem.toJSON()) })
  }
}

async function performAccepted<Lan>(
  agent: Agent<Lan>,
  job: AcceptedJob,
  events: Reporter,
  signals: Required<Pick<Execution<Lan>, 'signal' | 'maintenance' | 'abandoned'>>,
): Promise<void> {
  const { request, spec, fence } = job
  using _ = await awaitJobLock(agent, spec.name, signals.abandoned)
  await using lan = await agent.lan.open({
    repository: request.repository,
    spec,
    fence,
    registerDeployKey: (title, publicKey) =>
      agent.client.registerDeployKey({ job: request.id, fence, cluster: request.cluster, title, publicKey }),
    removeDeployKey: (fingerprint) =>
      agent.client.removeDeployKey({ job: request.id, fence, cluster: request.cluster, fingerprint }),
  })
  const observed = await agent.lan.gather(spec, lan)
  const now = revalidatePlan(job, observed, agent.config)
  if ('refusal' in now) {
    // Without these facts, the next plan would be rejected for the same reason.
    await tryUpload(agent, request.repository, observed)
    throw now.refusal
  }
  recordAppliedCommit(job, agent.keys)
  forgetAppliedSpec(agent.keys, request.repository, spec)
  const { outcome } = await executePlan({
    job: request.id,
    plan: now.plan,
    runner: agent.identity.name,
    actions: agent.actions,
    lan,
    gate: agent.lan.gate?.({ facts: observed, ignoreUnhealthy: request.ignoreUnhealthy === true }),
    journal: agent.journal,
    clock: agent.clock,
    emit: (event) => events.emit(event),
    ...signals,
    ...optionalMachines(spec, observed),
    async refreshFacts() {
      const facts = await agent.lan.gather(spec, lan)
      await tryUpload(agent, request.repository, facts)
      return facts
    },
    notes: (facts) => [...unappliedNotes(spec, job.plan, facts), ...agent.lan.notes(spec, facts), ...now.notes],
  })
  if (outcome.outcome === 'succeeded') recordAppliedSpec(agent.keys, request.repository, spec)
}

function unappliedNotes(spec: ClusterSpec, plan: Plan, facts: Facts): readonly string[] {
  const remaining = remainingSteps(spec, plan, facts)
  if (remaining.length === 0) {
    const doubt = remainingDoubt(spec, plan, facts)
    return doubt === undefined ? [] : [`${spec.name} is not known to match its spec: ${doubt}`]
  }
  return [
    `${spec.name} does not match its spec yet: ${listNames(remaining)} could not be planned before this run. ${inComment().plan.replace(/\.$/, '')}`,
  ]
}

async function tryUpload<Lan>(agent: Agent<Lan>, repository: string, facts: Facts): Promise<void> {
  if (isInMaintenance(agent.keys, facts.cluster)) return
  await uploadFacts(agent, repository, facts).catch((error: unknown) =>
    agent.log.warn('cannot upload facts', { error: redact(String(error)) }),
  )
}

export async function noRegistration(): Promise<void> {
  throw new Problem({ code: 'runner.no-job', what: 'a deploy key can only be registered during a job', retry: 'never' })
}
