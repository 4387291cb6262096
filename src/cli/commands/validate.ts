import { POLICY_FILE } from '../../core/layout.ts'
import { parsePolicy } from '../../core/policy/policy.ts'
import { count } from '../../core/report/plan-summary.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import { clustersIn, openWorkspace, readBuildable } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'

export const validate: CommandSpec<{ readonly at?: string }> = {
  arguments: '[cluster...]',
  argumentText: 'names of clusters; all of the repository when none is given',
  options: [['--at <commit>', 'read a commit, branch or tag instead of the files on disk']],
  details:
    'Reads text only; nothing is contacted. The same check runs on every pull request. No two clusters of a repository may have the same VM id or address on one connection, or the same host.',
  output:
    '{ clusters: { cluster: string, file: string, problems: FileProblem[] }[], policy: { file: string, problems: FileProblem[] } }',
  exits: { 0: 'no problems', 1: 'problems' },
  async run({ options, names, globals, terminal, slipway, say, json }) {
    const workspace = await openWorkspace(globals, terminal, options.at)
    const clusters = await readBuildable(workspace, names)
    const all = await clustersIn(workspace)
    const policy = parsePolicy((await workspace.read([POLICY_FILE])).get(POLICY_FILE), POLICY_FILE, all)
    const problems = [...clusters.flatMap((cluster) => cluster.problems), ...policy.problems]
    if (problems.length > 0) say(terminalProblems(problems))
    else {
      for (const { cluster, spec } of clusters)
        say(
          `✔ ${cluster}: ${count(spec?.machines.length ?? 0, 'machine')}, Kubernetes ${spec?.kubernetes.version}, no problems\n`,
        )
      say(`\nNext: ${slipway} plan\n`)
    }
    json({
      clusters: clusters.map(({ cluster, file, problems: found }) => ({ cluster, file, problems: found })),
      policy: { file: POLICY_FILE, problems: policy.problems },
    })
    return problems.length === 0 ? 0 : 1
  },
}
