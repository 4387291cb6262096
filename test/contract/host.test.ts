import { actions } from '../../runner/workflows/actions.ts'
import { simulatedSite, CP_1 } from '../unit/runner/simulated-site.ts'
import { hostContract } from './host-contract.ts'

const TIMEOUT_MS = 60_000

hostContract('simulated', async () => {
  const site = await simulatedSite({ prepared: false, machines: [CP_1] })
  const step = site.firstPlan().steps.find(({ step: { kind } }) => kind === 'prepare-host')!.step
  if (step.kind !== 'prepare-host') throw new Error('nothing is to be prepared')
  const context = { progress: () => undefined, signal: new AbortController().signal, deadline: Date.now() + TIMEOUT_MS }
  await actions['prepare-host'].apply(step, site.lan, context)
  return {
    run: (script) => site.lan.remote.run(step.target, script, {}, { timeoutMs: TIMEOUT_MS }),
    [Symbol.asyncDispose]: () => site[Symbol.asyncDispose](),
  }
})
