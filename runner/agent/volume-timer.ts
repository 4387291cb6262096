import { addAbortListener } from 'node:events'
import { canonical } from '../../src/core/base/canonical.ts'
import type { VolumeFacts } from '../../src/core/model/facts.ts'
import { redact } from '../../src/secrets/redact.ts'
import { monotonicNow } from '../../src/ports/clock.ts'
import { clustersIn } from '../state/backup-directory.ts'
import type { FactsArchive } from '../state/facts-archive.ts'
import type { Keystore } from '../state/keystore.ts'
import { isInMaintenance } from '../state/maintenance.ts'
import { LOCAL_REPOSITORY } from '../state/stored-clusters.ts'
import { isListed, openKube, type StoredCluster, volumeMaintenance } from '../workflows/volumes.ts'
import type { ConfigState } from './config-watcher.ts'
import { type Pass, type PassDependencies, type PassMemory, passOverVolumes, reportFailure } from './volume-pass.ts'

const INTERVAL_MS = 60_000

interface TimerDependencies extends PassDependencies {
  /** The current `runner.yaml`, which replaces `config` in each round. */
  readonly reload?: () => Promise<ConfigState>
  readonly keys: Keystore
  readonly archive: Pick<FactsArchive, 'last'>
}

export interface VolumeTimer extends AsyncDisposable {
  /** The clusters whose volumes were seen to differ from their latest facts since the last call. */
  takeOutdated(): readonly StoredCluster[]
}

/**
 * Maintains the volumes of every cluster once a minute until disposed. It runs beside the poll loop, so neither a job
 * nor an unreachable app delays it, and each cluster has its own pass, so an unreachable one delays no other.
 */
export function startVolumeTimer(runner: TimerDependencies): VolumeTimer {
  const { clock, log, archive } = runner
  const stop = new AbortController()
  const passes = new Map<string, Promise<void>>()
  const outdated = new Map<string, StoredCluster>()
  const memories = new Map<string, PassMemory>()
  let lastError: string | undefined

  const pass = async (current: TimerDependencies, key: string, stored: StoredCluster): Promise<void> => {
    const { repository, cluster } = stored
    const memory: PassMemory = memories.get(key) ?? { warnings: new Map() }
    memories.set(key, memory)
    const maintenance = volumeMaintenance(current, stored, (text) => log.info(text, { cluster }))
    const context = { ...current, stored, maintenance, memory }
    try {
      const known = repository === LOCAL_REPOSITORY ? undefined : archive.last(repository, cluster)?.kubernetes?.volumes
      memory.usesRetention ??= known?.retention !== undefined || Object.keys(maintenance.history()).length > 0
      const facts = await connectAndPass(current, context, stop.signal)
      if (repository === LOCAL_REPOSITORY) return
      const differs =
        facts === undefined ? (known?.released.length ?? 0) > 0 : canonical(facts) !== canonical(known ?? null)
      if (differs) outdated.set(key, stored)
    } catch (error) {
      // An outage is expected in maintenance. Like any other, it delays the next purge.
      if (isInMaintenance(current.keys, cluster))
        Object.assign(memory, { lastFailureAt: monotonicNow(clock), failing: undefined })
      else if (!stop.signal.aborted) await reportFailure(context, error)
    }
  }
  const running = (async () => {
    while (!stop.signal.aborted) {
      try {
        const current = runner.reload ? { ...runner, config: (await runner.reload()).config } : runner
        for (const stored of managedClusters(current)) {
          const key = `${stored.repository}/${stored.cluster}`
          if (!passes.has(key))
            passes.set(
              key,
              pass(current, key, stored).finally(() => passes.delete(key)),
            )
        }
      } catch (error) {
        const text = redact(String(error))
        if (text !== lastError) log.warn('cannot list the clusters whose volumes to check', { error: text })
        lastError = text
      }
      await clock.sleep(INTERVAL_MS, stop.signal).catch(() => undefined)
    }
  })()
  return {
    takeOutdated() {
      const clusters = [...outdated.values()]
      outdated.clear()
      return clusters
    },
    async [Symbol.asyncDispose]() {
      stop.abort()
      await Promise.all([running, ...passes.values()])
    },
  }
}

async function connectAndPass(
  runner: TimerDependencies,
  pass: Pass,
  signal: AbortSignal,
): Promise<VolumeFacts | undefined> {
  await using kube = await openKube(runner, pass.stored)
  signal.throwIfAborted()
  // Closing the client aborts its requests.
  using _ = addAbortListener(signal, () => void kube.close())
  return await passOverVolumes(pass, kube)
}

/** The clusters that this runner has credentials for and that `runner.yaml` still lists. */
function managedClusters({ identity, config, keys }: TimerDependencies): readonly StoredCluster[] {
  const enrolled = identity.repositories.filter(({ fullName }) => config.repositories.includes(fullName))
  return [LOCAL_REPOSITORY, ...enrolled.map(({ repository }) => repository)].flatMap((repository) =>
    clustersIn(keys, repository)
      .filter((cluster) => isListed(config, cluster))
      .map((cluster) => ({ repository, cluster })),
  )
}
