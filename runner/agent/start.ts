import manifest from '../../package.json' with { type: 'json' }
import { Problem } from '../../src/core/base/problem.ts'
import type { Log } from '../../src/ports/log.ts'
import { actions } from '../workflows/actions.ts'
import { appClient, type AppTransport } from './app-client.ts'
import { readRunnerConfig } from '../config.ts'
import { factsArchive } from '../state/facts-archive.ts'
import { readIdentity, type RunnerIdentity, SIGNING_KEY_FILE } from '../state/identity.ts'
import { fileKeystore, type Keystore } from '../state/keystore.ts'
import { isInMaintenance } from '../state/maintenance.ts'
import type { ClusterLan } from '../lan/lan.ts'
import { noRegistration, runnerLoop } from './loop.ts'
import { holderText, lockFile } from '../state/process-lock.ts'
import { systemClock } from '../clients/system-clock.ts'
import { journalOf, lanAccess } from '../workflows/lan-access.ts'
import { openMirrors } from './mirrors.ts'
import { startRolloutWatcher } from './rollouts/watcher.ts'
import { startVolumeTimer } from './volume-timer.ts'
import { newlyDetached } from './detached-clusters.ts'
import { type ConfigSource, type ReadConfig, watchConfig } from './config-watcher.ts'

/**
 * Runs the enrolled runner of a `runner.yaml` until `signal` is aborted.
 * @throws Problem `runner.not-enrolled`, `runner.busy`
 */
export async function startRunner(
  configFile: string,
  log: Log,
  signal: AbortSignal,
  read: ReadConfig = () => readRunnerConfig(configFile),
): Promise<void> {
  const config = await read()
  const keys = fileKeystore(config.state)
  const { identity } = readEnrollment(keys)
  using _ = lockRunner(keys)
  log.info(`runner ${identity.name} is polling ${identity.app} for jobs`, {
    repositories: identity.repositories.map(({ fullName }) => fullName),
  })
  await runAgent({ config, read }, keys, log, signal)
}

/** @throws Problem `runner.not-enrolled` */
export function readEnrollment(keys: Keystore): { readonly identity: RunnerIdentity; readonly signingKey: string } {
  const identity = readIdentity(keys)
  const signingKey = keys.read(SIGNING_KEY_FILE)
  if (identity === undefined || signingKey === undefined)
    throw new Problem({
      code: 'runner.not-enrolled',
      what: 'this runner is not enrolled',
      remedy: "Run `slipway token create` on the app's host, then `slipway runner enroll` here.",
      retry: 'never',
    })
  return { identity, signingKey }
}

/** Polls for jobs until `signal` is aborted. The caller holds the lock of {@link lockRunner}. */
export async function runAgent(
  { config, read }: ConfigSource,
  keys: Keystore,
  log: Log,
  signal: AbortSignal,
  transport?: AppTransport,
): Promise<void> {
  const { identity, signingKey } = readEnrollment(keys)
  const client = await appClient(identity, signingKey, systemClock, transport)
  const archive = factsArchive(keys)
  const takeDetached = newlyDetached(keys, identity)
  const reload = watchConfig(config, read, { clock: systemClock, log })
  const mirror = openMirrors(identity, keys)
  await using volumes = startVolumeTimer({
    identity,
    config,
    reload,
    keys,
    archive,
    client,
    mirror,
    clock: systemClock,
    log,
  })
  await using rollouts = startRolloutWatcher({
    identity,
    client,
    mirror,
    config: async () => (await reload()).config,
    open: (current, repository, spec) =>
      lanAccess(current, keys).open({ repository, spec, fence: 0, registerDeployKey: noRegistration }),
    isInMaintenance: (cluster) => isInMaintenance(keys, cluster),
    clock: systemClock,
    log,
  })
  await runnerLoop<ClusterLan>(
    {
      identity,
      config,
      keys,
      archive,
      client,
      journal: journalOf(keys),
      actions,
      lan: lanAccess(config, keys),
      clock: systemClock,
      log,
      version: manifest.version,
      mirror,
      rollouts,
      outdatedFacts: () => [...volumes.takeOutdated(), ...takeDetached(), ...rollouts.takeRecovered()],
      async reload() {
        const state = await reload()
        return { ...state, lan: lanAccess(state.config, keys) }
      },
    },
    signal,
  )
}

/** The app would mistake two processes for one restarted runner, and give each the other's job. */
export function lockRunner(keys: Keystore): Disposable {
  const name = 'runner-lock'
  const lock = lockFile(keys, name)
  if (lock === undefined)
    throw new Problem({
      code: 'runner.busy',
      what: `this runner is already running${holderText(keys, name)}`,
      where: keys.directory,
      remedy: 'Keep using that process, or stop it first.',
      retry: 'later',
    })
  const since = new Date(systemClock.now()).toISOString()
  keys.write(`${name}.json`, `${JSON.stringify({ pid: process.pid, since })}\n`)
  return { [Symbol.dispose]: () => lock.close() }
}
