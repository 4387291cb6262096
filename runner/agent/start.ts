import { join } from 'node:path'
import { Problem } from '../../src/core/model/problem.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import type { Log } from '../../src/ports/log.ts'
import { actions } from '../executor/actions.ts'
import { appClient } from './app-client.ts'
import { backupCluster } from '../backup/backup-cluster.ts'
import { LONG_COPY_TIMEOUT_MS, tryCopyBackups } from '../backup/copy-backups.ts'
import { fileBackups } from '../backup/backup-directory.ts'
import { readRunnerConfig, type RunnerConfig } from '../config.ts'
import { fileJournal, type Journal } from '../executor/journal.ts'
import { factsArchive } from '../state/facts-archive.ts'
import { gatherFacts } from '../facts/gather.ts'
import { readIdentity, SIGNING_KEY_FILE } from '../state/identity.ts'
import { fileKeystore, type Keystore } from '../state/keystore.ts'
import type { Lan } from '../clients/lan.ts'
import { openLan } from '../clients/open-lan.ts'
import { runnerLoop, type LanAccess } from './loop.ts'
import { holderText, lockFile } from '../state/process-lock.ts'
import { rotate } from '../workflows/rotate/rotate.ts'
import { systemClock } from '../clients/system-clock.ts'

/** Version told to the app; from the package that this runs from. */
export const RUNNER_VERSION = '0.1.0'

/** Intent and outcome of every step, for people and `slipway logs`. */
export const journalOf = (keys: Keystore): Journal => fileJournal(join(keys.folder, 'journal.jsonl'))

/**
 * Runs the enrolled runner of a `runner.yaml` until `signal` is aborted.
 * @throws Problem `runner.not-enrolled`, `runner.busy`
 */
export async function startRunner(configFile: string, log: Log, signal: AbortSignal): Promise<void> {
  const config = readRunnerConfig(configFile)
  const keys = fileKeystore(config.state)
  const identity = readIdentity(keys)
  const signingKey = keys.read(SIGNING_KEY_FILE)
  if (identity === undefined || signingKey === undefined)
    throw new Problem({
      code: 'runner.not-enrolled',
      what: 'this runner is not enrolled',
      remedy: 'Make a token with `slipway token create` where the app runs, then `slipway runner enroll` here.',
      retry: 'never',
    })
  using _ = lockState(keys)
  const client = await appClient(identity, signingKey, systemClock)
  log.info(`runner ${identity.name} asks ${identity.app} for work`, {
    repositories: identity.repositories.map(({ fullName }) => fullName),
  })
  await runnerLoop<Lan>(
    {
      identity,
      config,
      keys,
      archive: factsArchive(keys),
      client,
      journal: journalOf(keys),
      actions,
      lan: lanAccess(config, keys),
      clock: systemClock,
      log,
      version: RUNNER_VERSION,
    },
    signal,
  )
}

/** The app takes two processes for one runner that has been restarted, and gives each the job of the other. */
function lockState(keys: Keystore): Disposable {
  const name = 'runner-lock'
  const lock = lockFile(keys, name)
  if (lock === undefined)
    throw new Problem({
      code: 'runner.busy',
      what: `this runner is at work already${holderText(keys, name)}`,
      where: keys.folder,
      remedy: 'Leave it to that process, or stop that one first.',
      retry: 'later',
    })
  const since = new Date(systemClock.now()).toISOString()
  keys.write(`${name}.json`, `${JSON.stringify({ pid: process.pid, since })}\n`)
  return { [Symbol.dispose]: () => lock.close() }
}

/** The real LAN, as `runner.yaml` says it is reached. */
export function lanAccess(config: RunnerConfig, keys: Keystore): LanAccess<Lan> {
  const archive = factsArchive(keys)
  return {
    open: (input) => openLan(config, keys, input),
    gather: (spec, lan) => gatherFacts(spec, lan, archive.last(lan.repository, spec.name)),
    rotate,
    newestBackup: (repository, cluster) => fileBackups(keys, repository, cluster).newest(systemClock.now())?.takenAt,
    async backUp(lan, tell, signal) {
      await backupCluster(lan, 'by schedule', signal)
      await tryCopyBackups(lan, tell, signal, LONG_COPY_TIMEOUT_MS)
    },
    notes: (spec, facts) => resultNotes(spec, facts),
  }
}

/** What a person does next, beside what the report says of nodes, engine and keys: nothing secret. */
export function resultNotes(spec: ClusterSpec, facts: Facts): readonly string[] {
  if (facts.kubernetes === undefined) return []
  const { host, port } = spec.endpoint
  return [
    `the API answers at ${host}:${port}; \`slipway kubeconfig ${spec.name}\` on the runner's machine prints the way in`,
  ]
}
