import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { STARTER } from '../../../templates/starters/cluster.ts'
import { sopsRule, starterIgnore, starterPolicy } from '../../../templates/starters/repository.ts'
import { sampleApps } from '../../../templates/starters/samples.ts'
import { appsSeed, secretsSeed } from '../../../templates/components/apps.ts'
import { isSeeded } from '../../core/model/bundle.ts'
import { bootstrappedByFlux, clusterFile, gitopsDirectory, POLICY_FILE, yamlNames } from '../../core/layout.ts'
import { Problem } from '../../core/model/problem.ts'
import { terminalProblems } from '../../core/report/terminal.ts'
import { collisions } from '../../core/spec/collisions.ts'
import { schemaFiles } from '../../blueprint/schemas.ts'
import { parseClusterSpec } from '../../blueprint/spec.ts'
import { writablePath } from '../../forge/local/working-copy.ts'
import { clustersIn, NO_ORIGIN, openWorkspace, readClusters } from '../workspace/clusters.ts'
import type { CommandSpec } from '../command.ts'
import { RECOVERY_FILE } from '../secrets/recovery-key.ts'
import { recoveryOf, sopsFor } from '../init/recipients.ts'
import { starterOf, type StarterOptions } from '../init/starter.ts'
import { extend, writeNew } from '../init/write-files.ts'
import { resolvePath } from '../resolve-path.ts'

const RUNNER_EXAMPLE = 'runner.example.yaml'

interface InitOptions extends StarterOptions {
  readonly recovery?: string
  readonly sample?: boolean
}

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
      'First of three consecutive addresses, with prefix length (default: 10.4.0.11/24 or the next free ones)',
    ],
    ['--first-id <id>', 'First of three consecutive VM ids (default: 401 or the next free ones)'],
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
  async run({ options, args, globals, terminal, invocation, print, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const { copy } = workspace
    const name = args[0] ?? STARTER.name
    const bootstrapped = bootstrappedByFlux(name, await workspace.paths('clusters'))
    if (bootstrapped !== undefined) throw new Problem(bootstrapped)
    const present = await clustersIn(workspace)
    const neighbours = present.filter((one) => one !== name)
    const others = neighbours.length === 0 ? [] : await readClusters(workspace, neighbours)
    const starter = starterOf(
      name,
      options,
      others.flatMap(({ spec }) => spec ?? []),
      {
        cwd: terminal.cwd,
        home: terminal.environment['HOME'],
        knownHosts: globals.knownHosts && resolvePath(globals.knownHosts, terminal.cwd, terminal.environment['HOME']),
      },
    )
    const target = (path: string): string => writablePath(copy.root, path)
    const sopsBefore = existsSync(target('.sops.yaml')) ? readFileSync(target('.sops.yaml'), 'utf8') : undefined
    const recovery = await recoveryOf(name, options.recovery, others, sopsBefore)
    const text = starter.cluster(recovery?.recipients)
    const existingName = (usual: string): string => yamlNames(usual).find((path) => existsSync(target(path))) ?? usual
    const file = existingName(clusterFile(name))
    const parsed = parseClusterSpec(text, file, { repository: copy.repository ?? NO_ORIGIN })
    const { spec } = parsed
    const problems = [...parsed.problems, ...collisions([{ cluster: name, file, text, ...parsed }], others)]
    if (spec === undefined || problems.length > 0) {
      print(terminalProblems(problems))
      json({ problems })
      return 1
    }
    const files: { path: string; outcome: 'written' | 'extended' | 'kept' }[] = []
    const put = (path: string, content: string, mode = 0o644): void => {
      files.push({ path, outcome: writeNew(target(path), content, mode) ? 'written' : 'kept' })
    }
    // Written first, so that `git add` can never pick up a secret.
    files.push({ path: '.gitignore', outcome: extend(target('.gitignore'), starterIgnore()) })
    if (recovery?.identity !== undefined) put(RECOVERY_FILE, recovery.identity, 0o600)
    put(file, text)
    const seeds = isSeeded({
      apps: existsSync(target(spec.gitops.apps)),
      bundle: existsSync(target(gitopsDirectory(spec))),
    })
    const samples = options.sample === true ? sampleApps(spec.gitops.apps) : new Map<string, string>()
    if (seeds) for (const [path, content] of appsSeed(spec, samples.size === 0 ? [] : ['samples'])) put(path, content)
    if (seeds && !present.includes(name)) for (const [path, content] of secretsSeed(spec)) put(path, content)
    for (const [path, content] of samples) put(path, content)
    put(existingName(POLICY_FILE), starterPolicy())
    const sops = sopsFor(name, recovery?.recipients ?? [], sopsBefore)
    if (sops !== undefined && sops !== sopsBefore) writeFileSync(target('.sops.yaml'), sops)
    files.push({
      path: '.sops.yaml',
      outcome: sopsBefore === undefined ? 'written' : sops === undefined || sops === sopsBefore ? 'kept' : 'extended',
    })
    put(RUNNER_EXAMPLE, starter.runner)
    for (const [path, content] of schemaFiles()) put(path, content)

    for (const { path, outcome } of files)
      print(`  ${SIGNS[outcome]} ${path}${outcome === 'kept' ? ' (unchanged)' : ''}\n`)
    if (files.some(({ path, outcome }) => path === RECOVERY_FILE && outcome === 'written'))
      print(
        `\n! ${RECOVERY_FILE} decrypts all secrets and backups of this repository. Move it to a safe place off this machine.\n`,
      )
    if (!present.includes(name)) for (const text of [...starter.notes, ...leftOut()]) print(`\n! ${text}\n`)
    if (samples.size > 0 && !seeds)
      print(`\n! To deploy the samples, list "samples" under resources in ${spec.gitops.apps}/kustomization.yaml.\n`)
    if (!copy.underGit) print('\nThis directory is not a Git repository yet. Run: git init\n')
    else if (copy.repository === undefined) {
      const change = copy.unsupportedOrigin === undefined ? 'add' : 'set-url'
      print(
        `\nThe repository has no GitHub, GitLab or Gitea remote yet. Run: git remote ${change} origin git@github.com:OWNER/NAME.git\n`,
      )
    }
    print(`\nNext: edit ${file}, then run ${invocation} validate\n`)
    json({ cluster: name, files })
    return 0

    /** What the user must add by hand for this cluster, because existing files were left unchanged. */
    function leftOut(): readonly string[] {
      const unread = others.filter((other) => other.spec === undefined).map(({ cluster }) => cluster)
      const runner = files.some(({ path, outcome }) => path === RUNNER_EXAMPLE && outcome === 'kept')
      const allowed = Object.entries(starter.allowed).map(([field, value]) => `${field}: ${value}`)
      return [
        ...(unread.length === 0
          ? []
          : [
              `Cannot parse the spec of ${unread.join(', ')}, so VM ids and addresses may collide. Run ${invocation} validate`,
            ]),
        ...(recovery === undefined
          ? [`${name} has no backups, because no recipient is known. Add: backup: { etcd: { recipients: [age1…] } }`]
          : []),
        ...(sops === undefined
          ? [
              `.sops.yaml has no rule for the secrets of ${name}. Add to its creation_rules:\n${sopsRule(name, recovery?.recipients ?? ['age1…']).trimEnd()}`,
            ]
          : []),
        ...(runner
          ? [`${RUNNER_EXAMPLE} does not allow ${name}. Add to the lists of your runner.yaml: ${allowed.join(', ')}`]
          : []),
      ]
    }
  },
}

const SIGNS = { written: '+', extended: '~', kept: ' ' } as const
