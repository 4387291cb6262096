import { describe, expect, test } from 'vitest'
import { estimate } from '../../../src/core/planner/estimate.ts'
import type { Progress } from '../../../src/core/model/job.ts'
import { updateDurations, medianSeconds } from '../../../src/core/planner/step-durations.ts'

const worker = (id: string) => ({ id, uses: [] })
const controlPlane = (id: string) => ({ id, uses: ['etcd:home'] })
const run = (...done: Progress['done']): Progress => ({ lastSeq: 9, total: done.length, running: [], failed: [], done })
const took = (step: string, tookMs: number, outcome: 'applied' | 'already' = 'applied') => ({ step, outcome, tookMs })

describe('step durations', () => {
  test('are the median of the newest samples of each kind, in seconds', () => {
    const first = updateDurations(
      {},
      run(took('join-node/w-1', 3_000), took('join-node/w-2', 50_000), took('join-node/w-3', 4_040)),
      ['join-node/w-1', 'join-node/w-2', 'join-node/w-3'].map(worker),
    )
    expect(first).toEqual({ 'join-node': [3, 50, 4] })
    expect(medianSeconds(first, worker('join-node/w-9'))).toBe(4)
    expect(medianSeconds(first, worker('drain-node/w-9'))).toBeUndefined()
  })

  test('are tracked separately for control planes', () => {
    const steps = [controlPlane('upgrade-node/cp-1'), worker('upgrade-node/w-1'), worker('upgrade-node/w-2')]
    const ended = run(
      took('upgrade-node/cp-1', 173_000),
      took('upgrade-node/w-1', 6_000),
      took('upgrade-node/w-2', 7_000),
    )
    const pace = updateDurations({}, ended, steps)
    expect(medianSeconds(pace, controlPlane('upgrade-node/cp-2'))).toBe(173)
    expect(medianSeconds(pace, worker('upgrade-node/w-3'))).toBe(7)
  })

  test('follow a change within a few runs and stay bounded', () => {
    let pace = {}
    const step = worker('prepare-host/w-1')
    for (let n = 0; n < 50; n++) pace = updateDurations(pace, run(took(step.id, 100_000)), [step])
    for (let n = 0; n < 5; n++) pace = updateDurations(pace, run(took(step.id, 10_000)), [step])
    expect(medianSeconds(pace, step)).toBe(10)
    expect(JSON.stringify(pace).length).toBeLessThan(100)
  })

  test('ignore unchanged steps and inherited property names', () => {
    const idle = worker('prepare-host/w-1')
    expect(updateDurations({}, run(took(idle.id, 10, 'already')), [idle])).toEqual({})
    expect(medianSeconds({}, worker('toString/x'))).toBeUndefined()
    const odd = worker('constructor/x')
    expect(medianSeconds(updateDurations({}, run(took(odd.id, 1_000)), [odd]), worker('constructor/y'))).toBe(1)
  })

  test('drive the estimate, with defaults for unmeasured steps', () => {
    const steps = [
      { id: 'join-node/w-1', after: [], uses: [] },
      { id: 'drain-node/w-2', after: ['join-node/w-1'], uses: [] },
    ]
    const unmeasured = estimate({ steps }).seconds
    expect(estimate({ steps }, { 'join-node': [3] }).seconds).toBe(unmeasured - 30 + 3)
  })
})
