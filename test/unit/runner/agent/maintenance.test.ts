import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { type RunnerDependencies, runnerLoop } from '../../../../runner/agent/loop.ts'
import { storedSpec } from '../../../../runner/agent/stored-spec.ts'
import { RunnerConfigDocument } from '../../../../runner/config.ts'
import { recordAppliedFile } from '../../../../runner/state/applied-file.ts'
import { fileKeystore, type Keystore } from '../../../../runner/state/keystore.ts'
import { isInMaintenance, STEP_GRACE_MS, watchMaintenance } from '../../../../runner/state/maintenance.ts'
import { attempt, type Session } from '../../../../runner/workflows/maintenance/session.ts'
import type { PollRequest } from '../../../../src/core/protocol/wire.ts'
import { starterCluster } from '../../../../templates/starters/cluster.ts'
import { collectedLog } from '../../../support/collected-log.ts'
import { pauseCluster } from '../../../support/maintenance.ts'

let keys: Keystore
beforeEach(() => void (keys = fileKeystore(mkdtempSync(join(tmpdir(), 'slipway-maintenance-')))))
afterEach(() => {
  vi.useRealTimers()
  rmSync(keys.directory, { recursive: true, force: true })
})

test('the runner reports a paused cluster, and gathers facts only for the others', async () => {
  pauseCluster(keys)
  const stop = new AbortController()
  const polls: PollRequest[] = []
  const fetched: string[] = []
  const factsWanted = ['home', 'away'].map((cluster) => ({ repository: cluster, cluster }))
  const runner = {
    identity: { repositories: [] },
    config: { allow: {} },
    keys,
    archive: { newest: () => ({}) },
    client: { poll: async (request: PollRequest) => (polls.push(request), { factsWanted, paceMs: 1_000 }) },
    mirror: (repository: string) => (fetched.push(repository), { fetch: () => Promise.reject(new Error('offline')) }),
    clock: { now: () => 0, sleep: async () => stop.abort() },
    log: collectedLog().log,
  }
  await runnerLoop(runner as unknown as RunnerDependencies<never>, stop.signal)
  expect([polls, fetched]).toMatchObject([[{ idle: true, maintenance: ['home'] }], ['away']])
})

test('no scheduled backup runs in a pause', async () => {
  const fileOf = (name: string): string => `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { cni: { kind: flannel } }
  gitops: none
  backup: { etcd: { recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p] } }
  machines:
    - { name: cp-1, role: control-plane, host: 10.4.0.11, user: debian, hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh }
`
  const clusters = ['home', 'lab']
  for (const name of clusters) {
    keys.write(`clusters/77/${name}/kubeconfig`, 'credentials')
    keys.write(`clusters/77/${name}/applied-commit`, 'a'.repeat(40))
  }
  /** The cluster whose backup starts first. They go by name. */
  const firstBackup = async (): Promise<string> => {
    const stop = new AbortController()
    const first = Promise.withResolvers<string>()
    const sshUrl = 'ssh://git@git.example/ada/lab.git'
    const allow = { hosts: ['10.4.0.0/24'], steps: 'all' }
    const runner = {
      identity: { repositories: [{ repository: '77', fullName: 'ada/lab', branch: 'main', sshUrl, knownHosts: [] }] },
      config: RunnerConfigDocument.parse({ repositories: ['ada/lab'], clusters, allow }),
      keys,
      archive: { newest: () => ({}) },
      client: { poll: async () => ({ factsWanted: [], paceMs: 1_000 }) },
      mirror: () => ({
        fetch: async () => 'a'.repeat(40),
        readFile: async (_: string, path: string) => (path.endsWith('.yaml') ? fileOf(path.split('/')[1]!) : undefined),
      }),
      lan: {
        newestBackup: () => undefined,
        async open({ spec }: { spec: { name: string } }) {
          first.resolve(spec.name)
          throw new Error('unreachable')
        },
      },
      clock: { now: () => Date.parse('2026-11-21T13:00:00Z'), sleep: () => first.promise.then(() => stop.abort()) },
      log: collectedLog().log,
    }
    await runnerLoop(runner as unknown as RunnerDependencies<never>, stop.signal)
    return first.promise
  }
  expect(await firstBackup()).toBe('home')
  pauseCluster(keys)
  expect(await firstBackup()).toBe('lab')
})

test('an unreadable record pauses the cluster', () => {
  keys.write('maintenance/home.json', '{')
  expect([isInMaintenance(keys, 'home'), isInMaintenance(keys, 'away')]).toEqual([true, false])
})

test('a running step is interrupted only after its grace period', () => {
  vi.useFakeTimers()
  using watch = watchMaintenance(keys, 'home')
  const after = (ms: number) => (vi.advanceTimersByTime(ms), [watch.begun.aborted, watch.overdue.aborted])
  expect(after(5_000)).toEqual([false, false])
  pauseCluster(keys)
  expect(after(1_000)).toEqual([true, false])
  expect(after(STEP_GRACE_MS)).toEqual([true, true])
})

test('a request that never returns and an unexpected error each become a problem', async () => {
  const session = { clock: { now: () => 0 }, signal: new AbortController().signal } as Session
  expect(await attempt(session, 1, () => new Promise(() => undefined))).toMatchObject({ code: 'maintenance.timeout' })
  expect(await attempt(session, 60_000, () => Promise.reject(new Error('reset')))).toMatchObject({ what: 'reset' })
})

test('the stored spec is the one that was applied from this machine', async () => {
  expect(await storedSpec(keys, 'home')).toBeUndefined()
  const repository = { sshUrl: 'ssh://git@git.example/ada/lab.git', branch: 'main', knownHosts: [] }
  recordAppliedFile(keys, 'local', 'home', { file: 'clusters/home/cluster.yaml', text: starterCluster(), repository })
  expect(await storedSpec(keys, 'home')).toMatchObject({ name: 'home', repository })
})
