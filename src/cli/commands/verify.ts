import { fileKeystore } from '../../../runner/state/keystore.ts'
import type { Finding } from '../../core/model/finding.ts'
import { repositoryOfBuilt } from '../../../runner/state/stored-clusters.ts'
import { openWorkspace, readCluster } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'
import { findingText, looking } from '../doctor/finding.ts'
import { needRunnerConfig } from '../workspace/runner-file.ts'
import { INTERRUPTED } from '../output/terminal.ts'

export const verify: CommandSpec<unknown> = {
  arguments: '<cluster>',
  argumentText: 'a cluster of the repository that runs',
  details:
    'Small pods on every node ask each other for pages, one writes to a volume of the default storage class, and a Service gets an address that is asked from here. All of it is in the namespace `slipway-verify`, which is removed at the end. It takes about a minute.',
  output:
    "{ findings: { about: string, state: 'fine' | 'warning' | 'problem' | 'not-looked-at', what: string, remedy?: string }[] }",
  exits: { 0: 'everything works that could be tried', 1: 'something does not', 130: 'interrupted' },
  async run({ names, globals, terminal, say, note, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, names[0] ?? '')
    const config = await needRunnerConfig(workspace.copy.root, globals, terminal)
    const findings: Finding[] = []
    const found = (finding: Finding): void => {
      findings.push(finding)
      say(findingText(finding))
    }
    const { withLan } = await import('../../../runner/workflows/lan-session.ts')
    const { verifyCluster } = await import('../../../runner/workflows/verify/verify-cluster.ts')
    const repository = repositoryOfBuilt(fileKeystore(config.state), spec)
    const failed = await looking(`cluster ${spec.name}`, () =>
      withLan(config, spec, { fence: 0, repository }, async (lan) => {
        const progress = (text: string): void => note(`· ${text}\n`)
        await verifyCluster({ lan, found, progress, signal: terminal.interrupted })
        return []
      }),
    )
    if (terminal.interrupted.aborted) return INTERRUPTED
    for (const finding of failed) found(finding)
    json({ findings })
    const bad = findings.filter(({ state }) => state === 'problem').length
    say(bad === 0 ? '\n✔ What could be tried works.\n' : `\n✖ ${bad} of these ${bad === 1 ? 'does' : 'do'} not work.\n`)
    return bad === 0 ? 0 : 1
  },
}
