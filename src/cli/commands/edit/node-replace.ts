import { getOwn, valueAt } from '../../../core/base/records.ts'
import { setValueInBlocks } from '../../../core/parser/edit/block-style.ts'
import { writtenPath } from '../../../core/parser/edit/key-path.ts'
import { setMachineFields } from '../../../core/parser/edit/machine-ranges.ts'
import { flowText, parseYaml, setValue } from '../../../core/parser/edit/splice.ts'
import type { BuiltSpec, Machine } from '../../../core/spec/cluster-spec.ts'
import { VM_FIELDS } from '../../../core/spec/providers/index.ts'
import type { Path } from '../../../core/spec/yaml-value.ts'
import type { Call } from '../../call.ts'
import type { CommandSpec } from '../../command.ts'
import { highestLike } from '../../init/free-ranges.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import type { ParsedCluster, Workspace } from '../../workspace/clusters.ts'
import { type Edit, EDIT_COMMAND } from '../../workspace/edit-cluster.ts'
import { findMachine } from '../../workspace/find-machine.ts'
import { editMachines, reparse } from './edit-machines.ts'
import { hostFields, MACHINE_OPTIONS, type MachineOptions, type NewMachines, vmFields } from './machine-fields.ts'
import { ENDPOINT_OPTION, keepEndpoint, shareEndpoint } from './shared-endpoint.ts'

type ReplaceOptions = MachineOptions & { readonly name?: string; readonly image?: string }

const MAX_LISTED_LINES = 10

export const nodeReplace: CommandSpec<ReplaceOptions> = {
  ...EDIT_COMMAND,
  arguments: '<cluster> <machine>',
  argumentText: ['Cluster name', 'Name of the machine to replace'],
  options: [
    ['--name <name>', 'Name of the successor (default: the next number, such as `w-3` after `w-1` and `w-2`)'],
    ['--host <address>', 'Make an existing host, such as `ada@192.168.1.20:22`, the successor'],
    ...MACHINE_OPTIONS,
    ['--node <name>', 'Proxmox node (default: the same)'],
    ['--image <image>', "OS image, such as `debian-13`. It is set on the VM's provider, so later VMs get it too"],
    ENDPOINT_OPTION,
    ...EDIT_COMMAND.options,
  ],
  details:
    "Changes only the cluster file, and keeps its comments and layout. The successor has the same settings, but a new name, address, VM id and MAC address, because both machines run until the old one is removed. If the API endpoint is the old machine's address, it moves to kube-vip. Lines of the cluster file and of your manifests that still name the old machine are listed. Applying the change needs the approval that the policy sets for destructive changes.",
  run: (call) =>
    editMachines(call, async (cluster, workspace) => {
      const { spec, machine: old } = await findMachine(workspace, call.args[1] ?? '', cluster.cluster)
      const name = call.options.name?.toLowerCase() ?? nextName(old.name, spec.machines)
      const successor = await successorOf(call, workspace, spec, old)
      const image = withImage(call, spec, old, setMachineFields(cluster.text, old.name, { ...successor.fields, name }))
      const hasEndpoint = spec.endpoint.keptBy === 'control-plane' && old === spec.machines[0]
      const endpoint = hasEndpoint ? shareEndpoint(call, spec, image.text, successor) : keepEndpoint(call, image.text)
      const address = String(successor.fields['address'] ?? successor.fields['host']).replace(/\/.*/, '')
      assertDistinct(old, { name, address, id: successor.fields['id'] })
      const text = followAddress(cluster, endpoint.text, old.address, address)
      const apps = (await workspace.paths(spec.gitops.apps)).filter((path) => /\.(?:ya?ml|json)$/.test(path))
      const notes = [
        `${name} (${address}) replaces ${old.name} (${old.address}).`,
        ...(image.notes ?? []),
        ...(endpoint.notes ?? []),
        ...(text === endpoint.text ? [] : [`Settings that need a machine's address now have ${address}.`]),
        ...deviceNotes(old, name, successor),
        ...mentions(old, new Map([[cluster.file, text], ...(await workspace.read(apps))])),
      ]
      return { text, notes }
    }),
}

/** The number after the highest of the machines with the same prefix. */
function nextName(name: string, machines: readonly Machine[]): string {
  const [, stem = `${name}-`, digits = '1'] = /^(.*?)(\d+)$/.exec(name) ?? []
  const suffixes = machines.filter((one) => one.name.startsWith(stem)).map((one) => one.name.slice(stem.length))
  const highest = Math.max(...[digits, ...suffixes].filter((suffix) => /^\d+$/.test(suffix)).map(Number))
  return `${stem}${String(highest + 1).padStart(digits.length, '0')}`
}

/** The fields in which the successor differs. Those that it does not inherit are `undefined`. */
async function successorOf(
  call: Call<ReplaceOptions>,
  workspace: Workspace,
  spec: BuiltSpec,
  old: Machine,
): Promise<NewMachines> {
  const { host, node } = call.options
  if (host !== undefined) {
    const { fields } = hostFields(call, host)
    const user = fields['user'] ?? (old.kind === 'host' && old.user !== 'root' ? old.user : undefined)
    return { fields: { ...fields, user, ...Object.fromEntries(VM_FIELDS.map((field) => [field, undefined])) } }
  }
  if (old.kind !== 'vm')
    throw invalidOption(`${old.name} is an existing host, so its successor must be named`, 'Pass --host USER@ADDRESS.')
  const request = { spec, like: highestLike(old, spec), demand: old, count: 1 }
  const { fields, spareAddress } = await vmFields(call, workspace, request)
  return { fields: { ...fields, node: node ?? old.node, mac: undefined }, spareAddress }
}

function assertDistinct(
  old: Machine,
  { name, address, id }: Readonly<Record<'name' | 'address' | 'id', unknown>>,
): void {
  const isSame = { name: name === old.name, address: address === old.address, id: old.kind === 'vm' && id === old.vmid }
  const [field] = Object.entries(isSame).find(([, same]) => same) ?? []
  if (field === undefined) return
  throw invalidOption(
    `the successor has the same ${field} as ${old.name}, but both run until ${old.name} is removed`,
    `Choose another ${field}.`,
  )
}

function withImage({ options, invocation }: Call<ReplaceOptions>, spec: BuiltSpec, old: Machine, text: string): Edit {
  if (options.image === undefined) return { text }
  if (old.kind !== 'vm' || options.host !== undefined)
    throw invalidOption('--image is for a VM, but --host names an existing host', 'Remove --image.')
  if (getOwn(spec.providers, old.provider)?.template !== undefined)
    throw invalidOption(
      `--image is set, but provider "${old.provider}" clones a template`,
      `Remove --image. To use another template, run: ${invocation} config set ${spec.name} providers.${old.provider}.template ID`,
    )
  const path = writtenPath(parseYaml(text)?.data, ['spec', 'providers', old.provider, 'image'])
  const note = `Every new VM of provider "${old.provider}" gets this image. Existing VMs keep their operating system.`
  return { text: setValueInBlocks(text, path, options.image), notes: [note] }
}

/**
 * Changes the settings that are valid only with the address of a machine, such as an address of ServiceLB. Any other
 * use, such as an NFS server, may mean the old machine itself.
 */
function followAddress(cluster: ParsedCluster, text: string, from: string, to: string): string {
  const pathsIn = (value: unknown, path: Path): readonly Path[] => {
    if (typeof value !== 'object' || value === null) return value === from ? [path] : []
    return Object.keys(value).flatMap((key) => {
      const part = Array.isArray(value) ? Number(key) : key
      return pathsIn(valueAt(value, part), [...path, part])
    })
  }
  const problems = (candidate: string): number => reparse(cluster, candidate).problems.length
  return pathsIn(parseYaml(text)?.data, []).reduce((current, path) => {
    if (problems(current) === 0) return current
    const edited = setValue(current, path, flowText(to))
    return problems(edited) < problems(current) ? edited : current
  }, text)
}

/** Two running VMs cannot share a device. */
function deviceNotes(old: Machine, name: string, successor: NewMachines): readonly string[] {
  if (old.kind !== 'vm' || successor.fields['node'] !== old.node) return []
  return (['passthrough', 'usb'] as const)
    .filter((setting) => (old[setting] ?? []).length > 0)
    .map(
      (setting) =>
        `${name} starts while ${old.name} runs, so ${old.node} needs a second device for each entry of \`${setting}\`. With only one, first remove it from ${old.name} in a separate pull request: docs/how-to/replace-a-machine.md`,
    )
}

/** Lists positions only, because a line of a manifest may hold a secret. */
function mentions({ name, address }: Machine, files: ReadonlyMap<string, string>): readonly string[] {
  const word = new RegExp(String.raw`(?<![\w.-])(?:${name}|${address.replaceAll('.', '\\.')})(?![\w-])`, 'i')
  const places = [...files].flatMap(([file, text]) =>
    text.split('\n').flatMap((line, index) => (word.test(line) ? `${file}:${index + 1}` : [])),
  )
  const more = places.length > MAX_LISTED_LINES ? [`and ${places.length - MAX_LISTED_LINES} more`] : []
  const listed = [...places.slice(0, MAX_LISTED_LINES), ...more].join(', ')
  return places.length === 0 ? [] : [`Check these lines, which still name ${name} or ${address}: ${listed}`]
}
