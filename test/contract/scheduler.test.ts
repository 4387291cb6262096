import { describe, expect, it } from 'vitest'
import { taskTimer } from '../../src/entry/task-timer.ts'
import { MAX_TASK_ATTEMPTS, type TaskRun } from '../../src/ports/scheduler.ts'
import type { Store } from '../../src/ports/store.ts'
import { sqliteStore } from '../../src/store/sqlite.ts'
import { TASK_LEASE_MS, taskQueue } from '../../src/store/task-queue.ts'
import { memoryStore } from '../support/memory-store.ts'
import { schedulerContract } from './scheduler-contract.ts'

schedulerContract('in-process timer on SQLite', async () => {
  let offsetMs = 0
  const store: Store = { ...sqliteStore(':memory:'), now: async () => new Date(Date.now() + offsetMs).toISOString() }
  return {
    async start(handler) {
      const timer = taskTimer(store, { error: (message) => expect.unreachable(message) })
      timer.start(handler)
      return timer
    },
    now: () => store.now(),
    async advance(ms) {
      offsetMs += ms
    },
  }
})

describe('task queue', () => {
  const task = { name: 'reconcile', key: 'home' }

  function setUp() {
    const clock = { now: Date.parse('2026-11-21T12:00:00.000Z') }
    const runs: TaskRun[] = []
    return { clock, runs, store: memoryStore(() => clock.now), record: async (run: TaskRun) => void runs.push(run) }
  }

  it('counts an attempt that crashed, and retries it when its lease has expired', async () => {
    const { clock, runs, store, record } = setUp()
    await taskQueue(store).schedule(task)
    await taskQueue(store).claim()
    const restarted = taskQueue(store)
    expect(await restarted.runDue(record, 10)).toBe(0)
    clock.now += TASK_LEASE_MS
    expect(await restarted.nextDue()).toBe(await store.now())
    await restarted.runDue(record, 10)
    expect(runs).toEqual([{ ...task, attempt: 2, crashes: 1 }])
  })

  it('keeps other processes out while a lease is renewed', async () => {
    const { clock, store } = setUp()
    const queue = taskQueue(store)
    await queue.schedule(task)
    await queue.claim()
    clock.now += TASK_LEASE_MS - 1
    await queue.renewLeases()
    clock.now += TASK_LEASE_MS - 1
    expect(await taskQueue(store).claim()).toBeUndefined()
  })

  it('does not let a run whose lease has expired end the attempt of another process', async () => {
    const { clock, runs, store, record } = setUp()
    await taskQueue(store).schedule(task)
    const stalled = await taskQueue(store).claim()
    clock.now += TASK_LEASE_MS
    expect(await taskQueue(store).claim()).toBeDefined()
    await stalled?.run(async () => undefined)
    // The second process crashes, so its attempt is retried.
    clock.now += TASK_LEASE_MS
    await taskQueue(store).runDue(record, 10)
    expect(runs).toEqual([{ ...task, attempt: 3, crashes: 2 }])
  })

  it('drops a task after its last attempt and leaves nothing behind', async () => {
    const { clock, runs, store } = setUp()
    const queue = taskQueue(store)
    await queue.schedule(task)
    for (let next = await queue.nextDue(); next !== undefined; next = await queue.nextDue()) {
      clock.now = Date.parse(next)
      await queue.runDue((run) => Promise.reject(new Error(String(runs.push(run)))), 10)
    }
    expect(runs).toHaveLength(MAX_TASK_ATTEMPTS)
    expect([...(await store.list('task/')), ...(await store.list('due/'))]).toEqual([])
  })

  it('runs no more tasks than the limit, longest due first', async () => {
    const { clock, runs, store, record } = setUp()
    const queue = taskQueue(store)
    for (const key of ['c', 'a', 'b']) {
      await queue.schedule({ ...task, key })
      clock.now += 1
    }
    expect(await queue.runDue(record, 2)).toBe(2)
    expect(runs.map(({ key }) => key)).toEqual(['c', 'a'])
  })

  it.each([1, 2, 3, 4, 5, 6, 7, 8])('still runs a scheduled task after a crash at write %i', async (crashAt) => {
    const { clock, runs, store, record } = setUp()
    await taskQueue(store).schedule(task, new Date(clock.now + 1_000).toISOString())
    let writes = 0
    const write = <T>(work: () => Promise<T>) =>
      (writes += 1) >= crashAt ? Promise.reject(new Error('crash')) : work()
    const crashing = taskQueue({
      ...store,
      put: (...args) => write(() => store.put(...args)),
      delete: (...args) => write(() => store.delete(...args)),
    })
    await crashing
      .schedule(task)
      .then(() => crashing.runDue(record, 10))
      .catch(() => undefined)
    clock.now += TASK_LEASE_MS
    await taskQueue(store).runDue(record, 10)
    expect(runs.length).toBeGreaterThan(0)
    expect([...(await store.list('task/')), ...(await store.list('due/'))]).toEqual([])
  })
})
