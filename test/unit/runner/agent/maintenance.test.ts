import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { type RunnerDependencies, runnerLoop } from '../../../../runner/agent/loop.ts'
import { storedSpec } from '../../../../runner/agent/stored-spec.ts'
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
