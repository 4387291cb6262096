import { blueprint } from '../src/blueprint/blueprint.ts'
import { bundle, bundleChanges } from '../src/core/model/bundle.ts'
import { noFacts } from '../src/core/model/facts.ts'
import { planCluster } from '../src/core/planner/plan-cluster.ts'
import { reportPlan } from '../src/core/report/plan.ts'
import { parseClusterSpec } from '../src/blueprint/spec.ts'
import { clusterText } from './cluster-text.ts'

/** Each size is measured for about this long, and at least {@link MIN_ROUNDS} times. */
const SIZE_MS = 2_000
const MIN_ROUNDS = 5
const REPOSITORY = { sshUrl: 'ssh://git@git.example/you/home.git', branch: 'main', knownHosts: [] }

export interface PlanFigures {
  readonly nodes: number
  readonly steps: number
  /** Median time from spec text to comment, in milliseconds. */
  readonly medianMs: number
}

/** Times parsing, rendering, planning and formatting the comment for a new cluster. */
export function measurePlan(nodes: number): PlanFigures {
  const text = clusterText(nodes)
  const took: number[] = []
  const started = performance.now()
  let steps = 0
  while (took.length < MIN_ROUNDS || performance.now() - started < SIZE_MS) {
    const start = performance.now()
    // Vary the text to bypass the parse cache.
    steps = planOnce(`${text}# ${took.length}\n`)
    took.push(performance.now() - start)
  }
  return { nodes, steps, medianMs: took.toSorted((a, b) => a - b)[Math.floor(took.length / 2)] ?? Number.NaN }
}

function planOnce(text: string): number {
  const { spec, problems } = parseClusterSpec(text, 'clusters/home/cluster.yaml', { repository: REPOSITORY })
  if (spec === undefined) throw new Error(problems.map(({ what }) => what).join('; '))
  const print = blueprint(spec)
  const { plan } = planCluster(spec, print, noFacts(spec.name))
  if (plan === undefined) throw new Error('the cluster cannot be planned')
  const changes = bundleChanges(bundle({}), print.bundle)
  const comment = reportPlan({
    clusters: [
      {
        cluster: spec.name,
        plan,
        problems: [],
        bundle: { engine: spec.gitops.engine, changes, files: print.bundle },
        next: { kind: 'merge' },
      },
    ],
    commit: '1f3e9ab0',
    now: 0,
    limit: 60_000,
  })
  if (!comment.includes(plan.digest.slice(0, 8))) throw new Error('the comment is not about this plan')
  return plan.steps.length
}
