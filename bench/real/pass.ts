/**
 * One pass of Slipway over a cluster, in a process of its own: what `slipway apply` does, without Git, which a cluster
 * does not need to be Ready. Arguments: `runner.yaml`, a cluster, its spec, and how far: `prepared` or `ready`. Prints a `PassReport`.
 */
import { readFileSync } from 'node:fs'
import { fileKeystore } from '../../runner/state/keystore.ts'
import { readRunnerConfig } from '../../runner/config.ts'
import { blueprint } from '../../src/blueprint/blueprint.ts'
import { withLan } from '../../src/cli/session/lan-session.ts'
import { runId, runLocally } from '../../src/cli/local-run.ts'
import { lockWriter } from '../../src/cli/session/writer-lock.ts'
import { digest } from '../../src/core/canonical.ts'
import { noFacts, type Facts } from '../../src/core/model/facts.ts'
import { finalizePlan, type Plan } from '../../src/core/model/plan.ts'
import { planCluster } from '../../src/core/planner/plan-cluster.ts'
import type { StepKind } from '../../src/core/model/step.ts'
import { readBenchSpec } from './bench-spec.ts'
import type { PassReport } from './runner-pass.ts'

/** Whoever makes a cluster with a plain script has none of these. */
const GITOPS: readonly StepKind[] = ['register-deploy-key', 'install-engine', 'point-engine']

const [runnerYaml = '', cluster = '', specFile = '', until = ''] = process.argv.slice(2)
const spec = readBenchSpec(cluster, readFileSync(specFile, 'utf8'))
const config = readRunnerConfig(runnerYaml)
const keys = fileKeystore(config.state)
using lock = lockWriter(keys, spec.name, Date.now())
const times = new Map<string, { readonly from: number; tookMs?: number; outcome?: string }>()
const report = await withLan(config, spec, { fence: lock.fence }, async (lan, access): Promise<PassReport> => {
  const facts = await access.gather(spec, lan)
  const lookedMs = performance.now()
  // As if nobody had looked: each host is looked at again, also when it says that it is prepared.
  const plan =
    until === 'ready'
      ? planOf((kind) => !GITOPS.includes(kind), facts)
      : planOf((kind) => kind === 'prepare-host', noFacts(spec.name))
  if (plan.steps.length > 0) {
    const { outcome } = await runLocally({
      plan,
      lan,
      keys,
      job: runId(spec.name, Date.now()),
      // A run that does nothing looks but once.
      gather: async () => (until === 'ready' ? access.gather(spec, lan) : facts),
      notes: () => [],
      onEvent: (event) => {
        if (event.kind === 'step-started') times.set(event.step, { from: performance.now() })
        if (event.kind === 'step-done')
          Object.assign(times.get(event.step) ?? {}, { tookMs: event.tookMs, outcome: event.outcome })
      },
      signal: new AbortController().signal,
    })
    if (outcome.outcome !== 'succeeded') {
      const why = outcome.outcome === 'stopped' ? outcome.failed.map(({ step, problem }) => `${step}: ${problem}`) : []
      throw new Error(`${outcome.outcome}: ${why.join('\n')}`)
    }
  }
  return {
    lookedMs,
    tookMs: performance.now(),
    processorMs: (process.cpuUsage().user + process.cpuUsage().system) / 1_000,
    peakMiB: Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) / 1_024,
    steps: [...times].map(([id, { from, tookMs = Number.NaN, outcome = '' }]) => ({ id, from, tookMs, outcome })),
  }
})
// As the command does: connections that are kept open would hold the process for a while.
process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit())

/** The steps of some kinds; what else they wait for is not there. */
function planOf(wanted: (kind: StepKind) => boolean, facts: Facts): Plan {
  const { plan, problems } = planCluster(spec, blueprint(spec), facts)
  if (plan === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
  const chosen = plan.steps.filter(({ step }) => wanted(step.kind))
  const ids = new Set(chosen.map(({ id }) => id))
  const others = chosen.filter(({ step }) => step.kind !== 'await-cluster').map(({ id }) => id)
  // Waiting for Ready is the last step of a plan that does something, and nothing by itself.
  const steps = others.length === 0 ? [] : chosen
  return finalizePlan({
    cluster: plan.cluster,
    specDigest: digest(spec),
    steps: steps.map((step) => ({
      ...step,
      after: step.step.kind === 'await-cluster' ? others : step.after.filter((id) => ids.has(id)),
    })),
    machines: plan.machines,
    destroys: plan.destroys,
  })
}
