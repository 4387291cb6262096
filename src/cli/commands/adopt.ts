import { adoptMachines, claims, type Claim } from '../../../runner/workflows/adopt.ts'
import { readIdentity } from '../../../runner/state/identity.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { repositoryPath } from '../../core/model/owner-mark.ts'
import { Problem } from '../../core/model/problem.ts'
import { repositoryOfBuilt } from '../../../runner/state/stored-clusters.ts'
import { openWorkspace, readCluster } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'
import { needRunnerConfig } from '../workspace/runner-file.ts'

interface Options {
  readonly yes?: boolean
}

export const adopt: CommandSpec<Options> = {
  arguments: '<cluster>',
  argumentText: 'a cluster of the repository that runs',
  options: [['--yes', 'do not ask']],
  details:
    'Each machine says which cluster of which repository it belongs to, and nothing touches one that says something else. After a repository was renamed, or the line `slipway:…` was taken out of the notes of a VM, this writes it again: only on machines that answer with their recorded key and belong to a cluster of this name.',
  output:
    "{ machines: { machine: string, state: 'ours' | 'lost' | 'other' | 'away', repositories: string[] }[], adopted: boolean }",
  exits: { 0: 'all machines that answer are known', 1: 'some belong to others, or the question was answered with no' },
  async run({ options, names, globals, terminal, say, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, names[0] ?? '')
    const config = await needRunnerConfig(workspace.copy.root, globals, terminal)
    const keys = fileKeystore(config.state)
    const { withLan } = await import('../../../runner/workflows/lan-session.ts')
    return withLan(config, spec, { fence: 0, repository: repositoryOfBuilt(keys, spec) }, async (lan) => {
      const machines = await claims(lan, terminal.interrupted)
      const here = repositoryPath(spec.repository.sshUrl)
      const lost = machines.filter(({ state }) => state === 'lost')
      const former = [...new Set(lost.flatMap(({ repositories }) => repositories))].filter((path) => path !== here)
      const served = (readIdentity(keys)?.repositories ?? []).map(({ sshUrl }) => repositoryPath(sshUrl))
      const alive = former.find((path) => served.includes(path))
      if (alive !== undefined)
        throw new Problem({
          code: 'adopt.served',
          what: `these machines belong to cluster "${spec.name}" of ${alive}, which this runner works for too`,
          remedy: 'Give this cluster machines of its own. If that repository is gone, enrol the runner again first.',
          retry: 'never',
        })
      for (const one of machines) say(`${SIGNS[one.state]} ${one.machine}: ${told(one, here)}\n`)
      const end = (adopted: boolean, status: number): number => {
        json({ machines, adopted })
        return status
      }
      const foreign = machines.some(({ state }) => state === 'other')
      if (lost.length === 0) return end(false, foreign ? 1 : 0)
      if (options.yes !== true && !(await agreed(terminal, former, here))) {
        say('Nothing was changed.\n')
        return end(false, 1)
      }
      await adoptMachines(lan, terminal.interrupted)
      say(`\n✔ ${lost.length === 1 ? 'It is' : `These ${lost.length} are`} known as machines of ${here}.\n`)
      return end(true, foreign ? 1 : 0)
    })
  },
}

const SIGNS = { ours: '✔', lost: '!', other: '✖', away: '·' } as const

function told({ state, repositories }: Claim, here: string): string {
  const others = repositories.filter((path) => path !== here)
  switch (state) {
    case 'ours':
      return 'known'
    case 'lost':
      return others.length === 0 ? 'its VM has lost the line that says so' : `made from ${others.join(' and ')}`
    case 'other':
      return 'belongs to another cluster, or to nobody'
    case 'away':
      return 'does not answer; run this again when it does'
    default:
      return state satisfies never
  }
}

async function agreed(
  terminal: { readonly interactive: boolean; ask(question: string): Promise<string> },
  former: readonly string[],
  here: string,
): Promise<boolean> {
  if (!terminal.interactive)
    throw new Problem({
      code: 'adopt.not-confirmed',
      what: 'nobody can be asked here whether these machines belong to this repository',
      remedy: 'Add --yes when they do.',
      retry: 'later',
    })
  const question =
    former.length === 0
      ? 'Write it again?'
      : `Is ${here} the same repository, renamed or moved from ${former.join(', ')}?`
  return /^y(es)?$/i.test((await terminal.ask(`\n${question} [y/N] `)).trim())
}
