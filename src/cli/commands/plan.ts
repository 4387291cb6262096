import type { RunnerConfig } from '../../../runner/index.ts'
import { planWithFacts } from '../../blueprint/versions.ts'
import type { Facts } from '../../core/model/facts.ts'
import type { Plan } from '../../core/model/plan.ts'
import type { FileProblem, ProblemFields } from '../../core/base/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { visible } from '../../core/report/escape.ts'
import { terminalManifests } from '../../core/report/manifests.ts'
import { terminalPlan, terminalProblems } from '../../core/report/terminal.ts'
import {
  openWorkspace,
  readBuildable,
  newMachineCollisions,
  type ParsedCluster,
  type Workspace,
} from '../workspace/clusters.ts'
import { compareWithBase } from '../workspace/base-comparison.ts'
import type { CommandSpec } from '../command.ts'
import { asProblem } from '../output/failure.ts'
import { type FactsSource, factsSource, readPlanFacts, whyAssumed } from '../workspace/facts-source.ts'
import { sourceWarningText, missingHostKeysProblem } from '../workspace/gitops-source.ts'
import { providerOutageProblem } from '../../core/providers/provider-outage.ts'
import { findRunnerConfig, runnerWarningText } from '../workspace/runner-file.ts'

interface Planned {
  readonly cluster: string
  readonly problems: readonly (ProblemFields | FileProblem)[]
  readonly plan?: Plan
  readonly facts?: Facts
  /** What `runner.yaml` would deny. */
  readonly denied: readonly ProblemFields[]
}

export const plan: CommandSpec<{
  readonly facts?: string
  readonly steps?: boolean
  readonly at?: string
  readonly base?: string
}> = {
  arguments: '[cluster...]',
  argumentText: 'Cluster names (default: all clusters in the repository)',
  options: [
    ['--facts <source>', 'Source of facts: `live` inspects the machines, `none` uses only the spec; or a JSON file'],
    ['--steps', 'Show every step'],
    ['--at <commit>', 'Read a commit, branch or tag instead of the working tree'],
    ['--base <commit>', 'Compare manifests, mirrors, keys and packages with this commit (default: the default branch)'],
  ],
  details:
    'Changes nothing. Without `--facts`, the machines are inspected if there is a `runner.yaml`. Otherwise what would change is unknown: the plan says so, and shows the steps of a first build. Your own objects that a merge would add, change or delete are listed first; they do not affect the exit status.',
  output:
    "{ clusters: { cluster: string, problems: Problem[], facts: { from: 'live' | 'none' | 'file', document?: Facts }, plan?: Plan, denied: Problem[], rootChanges: string[] }[], manifests: { cluster: string, losses: DataLoss[], objects: ManifestChange[], notes: string[], warnings?: Problem[] }[] }",
  exits: {
    0: 'no changes',
    1: 'error; there is no plan',
    2: 'there are changes, or a node or Proxmox could not be inspected',
  },
  async run({ options, args, globals, terminal, invocation, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal, options.at)
    const clusters = await readBuildable(workspace, args)
    const config = options.facts === 'none' ? undefined : await findRunnerConfig(workspace.copy.root, globals, terminal)
    const source = factsSource(options.facts, config, terminal)
    if (source.from === 'none' && source.because !== undefined) printError(`· ${source.because}\n\n`)
    const specs = clusters.flatMap(({ spec }) => spec ?? [])
    printError(sourceWarningText(workspace.copy, specs))
    printError(await runnerWarningText(config, specs))
    const base = await compareWithBase(workspace, clusters, options.base)
    const manifests = (base?.manifests ?? []).filter(
      (review) => args.length === 0 || clusters.some(({ cluster }) => cluster === review.cluster),
    )
    const rootChangesOf = (cluster: string): readonly string[] => base?.rootChanges.get(cluster) ?? []
    for (const review of manifests) print(terminalManifests(review, base?.name ?? ''))
    if (manifests.some(({ objects }) => objects.some(({ change }) => change === 'changed')))
      print(`· Helm charts are not rendered here. To see their objects and every field, run ${invocation} diff\n\n`)
    const planned: Planned[] = []
    for (const cluster of clusters) planned.push(await planOne(workspace, cluster, source, config))
    for (const { cluster, plan: found, facts, problems, denied } of planned) {
      const review = manifests.find((one) => one.cluster === cluster)
      const beyond = {
        changes:
          review !== undefined || rootChangesOf(cluster).length > 0 || base?.changedBundles.includes(cluster) === true,
        losses: (review?.losses.length ?? 0) > 0,
        maintenance: base?.maintenance.get(cluster)?.phrase,
        notInspected: facts && (await whyAssumed(workspace, facts)),
      }
      if (found === undefined) print(terminalProblems(problems))
      else print(terminalPlan(found, { steps: options.steps === true, ...beyond }))
      for (const change of rootChangesOf(cluster)) print(`  ! changes what runs as root: ${visible(change)}\n`)
      if (denied.length > 0) {
        print('\nrunner.yaml would deny this plan:\n')
        for (const { what } of denied) print(`  ✖ ${what}\n`)
      }
      print('\n')
    }
    const misread = manifests.flatMap(({ problems = [] }) => problems)
    if (misread.length > 0) print(terminalProblems(misread))
    const status =
      misread.length > 0 || planned.some(({ plan: found }) => found === undefined)
        ? 1
        : planned.some((one) => mayChange(one, specs))
          ? 2
          : 0
    const changed = planned.filter(({ plan: found }) => (found?.steps.length ?? 0) > 0)
    if (status === 2 && changed.length === 0) print(`Next: ${invocation} doctor\n`)
    else if (status === 2) {
      const allowed = changed.find(({ denied }) => denied.length === 0)
      print(
        allowed === undefined
          ? `Next: allow this in runner.yaml, or change the spec, then run ${invocation} plan\n`
          : `Next: ${nextAfterPlan(config !== undefined, `${invocation} apply ${allowed.cluster}`)}\n`,
      )
    }
    json({
      clusters: planned.map(({ facts, ...one }) => ({
        ...one,
        rootChanges: rootChangesOf(one.cluster),
        facts: { from: source.from, ...(source.from === 'none' || facts === undefined ? {} : { document: facts }) },
      })),
      manifests,
    })
    return status
  },
}

/** True if the plan has steps, or could not cover every machine. */
function mayChange({ cluster, plan: found, facts }: Planned, specs: readonly ClusterSpec[]): boolean {
  if ((found?.steps.length ?? 0) > 0 || found?.unreachableHosts !== undefined) return true
  const spec = specs.find(({ name }) => name === cluster)
  return spec !== undefined && facts !== undefined && providerOutageProblem(spec, facts) !== undefined
}

function nextAfterPlan(reachable: boolean, apply: string): string {
  return reachable
    ? `${apply}, or commit, open a pull request and merge it`
    : `commit, open a pull request and merge it; or fill in runner.yaml and run ${apply}`
}

async function planOne(
  workspace: Workspace,
  at: ParsedCluster,
  source: FactsSource,
  config: RunnerConfig | undefined,
): Promise<Planned> {
  const { cluster, spec, problems } = at
  if (spec === undefined) return { cluster, problems, denied: [] }
  try {
    const facts = await readPlanFacts(source, spec)
    const unknown = missingHostKeysProblem(spec, facts)
    if (unknown !== undefined) throw unknown
    const taken = source.from === 'none' ? [] : await newMachineCollisions(workspace, at, facts)
    if (taken.length > 0) return { cluster, facts, problems: taken, denied: [] }
    const planned = planWithFacts(spec, facts)
    const denied =
      config === undefined || planned.plan === undefined
        ? []
        : (await import('../../../runner/index.ts')).localPolicyProblems(planned.plan, spec, facts, config)
    return {
      cluster,
      facts,
      problems: planned.problems,
      denied,
      ...(planned.plan === undefined ? {} : { plan: planned.plan }),
    }
  } catch (error) {
    // A failure in one cluster must not hide the plans of the others.
    const problem = asProblem(error)
    if (problem.code === 'cli.unexpected') throw error
    return { cluster, problems: [problem], denied: [] }
  }
}
