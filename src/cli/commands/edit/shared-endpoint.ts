// Moves the API endpoint in a cluster file from a control plane's own address to kube-vip.
import { parseAddress } from '../../../core/base/ipv4.ts'
import { Problem } from '../../../core/base/problem.ts'
import { isRecord, valueAt } from '../../../core/base/records.ts'
import { distributionOf } from '../../../core/distributions/index.ts'
import { writtenPath } from '../../../core/parser/edit/key-path.ts'
import { flowText, parseYaml, removeKey, setValue } from '../../../core/parser/edit/splice.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import type { BuiltSpec } from '../../../core/spec/cluster-spec.ts'
import type { Call } from '../../call.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import type { ParsedCluster } from '../../workspace/clusters.ts'
import type { Edit } from '../../workspace/edit-cluster.ts'
import { reparse } from './edit-machines.ts'
import type { MachineOptions, NewMachines } from './machine-fields.ts'

export const ENDPOINT_OPTION = [
  '--endpoint <address>',
  "Virtual address for the API, if it has to leave a control plane's own (default: the next unused one of the VMs' subnet)",
] as const

/**
 * Gives more control planes the endpoint that they need.
 * @param cluster - The spec before the edit, and the text after it.
 * @param added - Absent if the new machines are workers.
 */
export function endpointForMore(
  call: Call<MachineOptions>,
  cluster: ParsedCluster,
  added: NewMachines | undefined,
): Edit {
  const { text, spec } = cluster
  if (added === undefined || spec?.endpoint?.keptBy !== 'control-plane') return keepEndpoint(call, text)
  const { spec: after, problems } = reparse(cluster, text)
  const even = problems.find(({ code }) => code === 'spec.even-control-planes')
  const remedy =
    'Add two at once, with a name such as `cp-{2..3}`. To replace the only one, use `slipway node replace`.'
  if (even !== undefined && call.options.host === undefined)
    throw new Problem({ code: even.code, what: even.what, remedy, retry: 'never' })
  if (even !== undefined) return { text }
  if (after === undefined || call.options.endpoint !== undefined)
    return shareEndpoint(call, builtSpec(spec), text, added)
  // K3s nodes find the other servers by themselves, so the file is valid as it is.
  const command = endpointCommand(call, builtSpec(spec), added.spareAddress ?? 'ADDRESS')
  const note = `The API endpoint stays ${spec.endpoint.host}, so kubectl and the runner need that machine. To give the control planes a shared address, run: ${command}`
  return { text, notes: [note] }
}

/** For an edit that leaves the endpoint alone. @throws Problem `cli.option` */
export function keepEndpoint({ args, options, invocation }: Call<MachineOptions>, text: string): Edit {
  if (options.endpoint === undefined) return { text }
  throw invalidOption(
    '--endpoint is set, but this change does not move the API endpoint',
    `Remove --endpoint. To move the endpoint, run: ${invocation} config set ${args[0]} endpoint.address ${options.endpoint}`,
  )
}

/** @throws Problem `compat.k3s`, `cli.option` */
export function shareEndpoint(call: Call<MachineOptions>, spec: BuiltSpec, text: string, added: NewMachines): Edit {
  const { kubernetes, endpoint } = spec
  if ('datastore' in kubernetes && kubernetes.datastore === 'sqlite')
    throw new Problem({
      code: 'compat.k3s',
      what: `${spec.name} uses SQLite, so no second control plane can join it, not even to replace the first`,
      remedy: 'First convert it to etcd, or rebuild it: see "Leave SQLite" in docs/how-to/k3s.md.',
      retry: 'never',
    })
  const overlay = distributionOf(spec).spec.nodeOverlay(kubernetes)
  const reason = `the API endpoint ${endpoint.host} belongs to one control plane`
  if (overlay !== undefined)
    throw invalidOption(
      `${reason}, and kube-vip does not work in ${overlay.name}`,
      `Set up a load balancer for port 6443 of the control planes. Then run this first: ${endpointCommand(call, spec, 'ADDRESS')}`,
    )
  const address = call.options.endpoint ?? added.spareAddress
  if (address === undefined)
    throw invalidOption(
      `${reason}, and no unused address for kube-vip is known`,
      "Pass --endpoint with an unused address in the control planes' subnet, outside the DHCP range.",
    )
  const isName = parseAddress(endpoint.host) === undefined && endpoint.followsMachine === undefined
  const certSANs = [...new Set([...endpoint.certSANs, ...(isName ? [endpoint.host] : [])])]
  const fields = { address, managedBy: 'kube-vip', ...(isName && { certSANs }) }
  const data = parseYaml(text)?.data
  const path = (...field: string[]) => writtenPath(data, ['spec', 'endpoint', ...field])
  return {
    text: isRecord(valueAt(data, ...path()))
      ? Object.entries(fields).reduce(
          (edited, [field, value]) => removeKey(setValue(edited, path(field), flowText(value)), path('keptBy')),
          text,
        )
      : setValue(text, path(), flowText(fields)),
    notes: [
      `The API endpoint moves from ${endpoint.host} to ${address}, a virtual address that kube-vip serves. Keep it out of your DHCP range${call.options.endpoint === undefined ? ', or choose another with --endpoint' : ''}. After the run, fetch your kubeconfig again.`,
      ...(isName
        ? [`${endpoint.host} stays in the API server's certificate. Point it to ${address} after the run.`]
        : []),
    ],
  }
}

function endpointCommand({ invocation }: Call<MachineOptions>, spec: BuiltSpec, address: string): string {
  const hasArp = distributionOf(spec).spec.nodeOverlay(spec.kubernetes) === undefined
  const value = hasArp ? `address: ${address}, managedBy: kube-vip` : 'address: LOAD_BALANCER, managedBy: external'
  return `${invocation} config set ${spec.name} endpoint '{ ${value} }'`
}
