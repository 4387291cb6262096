import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { runUnattended } from '../../../../runner/agent/unattended/run.ts'
import { RunnerConfigDocument } from '../../../../runner/config.ts'
import type { Action, Actions } from '../../../../runner/executor/action.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { updateStore } from '../../../../runner/state/update-state.ts'
import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import { resolveVersions } from '../../../../src/blueprint/versions.ts'
import { type Facts, noFacts } from '../../../../src/core/model/facts.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { StepKind } from '../../../../src/core/model/step.ts'
import { builtSpec } from '../../../../src/core/spec/built-spec.ts'
import { STARTER, starterCluster } from '../../../../templates/starters/cluster.ts'
import { collectedLog } from '../../../support/collected-log.ts'
import { applied, homeSpec, planOf } from '../../core/plan-spec.ts'
import { memoryJournal } from '../executor/memory-journal.ts'

const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'
const FILE = 'clusters/home/cluster.yaml'
const SPEC = starterCluster({ ...STARTER, recovery: [RECIPIENT] }).replace(
  /^ {2}upgrades: .*$/m,
  "  upgrades: { unattended: true, window: { from: '02:00', to: '05:00' } }",
)
const NOW = Date.parse('2026-11-21T03:00:00Z')
const ENROLLED = { ...homeSpec().repository, knownHosts: ['git.example x y'], repository: '77', fullName: 'me/infra' }
const CONFIG = RunnerConfigDocument.parse({
  repositories: [ENROLLED.fullName],
  clusters: ['home'],
  allow: { steps: 'all', impact: 'reboot', hosts: ['10.4.0.0/24'], backupRecipients: [RECIPIENT] },
})
const BACKUP = 'snapshot-etcd/home'
const update = (name: string) => ['drain-node', 'update-packages', 'uncordon-node'].map((kind) => `${kind}/${name}`)
const leaseLost = async () => new Problem({ code: 'updates.busy', what: 'another runner has it', retry: 'later' })

/** A healthy cluster whose workers have a security update pending. */
function outdatedCluster(): Facts {
  const parsed = builtSpec(parseClusterSpec(SPEC, FILE, { repository: ENROLLED }).spec!)
  const built = applied(planOf(resolveVersions(parsed, noFacts('home'))), noFacts('home'))
  const machines = Object.entries(built.machines).map(([name, machine]) => {
    const updates = { which: 'security', packages: name === 'cp-1' ? [] : ['openssl'] }
    return [name, { ...machine, host: { ...machine.host, updates } }]
  })
  return { ...built, takenAt: new Date(NOW).toISOString(), machines: Object.fromEntries(machines) }
}

/**
 * Runs unattended updates with actions that only record themselves. The lease is renewed once.
 * @param during - The step during which the renewal is due.
 * @param renew - The app's response to the renewal.
 */
async function runWithRenewal(during: string, renew: () => Promise<number | Problem>) {
  using state = mkdtempDisposableSync(join(tmpdir(), 'slipway-lease-'))
  const keys = fileKeystore(state.path)
  keys.write(`clusters/${ENROLLED.repository}/home/applied-commit`, 'tip\n')
  const store = updateStore(keys, ENROLLED.repository, 'home')
  const facts = outdatedCluster()
  const journal = memoryJournal()
  const steps: string[] = []
  const currentStep = async () => (await journal.entries()).at(-1)!.step
  let endSleep: (() => void) | undefined
  let renewals = 0
  let isApplied = false
  const action: Action<StepKind, unknown> = {
    timeoutMs: 60_000,
    async check() {
      const result = isApplied ? 'done' : 'needed'
      isApplied = false
      return result
    },
    async apply() {
      steps.push(await currentStep())
      isApplied = true
      if (steps.at(-1) !== during) return
      endSleep?.()
      // The renewal does no I/O, so it has ended after one turn of the event loop.
      await setImmediate()
    },
  }
  const error = await runUnattended<unknown>({
    identity: { app: 'https://app.example', runner: 'r1', name: 'r1', appKey: '', repositories: [ENROLLED] },
    enrolled: ENROLLED,
    cluster: 'home',
    config: { ...CONFIG, file: 'runner.yaml' },
    keys,
    store,
    journal,
    archive: { last: () => undefined },
    client: {
      async leaseForUpdates(request) {
        if (request.renew !== true) return 1
        renewals += 1
        return await renew()
      },
      reportUpdates: async () => undefined,
    },
    actions: new Proxy({} as Actions<unknown>, { get: () => action }),
    lan: {
      open: async () => ({ [Symbol.asyncDispose]: async () => undefined }),
      gather: async () => facts,
      probe: async () => ({ bootId: 'boot', isRunnerHost: false, isSettled: true }),
    },
    clock: {
      now: () => NOW,
      sleep: (_, signal) =>
        new Promise((resolve, reject) => {
          endSleep = resolve
          signal?.addEventListener('abort', () => reject(signal.reason as Error))
        }),
    },
    log: collectedLog().log,
    mirror: () => ({
      fetch: async () => 'tip',
      lastTip: () => 'tip',
      readFile: async (_, path) => (path === FILE ? SPEC : undefined),
    }),
    abortBackup: async () => undefined,
    signal: new AbortController().signal,
  }).catch((thrown: unknown) => thrown)
  return { steps, renewals, error, result: store.read().result }
}

test('starts no further step once another runner has taken the lease', async () => {
  expect(await runWithRenewal('drain-node/w-1', leaseLost)).toMatchObject({
    error: undefined,
    steps: [BACKUP, 'drain-node/w-1'],
    result: { state: 'stopped', machine: 'w-1', problem: { code: 'engine.stopped' } },
  })
})

test('drains no node, and needs no resume, if the lease is lost during the backup', async () => {
  expect(await runWithRenewal(BACKUP, leaseLost)).toMatchObject({
    error: { code: 'updates.busy' },
    steps: [BACKUP],
    result: undefined,
  })
})

test.each<[string, () => Promise<number>]>([
  ['succeeds', async () => 2],
  ['does not reach the app', () => Promise.reject(new Error('connection refused'))],
])('continues if a renewal of the lease %s', async (_, renew) => {
  expect(await runWithRenewal('drain-node/w-1', renew)).toMatchObject({
    error: undefined,
    renewals: 1,
    steps: [BACKUP, ...update('w-1'), ...update('w-2')],
    result: { state: 'succeeded', machines: ['w-1', 'w-2'] },
  })
})
