import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { messageOf, Problem } from '../../../src/core/base/problem.ts'
import type { WatchMemory } from '../../../src/core/health/judgement/watch-memory.ts'
import { type Rollout, ROLLOUT_LIMITS, type RolloutResult, SETTLING_MS } from '../../../src/core/model/rollout.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { type Clock, monotonicNow } from '../../../src/ports/clock.ts'
import type { Log } from '../../../src/ports/log.ts'
import { redact, redactStart } from '../../../src/secrets/redact.ts'
import type { GitMirror } from '../../clients/git-mirror.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { watchRollouts } from '../../cluster/rollout/observe.ts'
import { selectiveReader } from '../../cluster/rollout/reader.ts'
import type { RunnerConfig } from '../../config.ts'
import { repositoryOf, type RunnerIdentity } from '../../state/identity.ts'
import { siteProblems } from '../../workflows/policy/policy.ts'
import type { StoredCluster } from '../../workflows/volumes.ts'
import { readClusterFile } from '../cluster-file.ts'

/** An API server that restarts, or a node that reboots, is back by then. */
const UNREACHABLE_MS = 300_000

export interface WatchDependencies {
  readonly identity: Pick<RunnerIdentity, 'repositories'>
  /** The current `runner.yaml`. */
  readonly config: () => Promise<RunnerConfig>
  readonly mirror: (repository: string) => Pick<GitMirror, 'fetch' | 'has' | 'isAncestor' | 'readFile'>
  /** Opens a cluster without a lease. */
  readonly open: (
    config: RunnerConfig,
    repository: string,
    spec: ClusterSpec,
  ) => Promise<AsyncDisposable & { kube(): Promise<KubeApi> }>
  readonly isInMaintenance: (cluster: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

export interface ClusterWatch extends AsyncDisposable {
  /** Looks at the cluster once. Returns the results by commit, as far as they are known. */
  round(rollouts: readonly Rollout[]): Promise<ReadonlyMap<string, RolloutResult>>
}

/** Keeps a connection to one cluster, and what earlier rounds have seen. */
export function watchCluster(runner: WatchDependencies, { repository, cluster }: StoredCluster): ClusterWatch {
  const { clock, log } = runner
  let memories = new Map<string, WatchMemory>()
  let connection:
    | { readonly key: readonly unknown[]; readonly lan: Awaited<ReturnType<typeof runner.open>> }
    | undefined
  let outage: { readonly since: number; readonly text: string } | undefined
  /** Commits that an engine names and that are not on the branch. */
  const foreign = new Set<string>()

  const close = async (): Promise<void> => {
    const open = connection
    connection = undefined
    await open?.lan[Symbol.asyncDispose]()
  }

  /** The spec or `runner.yaml` may have changed the way to the cluster, or forbidden it. */
  async function connect(newest: string): Promise<KubeApi> {
    const config = await runner.config()
    if (connection?.key[0] === config && connection.key[1] === newest) return connection.lan.kube()
    await close()
    const lan = await runner.open(config, repository, await allowedSpec(runner, config, { repository, cluster }))
    connection = { key: [config, newest], lan }
    return lan.kube()
  }

  async function isAncestor(ancestor: string, commit: string): Promise<boolean> {
    const mirror = runner.mirror(repository)
    for (const one of [ancestor, commit]) {
      if (foreign.has(one)) return false
      if (await mirror.has(one)) continue
      await mirror.fetch()
      if (await mirror.has(one)) continue
      foreign.add(one)
      return false
    }
    return mirror.isAncestor(ancestor, commit)
  }

  return {
    [Symbol.asyncDispose]: close,
    async round(rollouts) {
      if (runner.isInMaintenance(cluster)) {
        // Neither the grace periods nor the settling time may count the pause.
        memories = new Map()
        outage = undefined
        await close()
        return new Map()
      }
      try {
        const reader = selectiveReader(await connect(rollouts.at(-1)?.commit ?? ''))
        const judged = await watchRollouts(rollouts, {
          reader,
          isAncestor,
          memories,
          now: clock.now(),
          monotonicNow: monotonicNow(clock),
          settlingMs: SETTLING_MS,
        })
        outage = undefined
        memories = new Map([...judged].map(([commit, { memory }]) => [commit, memory]))
        return new Map([...judged].map(([commit, { result }]) => [commit, withoutSecrets(result)]))
      } catch (error) {
        await close()
        const text = redact(messageOf(error))
        if (outage?.text !== text) log.warn(`cannot watch the rollouts of ${cluster}`, { error: text })
        outage = { since: outage?.since ?? monotonicNow(clock), text }
        // Time in which the pods were not seen is no settling time.
        memories = new Map([...memories].map(([commit, memory]) => [commit, { ...memory, ready: undefined }]))
        const result = resultOfError(error, monotonicNow(clock) - outage.since)
        return new Map(
          rollouts.map((one) => [one.commit, result.state === 'watching' ? (one.result ?? result) : result]),
        )
      }
    },
  }
}

async function allowedSpec(
  runner: WatchDependencies,
  config: RunnerConfig,
  { repository, cluster }: StoredCluster,
): Promise<ClusterSpec> {
  const mirror = runner.mirror(repository)
  const { file, text } = await readClusterFile(mirror, await mirror.fetch(), cluster)
  const offer = runner.identity.repositories.find((known) => known.repository === repository)
  const spec =
    offer && text !== undefined ? parseClusterSpec(text, file, { repository: repositoryOf(offer) }).spec : undefined
  if (offer === undefined || spec === undefined)
    throw new Problem({
      code: 'runner.denied',
      what: `${file} is missing or invalid on the default branch`,
      retry: 'later',
    })
  const [denied] = siteProblems(spec, offer.fullName, config)
  if (denied !== undefined) throw denied
  return spec
}

/** Only Slipway's own text about permissions is published. Of any other error, the runner's log has the message. */
function resultOfError(error: unknown, lastedMs: number): RolloutResult {
  const { code, what } = error instanceof Problem ? error : { code: 'runner.unexpected', what: '' }
  const empty = { faults: [], workloads: [] }
  const detail = redactStart(what, ROLLOUT_LIMITS.name - 1)
  if (code === 'kube.forbidden') return { ...empty, state: 'unknown', cause: 'forbidden', detail }
  if (code === 'runner.denied') return { ...empty, state: 'unknown', cause: 'denied', detail }
  if (lastedMs < UNREACHABLE_MS) return { ...empty, state: 'watching' }
  return { ...empty, state: 'unknown', cause: 'unreachable', detail: `the runner cannot read the cluster (${code})` }
}

function withoutSecrets(result: RolloutResult): RolloutResult {
  const faults = result.faults.map(({ message, ...fault }) => ({
    ...fault,
    object: fault.object.slice(0, ROLLOUT_LIMITS.name),
    ...(message && { message: redact(message).slice(0, ROLLOUT_LIMITS.message) }),
  }))
  return { ...result, faults }
}
