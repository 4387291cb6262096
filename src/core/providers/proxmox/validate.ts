import type { FileProblem } from '../../base/problem.ts'
import { valueAt } from '../../base/records.ts'
import { duplicates } from '../../spec/duplicates.ts'
import { type Check, type Draft, problemAt } from '../../spec/draft.ts'
import { didYouMean } from '../../base/edit-distance.ts'
import { formatAddress, formatSubnet, parseAddress, rangeOf, subnetOf, within } from '../../base/ipv4.ts'
import { EVICTION_MIB, memoryMebibytes, milliCpu } from '../../base/quantity.ts'
import type { VirtualMachine } from '../../spec/providers/proxmox.ts'
import { SUPPORTED_SYSTEMS, unsupportedFamily } from '../../spec/unsupported-os.ts'
import { MIN_CONTROL_PLANE, MIN_DISK_GIB, MIN_WORKER } from '../../catalog/machine-sizes.ts'

/** Checks the VMs and the Proxmox entries of `spec.providers`. */
export const validate: Check = (draft) => [
  ...checkIds(draft),
  ...checkMacs(draft),
  ...draft.spec.machines.flatMap((machine) =>
    machine.kind === 'vm'
      ? [...checkVm(draft, machine), ...checkSubnet(draft, machine), ...checkReservation(draft, machine)]
      : [],
  ),
  ...checkImageSource(draft),
]

/** A VM ID must be unique within a connection, which several providers can share. */
function checkIds(draft: Draft): readonly FileProblem[] {
  const { machines, providers } = draft.spec
  const usedIds = new Set(machines.map((machine) => (machine.kind === 'vm' ? machine.vmid : 0)))
  return duplicates(draft, (machine) =>
    machine.kind === 'vm'
      ? `${providers[machine.provider]?.connection ?? machine.provider}/${machine.vmid}`
      : undefined,
  ).flatMap(({ machine, first }) => {
    if (machine.kind !== 'vm') return []
    let free = machine.vmid
    while (usedIds.has(free)) free += 1
    return problemAt(
      draft,
      [...draft.placeOf(machine), 'id'],
      [
        'spec.id-taken',
        `${machine.role} "${machine.name}" has the same VM ID as "${first.name}" (${machine.vmid})`,
        `Give each VM its own \`id\`. ${free} is free in this file.`,
      ],
    )
  })
}

function checkMacs(draft: Draft): readonly FileProblem[] {
  return duplicates(draft, (machine) => (machine.kind === 'vm' ? machine.mac : undefined)).map(({ machine, first }) =>
    problemAt(
      draft,
      [...draft.placeOf(machine), 'mac'],
      [
        'spec.mac-taken',
        `"${machine.name}" has the same MAC address as "${first.name}"`,
        'Give each VM its own `mac`. For a range, list one per machine.',
      ],
    ),
  )
}

function checkVm(draft: Draft, machine: VirtualMachine): readonly FileProblem[] {
  const path = draft.placeOf(machine)
  const problems: FileProblem[] = []
  // Read the source, because an invalid provider is removed from the spec.
  const known = Object.keys(valueAt(draft.source.value, 'spec', 'providers') ?? {})
  if (!known.includes(machine.provider)) {
    const meant = didYouMean(machine.provider, known)
    problems.push(
      problemAt(
        draft,
        [...path, 'provider'],
        [
          'spec.unknown-provider',
          `machine "${machine.name}" uses the undefined provider "${machine.provider}"${meant === undefined ? '' : `; did you mean "${meant}"?`}`,
          known.length === 0 ? 'Define it under `providers`.' : `Set \`provider\` to one of: ${known.join(', ')}.`,
        ],
      ),
    )
  }
  const least = machine.role === 'control-plane' ? MIN_CONTROL_PLANE : MIN_WORKER
  const small = (field: string, what: string, remedy: string) =>
    problems.push(problemAt(draft, [...path, field], ['spec.too-small', what, remedy]))
  if (machine.cores < least.cores)
    small(
      'cores',
      `${machine.role} "${machine.name}" has ${machine.cores} core, but needs ${least.cores}`,
      `Set \`cores\` to at least ${least.cores}.`,
    )
  if (machine.memoryMiB < least.memoryMiB)
    small(
      'memory',
      `${machine.role} "${machine.name}" has ${machine.memoryMiB} MiB of memory, but needs ${least.memoryMiB}`,
      `Set \`memory\` to at least ${least.memoryMiB / 1024}GiB. 4GiB is recommended for a control plane.`,
    )
  if (machine.diskGiB < MIN_DISK_GIB)
    small(
      'disk',
      `"${machine.name}" has a disk of ${machine.diskGiB} GiB, but needs ${MIN_DISK_GIB}`,
      `Set \`disk\` to at least ${MIN_DISK_GIB}GiB. 40GiB leaves room for images and logs.`,
    )
  machine.passthrough.forEach((mapping, i) => {
    if (/^(?:[0-9a-f]{4}:)?[0-9a-f]{2}:[0-9a-f]{2}(?:\.[0-7])?$/i.test(mapping))
      problems.push(
        problemAt(
          draft,
          [...path, 'passthrough', i],
          [
            'spec.raw-pci-address',
            `"${mapping}" is a raw PCI address, which Proxmox allows only for root@pam and not for API tokens`,
            'Create a resource mapping (Datacenter → Resource Mappings) and put its name in `passthrough`.',
          ],
        ),
      )
    else if (!/^[A-Za-z][A-Za-z0-9_-]{1,127}$/.test(mapping))
      problems.push(
        problemAt(
          draft,
          [...path, 'passthrough', i],
          [
            'spec.invalid-value',
            `"${mapping}" is not the name of a Proxmox resource mapping`,
            'Set `passthrough` to names listed under Datacenter → Resource Mappings.',
          ],
        ),
      )
  })
  if (machine.gpus !== undefined && machine.passthrough.length === 0)
    problems.push(
      problemAt(
        draft,
        [...path, 'gpus'],
        [
          'spec.gpu-not-passed-through',
          `VM "${machine.name}" declares GPUs, but has no passthrough devices`,
          'Add `passthrough` with the name of a Proxmox resource mapping.',
        ],
      ),
    )
  if (
    machine.gpus !== undefined &&
    machine.gpus.count !== 'all' &&
    machine.gpus.count > machine.passthrough.length &&
    machine.passthrough.length > 0
  )
    problems.push(
      problemAt(
        draft,
        [...path, 'gpus', 'nvidia'],
        [
          'spec.gpu-count',
          `VM "${machine.name}" declares ${machine.gpus.count} GPUs, but \`passthrough\` lists ${machine.passthrough.length}`,
          'List one mapping per GPU in `passthrough` (a mapping with several devices can be repeated), or set `nvidia: all`.',
        ],
      ),
    )
  return problems
}

function checkSubnet(draft: Draft, machine: VirtualMachine): readonly FileProblem[] {
  const gateway = parseAddress(machine.gateway ?? draft.spec.providers[machine.provider]?.gateway ?? '')
  const own = parseAddress(machine.address)
  if (gateway === undefined || own === undefined) return []
  const lan = subnetOf(own, machine.prefixLength)
  if (!within({ first: gateway, last: gateway }, rangeOf(lan)))
    return [
      problemAt(draft, draft.addressPath(machine), [
        'spec.gateway-outside',
        `"${machine.name}" is in ${formatSubnet(lan)}, which does not contain the gateway ${formatAddress(gateway)}${machine.gateway === undefined ? ` of provider "${machine.provider}"` : ''}`,
        `Set \`address\` to one in ${formatSubnet(subnetOf(gateway, machine.prefixLength))}, or fix its prefix length or the \`gateway\` of the machine or its provider.`,
      ]),
    ]
  if (draft.spec.machines.some((other) => other.kind === 'vm' && other.gateway === machine.address))
    return [
      problemAt(draft, draft.addressPath(machine), [
        'spec.address-taken',
        `"${machine.name}" uses ${machine.address}, which is a gateway`,
        'Give the machine its own `address`.',
      ]),
    ]
  if (machine.prefixLength >= 31) return []
  const { first, last } = rangeOf(lan)
  if (own !== first && own !== last) return []
  return [
    problemAt(draft, draft.addressPath(machine), [
      'spec.address-reserved',
      `${machine.address} is the ${own === first ? 'network' : 'broadcast'} address of ${formatSubnet(lan)}`,
      `Set \`address\` to one from ${formatAddress(first + 1)} to ${formatAddress(last - 1)}.`,
    ]),
  ]
}

/** The kubelet does not start if its reservations leave nothing for pods. */
function checkReservation(draft: Draft, machine: VirtualMachine): readonly FileProblem[] {
  const clusterWide = draft.spec.kubernetes.kubelet.systemReserved
  const own = machine.reserved
  const { cpu, memory } = { ...clusterWide, ...own }
  const place = (field: 'cpu' | 'memory') =>
    own?.[field] === undefined
      ? ['spec', 'kubernetes', 'kubelet', 'systemReserved', field]
      : [...draft.placeOf(machine), 'reserved', field]
  const problem = (field: 'cpu' | 'memory', what: string): FileProblem =>
    problemAt(draft, place(field), [
      'spec.reserved-too-much',
      `${what}, so nothing is left for pods`,
      `Reduce \`${place(field).slice(-2).join('.')}\`, or increase the machine's \`${field === 'cpu' ? 'cores' : 'memory'}\`.`,
    ])
  return [
    ...(cpu !== undefined && (milliCpu(cpu) ?? 0) >= machine.cores * 1_000
      ? [problem('cpu', `"${machine.name}" has ${machine.cores} cores and reserves ${cpu}`)]
      : []),
    ...(memory !== undefined && (memoryMebibytes(memory) ?? 0) + EVICTION_MIB >= machine.memoryMiB
      ? [problem('memory', `"${machine.name}" has ${machine.memoryMiB} MiB of memory and reserves ${memory}`)]
      : []),
  ]
}

function checkImageSource(draft: Draft): readonly FileProblem[] {
  return Object.entries(draft.document.spec.providers).flatMap(([name, provider]): readonly FileProblem[] => {
    const custom = typeof provider.image === 'object' ? provider.image : undefined
    const family = custom && unsupportedFamily(`${custom.file} ${custom.url.split('/').at(-1) ?? ''}`)
    if (family !== undefined)
      return [
        problemAt(
          draft,
          ['spec', 'providers', name, 'image'],
          [
            'spec.invalid-value',
            `the image of provider "${name}" names ${family}, which is not supported`,
            `Use an image of ${SUPPORTED_SYSTEMS}. If it is one, put "debian" or "ubuntu" in \`file\`.`,
          ],
        ),
      ]
    if ((provider.image === undefined) !== (provider.template === undefined)) return []
    const both = provider.image !== undefined
    return [
      problemAt(
        draft,
        ['spec', 'providers', name, ...(both ? ['template'] : [])],
        [
          'spec.image-or-template',
          `provider "${name}" has ${both ? 'both an image and a template' : 'neither an image nor a template'}`,
          both
            ? 'Remove either `image` or `template`.'
            : 'Add `image: debian-13`, or `template` with the ID of a VM template.',
        ],
        both ? 'value' : 'key',
      ),
    ]
  })
}
