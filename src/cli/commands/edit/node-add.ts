import { listAt } from '../../../core/base/records.ts'
import { mebibytes } from '../../../core/base/quantity.ts'
import { writtenPath, writtenValue } from '../../../core/parser/edit/key-path.ts'
import { MACHINES } from '../../../core/parser/edit/machine-ranges.ts'
import { appendToList, parseYaml } from '../../../core/parser/edit/splice.ts'
import { expandName } from '../../../core/spec/expansion.ts'
import { spellingOf } from '../../../core/spec/normalize/spelling.ts'
import { choiceOf } from '../../../core/spec/normalize/words.ts'
import { size } from '../../../core/spec/notation.ts'
import type { Call } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import type { ParsedCluster, Workspace } from '../../workspace/clusters.ts'
import { EDIT_COMMAND } from '../../workspace/edit-cluster.ts'
import { editMachines } from './edit-machines.ts'
import {
  defined,
  hostFields,
  MACHINE_OPTIONS,
  type MachineOptions,
  type NewMachines,
  numeric,
  vmFields,
} from './machine-fields.ts'
import { ENDPOINT_OPTION, endpointForMore } from './shared-endpoint.ts'

type Text = 'role' | 'cores' | 'memory' | 'disk' | 'gpus' | 'gpuDriver'
type AddOptions = MachineOptions &
  Readonly<Partial<Record<Text | 'reservedCpu' | 'reservedMemory', string> & Record<'label' | 'taint', string[]>>> &
  Readonly<Partial<Record<'workstation' | 'optional', true>>>

export const nodeAdd: CommandSpec<AddOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <name>',
  argumentText: ['Cluster name', 'Name of the new machine'],
  options: [
    ['--role <role>', '`worker` or `control-plane` (default: worker, or control-plane for `cp-2` if `cp-1` is one)'],
    ['--host <address>', 'Add an existing host, such as `ada@192.168.1.20:22`, instead of a VM'],
    ...MACHINE_OPTIONS,
    ['--workstation', "Keep the host's name, swap and automatic updates"],
    ['--optional', 'Let the machine be offline without blocking changes, as for a laptop'],
    ['--node <name>', 'Proxmox node (default: one with room)'],
    ['--cores <count>', 'CPU cores of the VM'],
    ['--memory <size>', 'Memory of the VM'],
    ['--disk <size>', 'Disk of the VM'],
    ['--gpus <count>', 'Number of NVIDIA GPUs'],
    [
      '--gpu-driver <installer>',
      '`host`, `operator` or `none` (default: `host` with `gpu-device-plugin`, else `operator`)',
    ],
    ['--reserved-cpu <quantity>', 'CPU that pods cannot use'],
    ['--reserved-memory <quantity>', 'Memory that pods cannot use'],
    ['--label <key=value...>', 'Node labels'],
    ['--taint <taint...>', 'Node taints, as `key=value:Effect`'],
    ENDPOINT_OPTION,
    ...EDIT_COMMAND.options,
  ],
  details:
    "Changes only the cluster file, and keeps its comments and layout. Without `--host`, it adds a VM with the provider and size of the last VM that has the same role. A worker stays on that VM's Proxmox node if it has room, and a control plane goes to the node with the fewest. A name such as `cp-{2..3}` adds several VMs, which keeps the number of control planes odd. If they need a shared API endpoint, it adds one with kube-vip. With a `runner.yaml`, Proxmox is asked for free ids and capacity. No address is probed: keep the next ones out of your DHCP range. The file is left unchanged if the result is invalid.",
  run: (call) =>
    editMachines(call, async (cluster, workspace) => {
      const {
        role = defaultRole(cluster, call.args[1] ?? ''),
        host,
        workstation,
        optional,
        gpus,
        gpuDriver,
        reservedCpu,
        reservedMemory,
        label,
        taint,
      } = call.options
      if (workstation === true && host === undefined)
        throw invalidOption(
          '--workstation is for an existing host',
          'Pass --host USER@ADDRESS, or remove --workstation.',
        )
      if (gpuDriver !== undefined && gpus === undefined)
        throw invalidOption('--gpu-driver is for a machine with GPUs', 'Pass --gpus COUNT, or remove --gpu-driver.')
      const data = parseYaml(cluster.text)?.data
      const hasPlugin = writtenValue(data, 'spec', 'components', 'gpu-device-plugin') !== undefined
      const driver = gpuDriver ?? (hasPlugin ? 'host' : undefined)
      const reserved = defined({ cpu: numeric(reservedCpu), memory: reservedMemory })
      const added = host === undefined ? await likeLastVm(call, role, cluster, workspace) : hostFields(call, host)
      const entry = defined({
        name: call.args[1],
        role,
        ...added.fields,
        workstation,
        optional,
        gpus: gpus === undefined ? undefined : defined({ nvidia: numeric(gpus), driver }),
        reserved: Object.keys(reserved).length === 0 ? undefined : reserved,
        labels:
          label && Object.fromEntries(label.map((pair) => [pair.replace(/=.*/s, ''), pair.replace(/^[^=]*=?/, '')])),
        taints: taint,
      })
      const text = appendToList(cluster.text, writtenPath(data, MACHINES), entry)
      const isControlPlane = choiceOf(role, ['control-plane']) !== undefined
      return endpointForMore(call, { ...cluster, text }, isControlPlane ? added : undefined)
    }),
}

/** `cp-` is how `init` names control planes. Other names, such as `node-2` after `node-1`, say nothing of the role. */
function defaultRole({ spec }: ParsedCluster, name: string): string {
  const namesakes = name.startsWith('cp-') ? (spec?.machines.filter((one) => one.name.startsWith('cp-')) ?? []) : []
  return namesakes.length > 0 && namesakes.every(({ role }) => role === 'control-plane') ? 'control-plane' : 'worker'
}

async function likeLastVm(
  call: Call<AddOptions>,
  role: string,
  cluster: ParsedCluster,
  workspace: Workspace,
): Promise<NewMachines> {
  const { args, options } = call
  const data = parseYaml(cluster.text)?.data
  const vms = listAt(data, ...writtenPath(data, MACHINES).map(String)).filter(
    (entry) => writtenValue(entry, 'provider') !== undefined,
  )
  const like = vms.findLast((entry) => writtenValue(entry, 'role') === role) ?? vms.at(-1)
  if (cluster.spec === undefined)
    throw invalidOption(
      `${cluster.file} is not valid, so no id or address can be chosen`,
      `Run: slipway validate ${cluster.cluster}`,
    )
  const machines = cluster.spec.machines.filter((machine) => machine.kind === 'vm')
  const last = machines.findLast((machine) => machine.role === role) ?? machines.at(-1)
  if (like === undefined || last === undefined)
    throw invalidOption(
      `${cluster.cluster} has no VM to copy settings from`,
      'Pass --host USER@ADDRESS to add an existing host.',
    )
  const demand = {
    role,
    cores: Number(options.cores) || last.cores,
    memoryMiB: sizeInMiB(options.memory) ?? last.memoryMiB,
    diskGiB: (sizeInMiB(options.disk) ?? last.diskGiB * 1024) / 1024,
  }
  const count = expandName(args[1] ?? '')?.length ?? 1
  const added = await vmFields(call, workspace, { spec: cluster.spec, like: last, demand, count })
  const fields = {
    provider: writtenValue(like, 'provider'),
    ...added.fields,
    cores: numeric(options.cores) ?? writtenValue(like, 'cores'),
    memory: options.memory ?? writtenValue(like, 'memory'),
    disk: options.disk ?? writtenValue(like, 'disk'),
  }
  return { ...added, fields }
}

/** An invalid size is reported when the new file is validated. */
function sizeInMiB(text: string | undefined): number | undefined {
  const read = spellingOf(size)?.read(text) ?? text
  return typeof read === 'string' ? mebibytes(read) : undefined
}
