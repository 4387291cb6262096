import { readFileSync } from 'node:fs'
import { changesBundle } from '../../blueprint/blueprint.ts'
import { planWithFacts } from '../../blueprint/versions.ts'
import { FileProblems } from '../../core/base/problem.ts'
import { type BeyondPlan, headline } from '../../core/report/plan-summary.ts'
import { maintenanceChange } from '../../core/report/spec-changes.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { isOverLimit } from '../../core/spec/source-text.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import type { Call } from '../call.ts'
import { asProblem } from '../output/failure.ts'
import { writeFileAtomic } from './file-io.ts'
import { openWorkspace, type ParsedCluster, readBuildable, type Workspace } from './clusters.ts'
import { factsSource, readPlanFacts, whyAssumed } from './facts-source.ts'
import { findRunnerConfig } from './runner-file.ts'
import { jobDenials, siteDenials } from '../../core/policy/runner-denials.ts'
import type { Denial } from '../../core/model/runner-policy.ts'
import { describeDenial, linesToAllow } from '../../core/report/denials.ts'

export interface EditOptions {
  readonly facts?: string
  readonly dryRun?: true
}

/** The new text of a cluster file, and what the user should know about it. */
export interface Edit {
  readonly text: string
  readonly notes?: readonly string[]
}

/** What the commands that edit a cluster file have in common. */
export const EDIT_COMMAND = {
  options: [
    ['--facts <source>', "Source of facts for the plan's headline: `live`, `none` or a JSON file, as for `plan`"],
    ['--dry-run', 'Print the new file instead of writing it'],
  ],
  output: '{ cluster: string, file: string, changed: boolean, headline?: string, denied?: string[], text?: string }',
  exits: { 0: 'the file was changed, or already had this content', 1: 'error; the file is unchanged' },
} as const

/**
 * Edits the cluster file that the first argument names: validates the result, writes it, and prints the plan's headline.
 * @returns the exit status
 */
export async function editCluster(
  call: Call<EditOptions>,
  edit: (cluster: ParsedCluster, workspace: Workspace) => Edit | Promise<Edit>,
): Promise<number> {
  const { args, options, globals, terminal, invocation, print, printError, json } = call
  const workspace = await openWorkspace(globals, terminal)
  const [before] = await readBuildable(workspace, args.slice(0, 1))
  const reject = (problems: ParsedCluster['problems']): number => {
    print(terminalProblems(problems))
    json({ problems })
    return 1
  }
  if (before === undefined || before.text === '' || before.problems.some(isOverLimit))
    return reject(before?.problems ?? [])
  const { cluster, file } = before
  const path = writablePath(workspace.copy.root, file)
  const original = readFileSync(path)
  const { text, notes = [] } = await edit(before, workspace)
  const read: Workspace['read'] = async (paths) => new Map([...(await workspace.read(paths)), [file, text]])
  const [after] = await readBuildable({ ...workspace, read }, [cluster])
  if (after?.spec === undefined) return reject(after?.problems ?? [])

  for (const note of notes) printError(`! ${note}\n`)
  const changed = text !== before.text
  if (options.dryRun === true) {
    print(text)
    json({ cluster, file, changed, text })
    return 0
  }
  if (changed) writeFileAtomic(path, Buffer.from(text), undefined, original)
  print(changed ? `~ ${file}\n` : `· ${file} (unchanged)\n`)
  const {
    summary,
    denials = [],
    runnerFile,
  } = await planHeadline(call, workspace, after.spec, {
    changes: changesBundle(before.spec, after.spec),
    maintenance: maintenanceChange(before.spec, after.spec)?.phrase,
  })
  print(`${cluster}: ${summary}\n\n`)
  if (denials.length > 0)
    print(
      `! The runner would deny this plan. To allow it, add these entries to ${runnerFile}, and keep those that it has:\n\n${linesToAllow(denials).replace(/^(?=.)/gm, '    ')}\n`,
    )
  print(`Next: ${invocation} plan ${cluster}\n`)
  json({
    cluster,
    file,
    changed,
    headline: summary,
    ...(denials.length > 0 && { denied: denials.map(describeDenial) }),
  })
  return 0
}

const NOT_INSPECTED =
  'the file is valid, but no machines were inspected, so the effect is unknown; the plan of a pull request shows it'

/** The file is written by now, so a cluster that cannot be inspected does not fail the command. */
async function planHeadline(
  call: Call<EditOptions>,
  workspace: Workspace,
  spec: ClusterSpec,
  beyond: BeyondPlan,
): Promise<{ readonly summary: string; readonly denials?: readonly Denial[]; readonly runnerFile?: string }> {
  let site = {}
  try {
    const config = await findRunnerConfig(workspace.copy.root, call.globals, call.terminal)
    // The runner does not inspect an address that it may not reach, and then there is no plan to check.
    if (config !== undefined) site = { denials: siteDenials(spec, undefined, config), runnerFile: config.file }
    const source = factsSource(call.options.facts, config, call.terminal)
    const facts = await readPlanFacts(source, spec)
    const { plan, problems } = planWithFacts(spec, facts)
    if (plan === undefined) return { ...site, summary: `no plan: ${problems.map(({ what }) => what).join('; ')}` }
    const notInspected = await whyAssumed(workspace, facts)
    if (notInspected === 'may-exist') return { ...site, summary: NOT_INSPECTED }
    return {
      ...site,
      summary: headline(plan, { ...beyond, notInspected }),
      ...(config && { denials: jobDenials({ plan, spec, facts }, undefined, config) }),
    }
  } catch (error) {
    const { what, where } = asProblem(error)
    // The message has only positions, which would seem to be in the cluster file.
    return { ...site, summary: `no plan: ${error instanceof FileProblems ? `${where}:${what}` : what}` }
  }
}
