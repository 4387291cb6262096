// The fields that identify a new machine, for `node add` and `node replace`.
import { nthAddress } from '../../../core/spec/expansion.ts'
import type { Call } from '../../call.ts'
import { freeAddressNear, highestLike } from '../../init/free-ranges.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import { nextVm, type VmRequest } from '../../init/next-vm.ts'
import { resolvePath } from '../../resolve-path.ts'
import { readClusters, type Workspace } from '../../workspace/clusters.ts'
import type { EditOptions } from '../../workspace/edit-cluster.ts'
import { knownHostKey } from '../../workspace/known-host-key.ts'
import { findRunnerConfig } from '../../workspace/runner-file.ts'
import { resolveSshLogin } from '../../workspace/ssh-config.ts'

export type MachineOptions = EditOptions &
  Readonly<Partial<Record<'host' | 'hostKey' | 'id' | 'address' | 'node' | 'endpoint', string>>>

export const MACHINE_OPTIONS = [
  ['--host-key <key>', "The host's SSH public key (default: from your known_hosts)"],
  ['--id <id>', 'VM id (default: the next one that neither the repository nor Proxmox uses)'],
  ['--address <address>', 'VM address, with or without its prefix length (default: the next unused one)'],
] as const

type Entry = Readonly<Record<string, unknown>>

export interface NewMachines {
  readonly fields: Entry
  /** Another unused address of their subnet. The spec does not give the subnet of an existing host. */
  readonly spareAddress?: string | undefined
}

export function hostFields(
  { options, globals, terminal, printError }: Call<MachineOptions>,
  target: string,
): NewMachines {
  const vmOption = (['id', 'address', 'node', 'cores', 'memory', 'disk'] as const).find((name) => name in options)
  if (vmOption !== undefined)
    throw invalidOption(`--${vmOption} is for a VM, but --host adds an existing host`, `Remove --${vmOption}.`)
  const [, user, host = target, port] = /^(?:([^@]+)@)?([^:]+)(?::(\d+))?$/.exec(target) ?? []
  const file =
    globals.knownHosts === undefined
      ? undefined
      : resolvePath(globals.knownHosts, terminal.cwd, terminal.environment['HOME'])
  const login = resolveSshLogin({ host, user, port: port === undefined ? undefined : Number(port) })
  if (login.note !== undefined) printError(`! ${login.note}\n`)
  const fields = {
    host: login.address,
    user: login.user,
    port: port === undefined && login.port === 22 ? undefined : login.port,
    hostKey: options.hostKey ?? knownHostKey(login, file),
  }
  return { fields }
}

export async function vmFields(
  { options, globals, terminal, printError }: Call<MachineOptions>,
  workspace: Workspace,
  request: Omit<VmRequest, 'all' | 'config'>,
): Promise<NewMachines> {
  const { spec, like, count } = request
  const all = (await readClusters(workspace, [])).flatMap((one) => one.spec ?? [])
  const isLive = (options.facts ?? 'live') === 'live'
  const config = isLive ? await findRunnerConfig(workspace.copy.root, globals, terminal) : undefined
  const next = await nextVm({ ...request, all, config })
  for (const note of next.notes) printError(`! ${note}\n`)
  const address =
    options.address?.replace(/^[\d.]+$/, `$&/${like.prefixLength}`) ??
    (count === 1 ? next.address : next.address?.replace('/', '../'))
  if (address === undefined)
    throw invalidOption(`the subnet has no unused address after ${like.address}`, 'Pass --address.')
  const own = Array.from({ length: count }, (_, index) => nthAddress(address, index)?.split('/', 1) ?? []).flat()
  return {
    fields: {
      node: options.node ?? (new Set(next.nodes).size === 1 ? next.nodes[0] : next.nodes),
      id: numeric(options.id) ?? (count === 1 ? next.id : `${next.id}..`),
      address,
    },
    spareAddress: freeAddressNear(highestLike(like, spec), all, [...next.nodeAddresses, ...own])?.split('/')[0],
  }
}

export function numeric(text: string | undefined): number | string | undefined {
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : text
}

export function defined(entry: Entry): Entry {
  return Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== undefined))
}
