import type { Role } from '../spec/cluster-spec.ts'
import { inventoryProblem, isVault, readAnsibleYaml, type Variables } from './ansible-yaml.ts'
import { type Inventory, type InventorySource, readInventory } from './inventory.ts'
import { variableFilesOf } from './variable-files.ts'

/** The files of an inventory directory, by path relative to it. */
export interface InventoryFiles {
  /** In the order in which they are merged. */
  readonly inventories: readonly InventorySource[]
  /** Everything under `group_vars/` and `host_vars/`. */
  readonly variables: ReadonlyMap<string, string>
  /** About inventory files that were left out. */
  readonly notes?: readonly string[]
}

export interface InventoryNode {
  readonly name: string
  readonly role: Role
  /** The host's variables after Ansible's precedence rules. */
  readonly variables: ReadonlyMap<string, unknown>
}

export interface InventoryNodes {
  readonly nodes: readonly InventoryNode[]
  /** The files that set each variable, including those of hosts and groups without a node. */
  readonly sources: ReadonlyMap<string, readonly string[]>
  readonly notes: readonly string[]
}

/**
 * Kubespray's groups with their members: the former names, and the group that its playbooks build. It adds the hosts
 * with `group_by`, so the precedence of the groups does not change.
 */
const IMPLIED_MEMBERS = {
  kube_control_plane: ['kube-master', 'kube_master'],
  kube_node: ['kube-node'],
  k8s_cluster: ['kube_control_plane', 'kube_node'],
}

/** Finds the Kubernetes nodes of an inventory and resolves their variables. */
export function readNodes(files: InventoryFiles): InventoryNodes {
  const inventory = readInventory(files.inventories)
  for (const [group, others] of Object.entries(IMPLIED_MEMBERS))
    for (const host of others.flatMap((name) => inventory.members(name))) inventory.group(group).hosts.add(host)
  // Every node is in a group, even if the file first lists it outside of one.
  inventory.group('ungrouped').hosts.clear()
  const controlPlanes = inventory.members('kube_control_plane')
  if (controlPlanes.length === 0)
    throw inventoryProblem(
      inventory.file,
      'the group kube_control_plane has no hosts',
      'Add the hosts of the cluster to the inventory.',
    )
  const names = [...new Set([...controlPlanes, ...inventory.members('kube_node')])]

  const paths = [...files.variables.keys()].sort()
  const bases = [
    ...[...inventory.groups.keys()].map((name) => `group_vars/${name}`),
    ...[...inventory.hosts.keys()].map((name) => `host_vars/${name}`),
  ]
  const used = new Set(bases.flatMap((base) => variableFilesOf(base, paths)))
  const encrypted = [...used].filter((path) => isVault(files.variables.get(path) ?? ''))
  const parsed = new Map(
    paths
      .filter((path) => used.has(path) && !encrypted.includes(path))
      .map((path) => [path, readAnsibleYaml(files.variables.get(path) ?? '', path)] as const),
  )
  const filesOf = (base: string): readonly Variables[] =>
    variableFilesOf(base, paths).map((path) => parsed.get(path) ?? {})
  const groups = inventory.groupsByPrecedence().map((name) => ({
    members: new Set(inventory.members(name)),
    inline: inventory.group(name).variables,
    files: filesOf(`group_vars/${name}`),
  }))
  const nodes = names.map((name): InventoryNode => {
    const own = groups.filter(({ members }) => members.has(name))
    const layers = [
      ...own.map(({ inline }) => inline),
      ...own.flatMap((group) => group.files),
      inventory.hosts.get(name) ?? {},
      ...filesOf(`host_vars/${name}`),
    ]
    const role = controlPlanes.includes(name) ? 'control-plane' : 'worker'
    return { name, role, variables: new Map(layers.flatMap((layer) => Object.entries(layer))) }
  })

  const sources = new Map([...inventory.sources].map(([name, inline]) => [name, [...inline]]))
  for (const [path, variables] of parsed)
    for (const name of Object.keys(variables)) sources.set(name, [...(sources.get(name) ?? []), path])
  const unused = paths.filter((path) => !used.has(path) && /\.(?:ya?ml|json)$/.test(path))
  const notes = [
    ...(files.notes ?? []),
    ...encrypted.map((path) => `${path} is encrypted with Ansible Vault and was not read`),
    ...(unused.length === 0 ? [] : [`Ansible reads these files for no group or host: ${unused.join(', ')}`]),
    ...topologyNotes(inventory, controlPlanes, names),
  ]
  return { nodes, sources, notes }
}

function topologyNotes(
  inventory: Inventory,
  controlPlanes: readonly string[],
  nodes: readonly string[],
): readonly string[] {
  const others = inventory.members('all').filter((name) => !nodes.includes(name))
  const schedulable = inventory.members('kube_node').filter((name) => controlPlanes.includes(name))
  const hasOwnEtcd = inventory.members('etcd').some((name) => !controlPlanes.includes(name))
  return [
    ...(others.length === 0 ? [] : [`These hosts are not Kubernetes nodes and were left out: ${others.join(', ')}`]),
    ...(hasOwnEtcd ? ['Slipway runs etcd on the control planes, not on the hosts of the group etcd'] : []),
    ...(schedulable.length > 0 && nodes.length > controlPlanes.length
      ? [
          `Control planes are tainted in a cluster with workers, so these need \`schedulable: true\` to run ordinary pods: ${schedulable.join(', ')}`,
        ]
      : []),
  ]
}
