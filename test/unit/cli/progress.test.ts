import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { progress } from '../../../src/cli/output/progress.ts'
import { homeSpec, planOf } from '../core/plan-spec.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('reports a long-running step once a minute without a terminal', () => {
  const written: string[] = []
  const shown = progress(planOf(homeSpec()), {
    interactive: false,
    columns: 100,
    write: (text) => written.push(text),
    now: Date.now,
  })
  const at = new Date().toISOString()
  shown.event({ kind: 'step-started', at, seq: 1, step: 'await-host/w-1' })
  shown.event({ kind: 'step-progress', at, seq: 2, step: 'await-host/w-1', text: 'booted, waiting for cloud-init' })
  vi.advanceTimersByTime(59_000)
  expect(written).toEqual([])
  vi.advanceTimersByTime(62_000)
  expect(written).toHaveLength(2)
  expect(written[0]).toMatch(/w-1 .*waiting for cloud-init +1 min 00 s\n$/)
  shown.event({ kind: 'step-done', at, seq: 3, step: 'await-host/w-1', outcome: 'applied', tookMs: 121_000 })
  vi.advanceTimersByTime(120_000)
  expect(written).toHaveLength(3)
  shown.end()
})
