import { expect, test } from 'vitest'
import { backupTimer, type AppliedCluster } from '../../../../runner/backup/backup-timer.ts'
import { homeSpec } from '../../core/plan-spec.ts'

const MINUTE = 60_000
const NIGHT = Date.parse('2026-11-21T02:00:00.000Z')

function timer(names: readonly string[], start: number) {
  let now = start
  let fails = false
  const taken: string[] = []
  const newest = new Map<string, string>()
  const held: PromiseWithResolvers<void>[] = []
  let hold = false
  const clusters: AppliedCluster[] = names.map((name) => ({
    repository: 'r1',
    spec: homeSpec({ name, backup: { etcd: { schedule: '0 2 * * *', keep: 3, recipients: ['age1x'] } } }),
  }))
  const made = backupTimer({
    clusters: async () => clusters,
    newest({ spec }) {
      if (spec.name === 'unreadable') throw new Error('EACCES: permission denied')
      return newest.get(spec.name)
    },
    async backUp({ spec }, signal) {
      taken.push(spec.name)
      if (fails) throw new Error('no answer')
      if (hold) {
        const until = Promise.withResolvers<void>()
        held.push(until)
        signal.addEventListener('abort', () => until.reject(new Error('stopped')))
        await until.promise
      }
      newest.set(spec.name, new Date(now).toISOString())
    },
    clock: { now: () => now, sleep: async () => undefined },
    log: { info: () => undefined, warn: () => undefined, error: () => undefined },
  })
  return {
    taken,
    /** Advances the clock, polls, and waits for any backup that started. */
    async at(time: number) {
      now = time
      made.poll()
      for (let turn = 0; turn < 20; turn++) await Promise.resolve()
      return taken.splice(0)
    },
    fail: (value: boolean) => (fails = value),
    hold: (value: boolean) => (hold = value),
    rest: () => made.abort(),
  }
}

test('takes one backup per scheduled time, and one immediately if none exists', async () => {
  const site = timer(['home'], NIGHT - 60 * MINUTE)
  expect(await site.at(NIGHT - 60 * MINUTE)).toEqual(['home'])
  expect(await site.at(NIGHT - 30 * MINUTE)).toEqual([])
  expect(await site.at(NIGHT)).toEqual(['home'])
  expect(await site.at(NIGHT + MINUTE)).toEqual([])
  expect(await site.at(NIGHT + 24 * 60 * MINUTE)).toEqual(['home'])
})

test('retries a failed backup later, without blocking other clusters', async () => {
  const site = timer(['home', 'lab'], NIGHT)
  site.fail(true)
  expect(await site.at(NIGHT)).toEqual(['home', 'lab'])
  site.fail(false)
  expect(await site.at(NIGHT + 2 * MINUTE)).toEqual([])
  expect(await site.at(NIGHT + 16 * MINUTE)).toEqual(['home', 'lab'])
})

test("continues with other clusters if one cluster's backups cannot be listed", async () => {
  const site = timer(['unreadable', 'home'], NIGHT)
  expect(await site.at(NIGHT)).toEqual(['home'])
})

test('aborts a running backup for a job, and takes it afterwards', async () => {
  const site = timer(['home'], NIGHT)
  site.hold(true)
  expect(await site.at(NIGHT)).toEqual(['home'])
  expect(await site.at(NIGHT + 5 * MINUTE)).toEqual([])
  await site.rest()
  site.hold(false)
  expect(await site.at(NIGHT + 5 * MINUTE)).toEqual(['home'])
})

test('keeps taking backups after the clock is set back', async () => {
  const site = timer(['home'], NIGHT)
  site.fail(true)
  expect(await site.at(NIGHT + 60 * MINUTE)).toEqual(['home'])
  expect(await site.at(NIGHT)).toEqual(['home'])
})
