import { valueAt } from '../../../core/base/records.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import { Problem } from '../../../core/base/problem.ts'
import { MACHINES } from '../../../core/parser/edit/machine-ranges.ts'
import { appendToList, parseYaml } from '../../../core/parser/edit/splice.ts'
import type { Call } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { nextVm } from '../../init/next-vm.ts'
import { type ParsedCluster, readClusters, type Workspace } from '../../workspace/clusters.ts'
import { EDIT_COMMAND, editCluster, type EditOptions } from '../../workspace/edit-cluster.ts'
import { knownHostKey } from '../../workspace/known-host-key.ts'
import { resolveSshLogin } from '../../workspace/ssh-config.ts'
import { spellingOf } from '../../../core/spec/normalize/spelling.ts'
import { size } from '../../../core/spec/notation.ts'
import { mebibytes } from '../../../core/base/quantity.ts'
import { findRunnerConfig } from '../../workspace/runner-file.ts'
import { expandName } from '../../../core/spec/expansion.ts'
import { resolvePath } from '../../resolve-path.ts'

type Text = 'role' | 'host' | 'hostKey' | 'id' | 'address' | 'node' | 'cores' | 'memory' | 'disk' | 'gpus'
type AddOptions = EditOptions &
  Readonly<Partial<Record<Text | 'reservedCpu' | 'reservedMemory', string> & Record<'label' | 'taint', string[]>>> &
  Readonly<Partial<Record<'workstation' | 'optional', true>>>

type Entry = Readonly<Record<string, unknown>>

export const nodeAdd: CommandSpec<AddOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <name>',
  argumentText: ['Cluster name', 'Name of the new machine'],
  options: [
    ['--role <role>', '`worker` or `control-plane` (default: worker)'],
    ['--host <address>', 'Add an existing host, such as `ada@192.168.1.20:22`, instead of a VM'],
    ['--host-key <key>', "The host's SSH public key (default: from your known_hosts)"],
    ['--workstation', "Keep the host's name, swap and automatic updates"],
    ['--optional', 'Let the machine be offline without blocking changes, as for a laptop'],
    ['--id <id>', 'VM id (default: the next one that neither the repository nor Proxmox uses)'],
    ['--address <address>', 'VM address, with or without its prefix length (default: the next unused one)'],
    ['--node <name>', 'Proxmox node (default: one with room)'],
    ['--cores <count>', 'CPU cores of the VM'],
    ['--memory <size>', 'Memory of the VM'],
    ['--disk <size>', 'Disk of the VM'],
    ['--gpus <count>', 'Number of NVIDIA GPUs'],
    ['--reserved-cpu <quantity>', 'CPU that pods cannot use'],
    ['--reserved-memory <quantity>', 'Memory that pods cannot use'],
    ['--label <key=value...>', 'Node labels'],
    ['--taint <taint...>', 'Node taints, as `key=value:Effect`'],
    ...EDIT_COMMAND.options,
  ],
  details:
    "Changes only the cluster file, and keeps its comments and layout. Without `--host`, it adds a VM with the provider and size of the last VM that has the same role. A worker stays on that VM's Proxmox node if it has room, and a control plane goes to the node with the fewest. A name such as `cp-{2..3}` adds several VMs, which keeps the number of control planes odd. With a `runner.yaml`, Proxmox is asked for free ids and capacity. No address is probed: keep the next ones out of your DHCP range. The file is left unchanged if the result is invalid.",
  run: (call) =>
    editCluster(call, async (cluster, workspace) => {
      if (cluster.spec !== undefined) builtSpec(cluster.spec)
      const {
        role = 'worker',
        host,
        workstation,
        optional,
        gpus,
        reservedCpu,
        reservedMemory,
        label,
        taint,
      } = call.options
      if (workstation === true && host === undefined)
        throw badOption('--workstation is for an existing host', 'Pass --host USER@ADDRESS, or remove --workstation.')
      const reserved = defined({ cpu: numeric(reservedCpu), memory: reservedMemory })
      const entry = defined({
        name: call.args[1],
        role,
        ...(host === undefined ? await vmFields(call, role, cluster, workspace) : hostFields(call, host)),
        workstation,
        optional,
        gpus: gpus === undefined ? undefined : { nvidia: numeric(gpus) },
        reserved: Object.keys(reserved).length === 0 ? undefined : reserved,
        labels:
          label && Object.fromEntries(label.map((pair) => [pair.replace(/=.*/s, ''), pair.replace(/^[^=]*=?/, '')])),
        taints: taint,
      })
      return appendToList(cluster.text, MACHINES, entry)
    }),
}

function hostFields({ options, globals, terminal, printError }: Call<AddOptions>, target: string): Entry {
  const vmOption = (['id', 'address', 'node', 'cores', 'memory', 'disk'] as const).find((name) => name in options)
  if (vmOption !== undefined)
    throw badOption(`--${vmOption} is for a VM, but --host adds an existing host`, `Remove --${vmOption}.`)
  const [, user, host = target, port] = /^(?:([^@]+)@)?([^:]+)(?::(\d+))?$/.exec(target) ?? []
  const file =
    globals.knownHosts === undefined
      ? undefined
      : resolvePath(globals.knownHosts, terminal.cwd, terminal.environment['HOME'])
  const login = resolveSshLogin({ host, user, port: port === undefined ? undefined : Number(port) })
  if (login.note !== undefined) printError(`! ${login.note}\n`)
  return {
    host: login.address,
    user: login.user,
    port: port === undefined && login.port === 22 ? undefined : login.port,
    hostKey: options.hostKey ?? knownHostKey(login, file),
  }
}

async function vmFields(
  { args, options, globals, terminal, printError }: Call<AddOptions>,
  role: string,
  cluster: ParsedCluster,
  workspace: Workspace,
): Promise<Entry> {
  const written = valueAt(parseYaml(cluster.text)?.data, ...MACHINES)
  const vms = (Array.isArray(written) ? (written as readonly Entry[]) : []).filter(
    (entry) => valueAt(entry, 'provider') !== undefined,
  )
  const like = vms.findLast((entry) => entry['role'] === role) ?? vms.at(-1)
  const specs = (await readClusters(workspace, [])).flatMap(({ spec }) => spec ?? [])
  if (cluster.spec === undefined)
    throw badOption(
      `${cluster.file} is not valid, so no id or address can be chosen`,
      `Run: slipway validate ${cluster.cluster}`,
    )
  const machines = cluster.spec.machines.filter((machine) => machine.kind === 'vm')
  const last = machines.findLast((machine) => machine.role === role) ?? machines.at(-1)
  if (like === undefined || last === undefined)
    throw badOption(
      `${cluster.cluster} has no VM to copy settings from`,
      'Pass --host USER@ADDRESS to add an existing host.',
    )
  const demand = {
    role,
    cores: Number(options.cores) || last.cores,
    memoryMiB: sizeInMiB(options.memory) ?? last.memoryMiB,
    diskGiB: (sizeInMiB(options.disk) ?? last.diskGiB * 1024) / 1024,
  }
  const isLive = (options.facts ?? 'live') === 'live'
  const config = isLive ? await findRunnerConfig(workspace.copy.root, globals, terminal) : undefined
  const count = expandName(args[1] ?? '')?.length ?? 1
  const next = await nextVm({ spec: cluster.spec, all: specs, like: last, demand, count, config })
  for (const note of next.notes) printError(`! ${note}\n`)
  if (options.address === undefined && next.address === undefined)
    throw badOption(`the subnet has no unused address after ${last.address}`, 'Pass --address.')
  return {
    provider: like['provider'],
    node: options.node ?? (new Set(next.nodes).size === 1 ? next.nodes[0] : next.nodes),
    id: numeric(options.id) ?? (count === 1 ? next.id : `${next.id}..`),
    address:
      options.address?.replace(/^[\d.]+$/, `$&/${last.prefixLength}`) ??
      (count === 1 ? next.address : next.address?.replace('/', '../')),
    cores: numeric(options.cores) ?? like['cores'],
    memory: options.memory ?? like['memory'],
    disk: options.disk ?? like['disk'],
  }
}

/** An invalid size is reported when the new file is validated. */
function sizeInMiB(text: string | undefined): number | undefined {
  const read = spellingOf(size)?.read(text) ?? text
  return typeof read === 'string' ? mebibytes(read) : undefined
}

function numeric(text: string | undefined): number | string | undefined {
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : text
}

function defined(entry: Entry): Entry {
  return Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== undefined))
}

function badOption(what: string, remedy: string): Problem {
  return new Problem({ code: 'cli.option', what, remedy, retry: 'never' })
}
