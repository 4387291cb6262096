import type { FileProblem } from '../../base/problem.ts'
import { providerOf } from '../../providers/index.ts'
import { type Check, problemAt } from '../../spec/draft.ts'
import { formatSubnet, parseAddress, rangeOf, within } from '../../base/ipv4.ts'
import type { Path } from '../../spec/source-text.ts'
import { API_PORT } from '../../model/steps/endpoint.ts'

/** Checks that `endpoint.managedBy` and its deprecated alias agree if both are set. */
export const endpointAlias: Check = (draft) => {
  const { managedBy, keptBy } = draft.document.spec.endpoint ?? {}
  if (managedBy === undefined || keptBy === undefined || managedBy === keptBy) return []
  return [
    problemAt(
      draft,
      ['spec', 'endpoint', 'keptBy'],
      [
        'spec.alias-conflict',
        `"keptBy" is a deprecated alias of "managedBy", but they differ: "${keptBy}" and "${managedBy}"`,
        'Remove `endpoint.keptBy`.',
      ],
      'key',
    ),
  ]
}

/** Checks the number of control planes and what serves the API endpoint. */
export const endpoint: Check = (draft) => {
  if (!draft.complete) return []
  const { machines, endpoint: resolved } = draft.spec
  const controlPlanes = machines.filter(({ role }) => role === 'control-plane')
  const first = controlPlanes[0]
  if (first === undefined)
    return [
      problemAt(
        draft,
        ['spec', 'machines'],
        [
          'spec.no-control-plane',
          'no machine has the role control-plane',
          'Set `role: control-plane` on one or three machines.',
        ],
        'key',
      ),
    ]
  const problems: FileProblem[] = []
  const at: Path = ['spec', 'endpoint']
  if (controlPlanes.length % 2 === 0)
    problems.push(
      problemAt(
        draft,
        [...draft.placeOf(controlPlanes.at(-1) ?? first), 'role'],
        [
          'spec.even-control-planes',
          `${controlPlanes.length} control planes tolerate no more failures than ${controlPlanes.length - 1}, and are more likely to lose quorum`,
          `Set \`role: control-plane\` on ${controlPlanes.length - 1} or ${controlPlanes.length + 1} machines.`,
        ],
      ),
    )
  if (controlPlanes.length > 7)
    problems.push(
      problemAt(
        draft,
        [...draft.placeOf(controlPlanes[7] ?? first), 'role'],
        [
          'spec.too-many-control-planes',
          `there are ${controlPlanes.length} control planes, but etcd should have at most 7 members`,
          'Use 3 or 5 control planes, and set `role: worker` on the others.',
        ],
      ),
    )
  const optional = controlPlanes.find((machine) => machine.optional)
  if (optional !== undefined)
    problems.push(
      problemAt(
        draft,
        [...draft.placeOf(optional), 'optional'],
        [
          'spec.optional-control-plane',
          `control plane "${optional.name}" is optional, but etcd needs it for quorum`,
          'Remove `optional`. Only workers can be optional.',
        ],
      ),
    )
  const written = draft.document.spec.endpoint
  const managerKey = written?.managedBy === undefined && written?.keptBy !== undefined ? 'keptBy' : 'managedBy'
  if (controlPlanes.length > 1 && resolved.keptBy === 'control-plane' && written !== undefined)
    problems.push(
      problemAt(
        draft,
        [...at, managerKey],
        [
          'spec.endpoint-kept-by-one',
          `"${managerKey}: control-plane" needs a single control plane, but there are ${controlPlanes.length}`,
          `Set \`endpoint.${managerKey}\` to \`kube-vip\`, or to \`external\` if you run your own load balancer.`,
        ],
      ),
    )
  // A host name is compared with the endpoint once it is resolved.
  const isAddress = parseAddress(resolved.host) !== undefined && first.hostName === undefined
  if (controlPlanes.length === 1 && resolved.keptBy === 'control-plane' && isAddress && resolved.host !== first.address)
    problems.push(
      problemAt(
        draft,
        [...at, 'address'],
        [
          'spec.endpoint-elsewhere',
          `the endpoint ${resolved.host} is not the address of the only control plane "${first.name}" (${first.address})`,
          `Set \`endpoint.address\` to ${first.address}, remove \`endpoint\`, or set \`endpoint.${managerKey}\` to \`kube-vip\` or \`external\`.`,
        ],
      ),
    )
  if (resolved.keptBy === 'kube-vip' && resolved.port !== API_PORT)
    problems.push(
      problemAt(
        draft,
        [...at, 'port'],
        [
          'spec.endpoint-port',
          `kube-vip cannot serve port ${resolved.port}: it only moves an address between control planes, which listen on ${API_PORT}`,
          `Remove \`endpoint.port\`, or set \`endpoint.${managerKey}: external\` and run a load balancer on port ${resolved.port}.`,
        ],
      ),
    )
  if (resolved.keptBy === 'kube-vip') {
    const number = parseAddress(resolved.host)
    if (number === undefined)
      problems.push(
        problemAt(
          draft,
          [...at, 'address'],
          [
            'spec.endpoint-not-an-address',
            `kube-vip needs an IP address, but the endpoint is the name "${resolved.host}"`,
            'Set `endpoint.address` to an IP address, and add the name to `endpoint.certSANs`.',
          ],
        ),
      )
    else {
      const lan = providerOf(first).spec.subnet(first)
      if (lan !== undefined && !within({ first: number, last: number }, rangeOf(lan)))
        problems.push(
          problemAt(
            draft,
            [...at, 'address'],
            [
              'spec.endpoint-outside-lan',
              `${resolved.host} is outside the control planes' network ${formatSubnet(lan)}, so it cannot be announced with ARP`,
              `Set \`endpoint.address\` to an unused address in ${formatSubnet(lan)}, outside the DHCP range.`,
            ],
          ),
        )
    }
  }
  return problems
}
