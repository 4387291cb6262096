import { matchesGlob } from 'node:path'
import { distributionOf } from '../../../core/distributions/index.ts'
import type { CommandSpec } from '../../command.ts'
import { table } from '../../output/table.ts'
import { clustersIn, openWorkspace, type ParsedCluster, readClusters } from '../../workspace/clusters.ts'
import { type TailnetMachine, tailnetMachines } from '../../workspace/tailnet.ts'

interface DiscoverOptions {
  readonly online?: true
  readonly unassigned?: true
  readonly os?: string
  readonly tag?: string
}

export const discover: CommandSpec<DiscoverOptions> = {
  arguments: '[pattern]',
  argumentText: 'Only machines whose name matches this glob, such as `gpu-*`',
  options: [
    ['--online', 'Only machines that are online'],
    ['--unassigned', 'Only machines that are not in any cluster of this repository'],
    ['--os <name>', 'Only machines with this operating system, such as `linux`'],
    ['--tag <tag>', 'Only machines with this Tailscale tag'],
  ],
  details:
    'Reads `tailscale status` on this machine and scans no network. A machine belongs to a cluster if a cluster file names its tailnet address or DNS name. In a cluster that runs over the tailnet, a machine with a LAN address is matched by its name.',
  output:
    '{ machines: { name: string, dnsName: string, address?: string, os: string, online: boolean, tags: string[], member?: { cluster: string, machine: string, role: string } }[] }',
  exits: { 0: 'success, even if no machine matches', 1: 'error' },
  async run({ args: [pattern = '*'], options, globals, terminal, invocation, print, printError, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const clusters = (await clustersIn(workspace)).length === 0 ? [] : await readClusters(workspace, [])
    for (const { file, spec } of clusters)
      if (spec === undefined) printError(`! ${file} is not valid, so its machines are shown without a cluster.\n`)
    const tag = options.tag?.replace(/^(?!tag:)/, 'tag:')
    const machines = withMembers(await tailnetMachines(terminal.environment), clusters)
      .filter(({ name }) => matchesGlob(name.toLowerCase(), pattern.toLowerCase()))
      .filter(({ online, member }) => (online || !options.online) && (member === undefined || !options.unassigned))
      .filter(({ os }) => options.os === undefined || os.toLowerCase() === options.os.toLowerCase())
      .filter(({ tags }) => tag === undefined || tags.includes(tag))
    json({ machines })
    if (machines.length === 0) {
      print('No machine matches.\n')
      return 0
    }
    const rows = machines.map(({ name, address = '', os, online, tags, member }) => [
      name,
      address,
      os,
      online ? 'online' : 'offline',
      member === undefined ? '' : `${member.cluster} (${member.role})`,
      tags.join(', '),
    ])
    print(table([['name', 'address', 'OS', 'state', 'cluster', 'tags'], ...rows]))
    print(`\nTo add one: ${invocation} node add CLUSTER NAME --host USER@ADDRESS\n`)
    return 0
  },
}

interface Member {
  readonly cluster: string
  readonly machine: string
  readonly role: string
}

function withMembers(
  listed: readonly TailnetMachine[],
  clusters: readonly ParsedCluster[],
): readonly (TailnetMachine & { readonly member: Member | undefined })[] {
  const declared = clusters.flatMap(({ cluster, spec }) => {
    if (spec?.kubernetes === undefined) return []
    const overTailnet = distributionOf(spec).usesNodeVpn(spec.kubernetes)
    return spec.machines.map(({ name, role, address }) => ({
      member: { cluster, machine: name, role },
      device: listed.find((one) => [one.address, one.dnsName, one.name].includes(address)),
      overTailnet,
    }))
  })
  // The spec has only the LAN address of a machine that the runner logged in. Tailscale names it after its hostname.
  const loggedIn = declared.filter(({ device, overTailnet }) => overTailnet && device === undefined)
  return listed.map((one) => {
    const namesakes = loggedIn.filter(({ member }) => member.machine === one.name)
    const match = declared.find(({ device }) => device === one) ?? (namesakes.length === 1 ? namesakes[0] : undefined)
    return { ...one, member: match?.member }
  })
}
