import { expect, test } from 'vitest'
import type { Call } from '../../../src/cli/call.ts'
import { runView } from '../../../src/cli/output/run-view.ts'
import type { Plan } from '../../../src/core/model/plan.ts'

test.each([
  ['Comment `/slipway apply` to continue.', 'Run `npx slipway apply home` to continue.'],
  ['Fix it, then comment `/slipway plan`.', 'Fix it, then run `npx slipway apply home --dry-run`.'],
  ['Run `slipway apply home`, or comment `/slipway apply`.', 'Run `slipway apply home`, or comment `/slipway apply`.'],
])('a local run shows the remedy "%s" with a command that works without a pull request', (remedy, expected) => {
  let text = ''
  const documents: unknown[] = []
  const call = {
    terminal: { interactive: false, columns: 200 },
    globals: {},
    invocation: 'npx slipway',
    print: (more: string) => (text += more),
    json: (document: unknown) => documents.push(document),
  }
  const view = runView({ cluster: 'home', steps: [] } as unknown as Plan, call as unknown as Call<unknown>)
  const problem = { code: 'engine.stopped', what: 'stopped', remedy, retry: 'later' } as const
  view.event({ kind: 'step-failed', step: 'create-vm/cp-1', problem, tookMs: 1, seq: 1, at: '2026-01-01T00:00:00Z' })
  view.end()
  expect(text).toContain(`→ ${expected}`)
  expect(documents).toMatchObject([{ problem: { remedy: expected } }])
})
