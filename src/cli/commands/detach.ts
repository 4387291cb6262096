import { homedir } from 'node:os'
import { join, sep } from 'node:path'
import { detachCluster, type DetachProposal, type DetachResult } from '../../../runner/index.ts'
import { Problem } from '../../core/base/problem.ts'
import { visible } from '../../core/report/escape.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import type { Call } from '../call.ts'
import type { CommandSpec } from '../command.ts'
import { assertCanPrompt, confirm } from '../output/confirm.ts'
import { INTERRUPTED } from '../terminal/terminal.ts'
import { resolvePath } from '../resolve-path.ts'
import { openWorkspace, readCluster } from '../workspace/clusters.ts'
import { requireRunnerConfig } from '../workspace/runner-file.ts'
import { defaultKubeconfig } from '../workspace/merge-kubeconfig.ts'

interface Options {
  readonly output?: string
  readonly sshKey?: string
  readonly sshUser?: string
  readonly kubeconfig?: string
  readonly context?: string
  readonly skip?: string
  readonly yes?: boolean
}

/** OpenSSH's default identities that need no security key. */
const DEFAULT_KEYS = ['id_ed25519', 'id_ecdsa', 'id_rsa']

export const detach: CommandSpec<Options> = {
  arguments: '<cluster>',
  argumentText: 'Name of a running cluster',
  options: [
    ['-o, --output <directory>', 'Where to write the kubeconfig and the age key (default: ~/slipway-CLUSTER)'],
    ['--ssh-key <file>', "Your own private SSH key (default: your ssh-agent's keys and those in ~/.ssh)"],
    ['--ssh-user <name>', 'Your own user on the machines (default: the user in the cluster file)'],
    [
      '--kubeconfig <file>',
      'For an imported cluster: your own admin kubeconfig (default: $KUBECONFIG or ~/.kube/config)',
    ],
    ['--context <name>', 'The context in that kubeconfig (default: its current one)'],
    ['--skip <machines>', 'Comma-separated machines to leave as they are, such as one that is offline'],
    ['--yes', 'Skip the confirmation prompt'],
  ],
  details:
    "Run this on the machine that created the cluster: the runner, or where `slipway apply` ran. It checks your own login, writes the kubeconfig and the cluster's age key to files, removes Slipway's markers and the runner's key, and turns automatic updates back on. Nothing restarts, and the GitOps engine keeps syncing. If it is interrupted, run it again. See [Leave Slipway](../how-to/destroy-or-detach-a-cluster.md#leave-slipway).",
  output:
    "{ cluster: string, outcome: 'detached', since: string, files: { kubeconfig?: string, ageKey?: string }, machines: string[], certificatesUntil?: string, warnings: string[] }, or { cluster, outcome: 'declined' | 'interrupted' }, or { cluster, outcome: 'refused', problems: Problem[] }",
  exits: { 0: 'the cluster is detached', 1: 'error, or the prompt was declined', 130: 'interrupted' },
  async run(call) {
    const { options, args, globals, terminal, print, printError, json } = call
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, args[0] ?? '')
    const { root } = workspace.copy
    const config = await requireRunnerConfig(root, globals, terminal)
    const cluster = spec.name
    const request = {
      config,
      spec,
      login: ownLogin(call),
      output: outputOf(call, root, cluster),
      isOutputNamed: options.output !== undefined,
      skip: skipped(call, spec),
    }
    const result = await detachCluster(request, {
      async confirm(proposal) {
        print(proposalText(spec, proposal))
        if (options.yes === true) return true
        assertCanPrompt(call, 'detach.not-confirmed', 'Pass --yes to detach the cluster.')
        return confirm(terminal, `Detach ${cluster}?`)
      },
      done: (text) => print(`✔ ${text}\n`),
      // Reading `interrupted` takes over Ctrl-C, so defer it until after the prompt.
      get signal() {
        return terminal.interrupted
      },
    }).catch((error: unknown) => {
      if (!terminal.interrupted.aborted) throw error
    })
    if (result === undefined) {
      printError(`✖ Interrupted. To finish, run slipway detach ${cluster} again.\n`)
      json({ cluster, outcome: 'interrupted' })
      return INTERRUPTED
    }
    if (result.outcome !== 'detached') {
      print(`${result.outcome === 'refused' ? terminalProblems(result.problems) : ''}Nothing was changed.\n`)
      json({ cluster, ...result })
      return 1
    }
    print(resultText(spec, result))
    const { outcome, since, files, released, certificatesUntil, warnings } = result
    json({ cluster, outcome, since, files, machines: released.machines, certificatesUntil, warnings })
    return 0
  },
}

function homeOf({ terminal }: Call<Options>): string {
  return terminal.environment['HOME'] ?? homedir()
}

function ownLogin(call: Call<Options>): Parameters<typeof detachCluster>[0]['login'] {
  const { options, terminal } = call
  const home = homeOf(call)
  const file = resolvePath(options.kubeconfig ?? defaultKubeconfig(terminal), terminal.cwd, home)
  const shared = { user: options.sshUser, kubeconfig: { file, context: options.context } }
  if (options.sshKey !== undefined)
    return { ...shared, keyFiles: [resolvePath(options.sshKey, terminal.cwd, home)], named: true, agent: undefined }
  const keyFiles = DEFAULT_KEYS.map((name) => join(home, '.ssh', name))
  return { ...shared, keyFiles, named: false, agent: terminal.environment['SSH_AUTH_SOCK'] || undefined }
}

function outputOf(call: Call<Options>, root: string, cluster: string): string {
  const directory = resolvePath(call.options.output ?? `~/slipway-${cluster}`, call.terminal.cwd, homeOf(call))
  if (!`${directory}${sep}`.startsWith(`${root}${sep}`)) return directory
  throw new Problem({
    code: 'detach.output',
    what: `${directory} is inside the repository, where the keys could be committed`,
    remedy: 'Pass --output with a directory outside it.',
    retry: 'never',
  })
}

function skipped({ options }: Call<Options>, { name, machines }: ClusterSpec): readonly string[] {
  const names = [...new Set(options.skip?.split(/[\s,]+/).filter((one) => one !== ''))]
  const unknown = names.find((one) => !machines.some((machine) => machine.name === one))
  if (unknown === undefined && (names.length === 0 || names.length < machines.length)) return names
  throw new Problem({
    code: 'cli.option',
    what: unknown === undefined ? '--skip names every machine' : `--skip: ${name} has no machine "${unknown}"`,
    remedy: 'Name only machines of the cluster file, and leave at least one on which to check your login.',
    retry: 'never',
  })
}

function proposalText({ name, imported }: ClusterSpec, { resumed, proof, files }: DetachProposal): string {
  const lines = [
    ...(proof === undefined ? [] : [`✔ ${visible(proof)}`, '']),
    resumed ? `Detaching ${name} was started earlier. This finishes it:` : `Detaching ${name} cannot be undone. It:`,
    ...(resumed ? [] : Object.values(files).map((file) => `  · writes ${file}`)),
    `  · removes Slipway's markers${imported ? '' : " and the runner's key, and turns automatic updates back on"}`,
    `  · ends its ${imported ? 'plans and key rotations' : 'plans, backups, key rotations and certificate renewals'}`,
    '  · restarts nothing',
  ]
  return `${lines.join('\n')}\n`
}

function resultText({ name, imported }: ClusterSpec, result: Extract<DetachResult, { outcome: 'detached' }>): string {
  const { files, certificatesUntil, stateDirectory, warnings } = result
  const lines = [
    `✔ ${name} is detached. Its deploy key stays registered, so a GitOps engine keeps syncing.`,
    ...(files.kubeconfig === undefined ? [] : [`  kubeconfig: ${files.kubeconfig}`]),
    ...(files.ageKey === undefined ? [] : [`  age key: ${files.ageKey}`]),
    `  the runner's record, and any keys and backups: ${stateDirectory}`,
    ...(certificatesUntil === undefined ? [] : [certificateLine(certificatesUntil, imported !== undefined)]),
    imported ? '! Slipway takes no backups of it.' : '! Backups by Slipway have ended.',
    '! Retained volumes stay retained until you delete them. New volumes are not protected.',
    ...warnings.map((warning) => `! ${visible(warning)}.`),
  ]
  return `\n${lines.join('\n')}\n`
}

function certificateLine(date: string, isImported: boolean): string {
  return isImported
    ? `! The first certificate in your kubeconfig expires on ${date}. Slipway cannot see those on the nodes.`
    : `! The first certificate expires on ${date}. Slipway no longer renews them.`
}
