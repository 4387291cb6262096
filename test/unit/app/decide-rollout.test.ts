import { expect, test } from 'vitest'
import { after } from '../../../src/app/app.ts'
import { afterReport, afterWaiting, stillWatched } from '../../../src/app/rollouts/decide-rollout.ts'
import { fitWatchList } from '../../../src/app/runner-api/decide-watch-list.ts'
import type { RolloutDocument } from '../../../src/app/state/rollout-documents.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../src/core/base/duration.ts'
import type { RolloutResult } from '../../../src/core/model/rollout.ts'
import { RolloutsResponse } from '../../../src/core/protocol/rollouts.ts'
import { FAILED, HEALTHY, WATCHING } from './rollout-scenario.ts'

const NOW = '2026-11-21T12:00:00.000Z'
const BLOCKED: RolloutResult = { ...FAILED, state: 'blocked' }
const UNREACHABLE: RolloutResult = { state: 'unknown', cause: 'unreachable', faults: [], workloads: [] }

const rollout = (result?: RolloutResult, index = 0): RolloutDocument => ({
  commit: String(index).padStart(40, '0'),
  since: NOW,
  scope: { engine: 'flux', units: [], objects: [] },
  result,
  earlier: [],
})

test.each<[string, RolloutDocument, RolloutResult]>([
  ['anything after healthy', rollout(HEALTHY), FAILED],
  ['watching after a failure', rollout(FAILED), WATCHING],
  ['an outage after a failure', rollout(FAILED), UNREACHABLE],
  ['a block after a failure', rollout(FAILED), BLOCKED],
  ['watching after a block', rollout(BLOCKED), WATCHING],
  ['an outage after a suspension', rollout({ ...WATCHING, state: 'not-applied' }), UNREACHABLE],
  ['an outage after a block', rollout(BLOCKED), UNREACHABLE],
  ['an outage during its job', { ...rollout(), held: true }, UNREACHABLE],
  ['anything after a force push', { ...rollout(FAILED), closed: true }, HEALTHY],
])('ignores %s', (_, known, report) => {
  expect(afterReport(known, report, NOW)).toBeUndefined()
})

test('takes a new reason for the same failure once an hour', () => {
  const failed = afterReport(rollout(), FAILED, NOW)!
  const other = { ...FAILED, faults: [{ ...FAILED.faults[0]!, reason: 'Error' }] }
  expect(afterReport(failed, other, after(NOW, HOUR_MS - 1))).toBeUndefined()
  expect(afterReport(failed, other, after(NOW, HOUR_MS))).toMatchObject({ result: other, resultAt: NOW })
})

test.each([
  [2, 20, 'watching'],
  [1, 20, 'unknown'],
  [0, 20, 'unknown'],
  [2, 24 * 60, 'unknown'],
])('with %i ready pods in place of one after %i minutes, it is %s 20 minutes later', (ready, minutes, state) => {
  const counting = (count: number): RolloutResult => ({
    ...WATCHING,
    workloads: [{ object: 'DaemonSet a/b', ready: count, desired: 9 }],
  })
  const known = rollout(counting(1))
  const reported = afterReport(known, counting(ready), after(NOW, minutes * MINUTE_MS)) ?? known
  const clock = { held: false, runner: 'watching', now: after(NOW, (minutes + 20) * MINUTE_MS) } as const
  expect((afterWaiting(reported, clock) ?? reported).result?.state).toBe(state)
})

test('the record is bounded and keeps the first block and the first failure', () => {
  const suspended: RolloutResult = { ...WATCHING, state: 'not-applied' }
  const tooLarge: RolloutResult = { ...UNREACHABLE, cause: 'too-large' }
  const reports = [BLOCKED, FAILED, ...Array.from({ length: 10 }, () => [tooLarge, suspended]).flat()]
  const { earlier } = reports.reduce((known, report) => afterReport(known, report, NOW)!, rollout())
  expect(earlier).toHaveLength(6)
  expect(earlier.slice(0, 2).map(({ result }) => result.state)).toEqual(['blocked', 'failed'])
})

test('an unknown rollout is watched for a day, and a failed one outlasts any number of healthy ones', () => {
  expect(stillWatched([rollout(UNREACHABLE)], after(NOW, DAY_MS - 1))).toHaveLength(1)
  expect(stillWatched([rollout(UNREACHABLE)], after(NOW, DAY_MS))).toEqual([])
  const all = Array.from({ length: 120 }, (_, index) => rollout(index === 0 ? FAILED : HEALTHY, index))
  expect(stillWatched(all, NOW)).toEqual([all[0], ...all.slice(21)])
})

test('a response stays below 1 MiB and 50 clusters, and has the rollouts without a result', () => {
  const objects = Array.from({ length: 300 }, () => ({
    kind: 'Secret',
    namespace: 'n',
    name: 'ü'.repeat(200),
    unit: 0,
  }))
  const large = Array.from({ length: 20 }, (_, index) => ({
    ...rollout(index === 19 ? undefined : FAILED, index),
    scope: { engine: 'flux', units: [], objects } as const,
  }))
  const small = Array.from({ length: 60 }, (_, index) => ({
    repository: '1',
    cluster: `c${index}`,
    rollouts: [rollout()],
  }))
  const clusters = fitWatchList([{ repository: '1', cluster: 'home', rollouts: large }, ...small])
  expect(Buffer.byteLength(JSON.stringify({ clusters }))).toBeLessThan(1024 * 1024)
  expect(RolloutsResponse.parse({ clusters }).clusters[0]?.rollouts.at(-1)?.commit).toBe(large[19]?.commit)
})
