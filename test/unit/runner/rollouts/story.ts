import { watchRollouts } from '../../../../runner/cluster/rollout/observe.ts'
import { selectiveReader } from '../../../../runner/cluster/rollout/reader.ts'
import type { WatchMemory } from '../../../../src/core/health/judgement/watch-memory.ts'
import { type Rollout, RolloutResult, SETTLING_MS } from '../../../../src/core/model/rollout.ts'
import { isAncestor, START, watchedCluster } from '../../../support/watched-cluster.ts'

/** Watches rollouts in a cluster in memory, on a simulated clock. */
export function story(...first: readonly Rollout[]) {
  const cluster = watchedCluster()
  let rollouts = [...first]
  let memories = new Map<string, WatchMemory>()
  let now = START
  /** Watches for some seconds, and returns each rollout's result. */
  async function watch(seconds: number): Promise<readonly RolloutResult[]> {
    for (const end = now + seconds * 1000; now <= end; now += 5_000) {
      const judged = await watchRollouts(rollouts, {
        reader: selectiveReader(cluster.kube),
        isAncestor,
        memories,
        now,
        monotonicNow: now - START,
        settlingMs: SETTLING_MS,
      })
      memories = new Map([...judged].map(([key, { memory }]) => [key, memory]))
      rollouts = rollouts.map((one) => ({ ...one, result: judged.get(one.commit)?.result ?? one.result }))
    }
    return rollouts.map(({ result }) => RolloutResult.parse(result))
  }
  return {
    ...cluster,
    watch,
    states: async (seconds: number) => (await watch(seconds)).map(({ state }) => state),
    merge: (next: Rollout) => void rollouts.push(next),
    /** The time, as a timestamp, this many seconds ago. */
    ago: (seconds = 0) => new Date(now - seconds * 1000).toISOString(),
    restart: () => memories.clear(),
  }
}
