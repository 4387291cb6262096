import { terminalProblems } from '../../core/report/terminal.ts'
import type { CommandSpec } from '../command.ts'
import { SHAPE_OPTIONS, VIRTUAL_ADDRESS_OPTION } from '../init/cluster-shape.ts'
import { type InitOptions, initRepository } from '../init/init-repository.ts'
import { openWorkspace } from '../workspace/clusters.ts'

export const init: CommandSpec<InitOptions> = {
  arguments: '[name]',
  argumentText: 'Cluster name: lower-case letters, digits and hyphens (default: home)',
  options: [
    ['--engine <engine>', 'GitOps engine: `flux`, `argocd` or `fleet` (default: flux)'],
    [
      '--host <address...>',
      'Use existing hosts, such as `ada@192.168.1.20` or `ada@mini.lan:2222`, instead of Proxmox VMs; the first becomes the control plane',
    ],
    ['--port <number>', 'SSH port of the hosts that name none (default: 22)'],
    ['--distribution <name>', 'Kubernetes distribution: `kubeadm` or `k3s` (default: kubeadm)'],
    ...SHAPE_OPTIONS,
    VIRTUAL_ADDRESS_OPTION,
    ['--connection <name>', 'Name of the Proxmox connection in runner.yaml (default: lab)'],
    ['--node <name>', 'Proxmox node (default: pve1)'],
    ['--storage <name>', 'Proxmox storage for disks (default: local-lvm)'],
    ['--image-storage <name>', 'Proxmox storage for cloud images (default: local)'],
    ['--bridge <name>', 'Proxmox bridge (default: vmbr0)'],
    ['--vlan <tag>', 'VLAN tag of the VMs (default: untagged)'],
    ['--pool <name>', 'Proxmox pool of the VMs, or `none` (default: slipway)'],
    ['--ssh-key <file>', 'Public key that may log in to the VMs, or `none` (default: your own, from ~/.ssh)'],
    ['--gateway <address>', 'Network gateway (default: the first address of the subnet, such as 10.4.0.1)'],
    [
      '--first-address <address>',
      'First of the consecutive addresses, with prefix length (default: 10.4.0.11/24 or the next free ones)',
    ],
    ['--first-id <id>', 'First of the consecutive VM ids (default: 401 or the next free ones)'],
    [
      '--recovery <recipient>',
      'Public age key (age1…) for recovering secrets and backups (default: generate a key pair)',
    ],
    ['--sample', 'Copy five sample apps to `clusters/NAME/apps/samples/`'],
  ],
  details:
    'Writes `clusters/NAME/cluster.yaml`, a starter `clusters/NAME/apps/`, with Flux also `clusters/NAME/secrets/`, `slipway.policy.yaml`, `.sops.yaml`, `runner.example.yaml` and the editor schemas in `schema/`, and extends `.gitignore`. Existing files are never overwritten. An additional cluster gets unused VM ids and addresses, its own rule in `.sops.yaml` and the same backup recipients as the others; anything that you must add by hand is reported. Host keys of existing hosts come from your `known_hosts`, or from the file given with `--known-hosts`.',
  output: "{ cluster: string, files: { path: string, outcome: 'written' | 'extended' | 'kept' }[] }",
  exits: { 0: 'success', 1: 'error; nothing was written' },
  async run(call) {
    const { globals, terminal, invocation, print, json } = call
    const workspace = await openWorkspace(globals, terminal)
    const result = await initRepository(workspace, call)
    if ('problems' in result) {
      print(terminalProblems(result.problems))
      json({ problems: result.problems })
      return 1
    }
    const { cluster, file, files, notes } = result
    for (const { path, outcome } of files)
      print(`  ${SIGNS[outcome]} ${path}${outcome === 'kept' ? ' (unchanged)' : ''}\n`)
    for (const { text } of notes) print(`\n! ${text}\n`)
    const { copy } = workspace
    if (!copy.underGit) print('\nThis directory is not a Git repository yet. Run: git init\n')
    else if (copy.repository === undefined) {
      const change = copy.unsupportedOrigin === undefined ? 'add' : 'set-url'
      print(
        `\nThe repository has no GitHub, GitLab or Gitea remote yet. Run: git remote ${change} origin git@github.com:OWNER/NAME.git\n`,
      )
    }
    print(`\nNext: edit ${file}, then run ${invocation} validate\n`)
    json({ cluster, files })
    return 0
  },
}

const SIGNS = { written: '+', extended: '~', kept: ' ' } as const
