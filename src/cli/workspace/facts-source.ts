import { readFileSync, statSync } from 'node:fs'
import type { RunnerConfig } from '../../../runner/index.ts'
import type { Facts } from '../../core/model/facts.ts'
import { noFacts } from '../../core/model/facts.ts'
import { Problem } from '../../core/base/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { FactsJson } from '../../core/protocol/wire.ts'
import type { BeyondPlan } from '../../core/report/plan-summary.ts'
import { clusterFile, yamlNames } from '../../core/spec/layout.ts'
import { gitLine } from '../../forge/local/git.ts'
import type { Workspace } from './clusters.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { resolvePath } from '../resolve-path.ts'
import { observeCluster } from '../../core/model/facts/observations.ts'

/** Where the facts for a plan come from: the live network, nowhere, or a saved document. */
export type FactsSource =
  | { readonly from: 'live'; readonly config: RunnerConfig }
  | { readonly from: 'none'; readonly because?: string }
  | { readonly from: 'file'; readonly file: string }

/** The largest facts document. One for 1,000 machines takes about 1 MB. */
const MAX_BYTES = 8 * 1024 * 1024

/** @param requested - `live`, `none` or a file. Defaults to `live` if there is a `runner.yaml`. */
export function factsSource(
  requested: string | undefined,
  config: RunnerConfig | undefined,
  terminal: Terminal,
): FactsSource {
  if (requested === 'none') return { from: 'none' }
  if (requested !== undefined && requested !== 'live')
    return { from: 'file', file: resolvePath(requested, terminal.cwd, terminal.environment['HOME']) }
  if (config !== undefined) return { from: 'live', config }
  if (requested === undefined)
    return {
      from: 'none',
      because: 'no runner.yaml found, so no machines were inspected',
    }
  throw new Problem({
    code: 'runner.no-config',
    what: '--facts live requires a runner.yaml to reach the machines',
    remedy: 'Pass --config FILE, or plan from the spec alone with --facts none.',
    retry: 'never',
  })
}

/** Reads a cluster's facts from the source. Changes nothing. */
export async function readFacts(source: FactsSource, spec: ClusterSpec): Promise<Facts> {
  switch (source.from) {
    case 'none':
      return noFacts(spec.name)
    case 'file':
      return factsFile(source.file, spec.name)
    case 'live': {
      const { inspectCluster } = await import('../../../runner/index.ts')
      return inspectCluster(source.config, spec)
    }
    default:
      return source satisfies never
  }
}

/**
 * Reads the facts for a plan. A plan for stopped machines would describe the shutdown, not the change.
 * @throws Problem `maintenance.active`
 */
export async function readPlanFacts(source: FactsSource, spec: ClusterSpec): Promise<Facts> {
  if (source.from === 'live') {
    const { assertNoMaintenance, fileKeystore } = await import('../../../runner/index.ts')
    assertNoMaintenance(fileKeystore(source.config.state), spec.name)
  }
  return readFacts(source, spec)
}

function factsFile(file: string, cluster: string): Facts {
  const bad = (what: string, cause?: unknown): Problem =>
    new Problem(
      {
        code: 'facts.file',
        what: `cannot load facts from ${file}: ${what}`,
        remedy: "Use the cluster's `facts.document` from the output of `slipway plan --json`.",
        retry: 'never',
      },
      { cause },
    )
  let value: unknown
  try {
    if (statSync(file).size > MAX_BYTES) throw bad('it is larger than 8 MiB')
    value = JSON.parse(readFileSync(file, 'utf8'))
  } catch (error) {
    if (error instanceof Problem) throw error
    throw bad(error instanceof SyntaxError ? 'it is not JSON' : 'it cannot be read', error)
  }
  const parsed = FactsJson.safeParse(value)
  if (!parsed.success)
    throw bad(parsed.error.issues.map(({ path, message }) => `${path.join('.')}: ${message}`).join('; '))
  if (parsed.data.cluster !== cluster) throw bad(`it describes cluster "${parsed.data.cluster}", not "${cluster}"`)
  // Zod types optional fields as possibly undefined, but parsed JSON never contains undefined.
  return parsed.data as Facts
}

/** Set if a plan from these facts is only assumed. A cluster whose file is committed may be running, so it is not called new. */
export async function whyAssumed({ copy }: Workspace, facts: Facts): Promise<BeyondPlan['notInspected']> {
  const cluster = observeCluster(facts)
  if (cluster.state !== 'unknown' || cluster.reason.kind !== 'not-inspected' || facts.detached !== undefined)
    return undefined
  if (!copy.underGit) return 'new'
  const files = yamlNames(clusterFile(facts.cluster))
  return (await gitLine(copy.root, 'ls-tree', '--name-only', 'HEAD', '--', ...files)) === undefined
    ? 'new'
    : 'may-exist'
}
