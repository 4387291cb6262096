import { diskMounts, extraDisks } from '../../extra-disk.ts'
import type { DiskFacts } from '../../model/facts.ts'
import type { ProblemFields } from '../../model/problem.ts'
import type { ExtraDisk, ProxmoxProvider, VirtualMachine } from '../../spec/cluster-spec.ts'
import type { PlanDraft } from '../../planner/draft.ts'
import { isInPlace, isMember, getOwn, type MachineView, type PlanContext } from '../../planner/context.ts'

/** @param isNew - Its VM is made by the same plan, and has none of its disks. */
export function attachDisks(
  draft: PlanDraft,
  view: MachineView & { readonly machine: VirtualMachine; readonly provider: ProxmoxProvider },
  isNew: boolean,
): void {
  const { machine, provider, mark, vmFacts } = view
  const present = isNew ? [] : vmFacts?.disks
  if (present === undefined) return
  const disks = machine.extraDisks.filter(({ purpose, sizeGiB }) => (sizeOf(present, purpose) ?? 0) < sizeGiB)
  if (disks.length === 0) return
  const node = vmFacts?.node ?? machine.node
  draft.add({
    id: `attach-disks/${machine.name}`,
    step: {
      kind: 'attach-disks',
      connection: provider.connection,
      machine: machine.name,
      vmid: machine.vmid,
      mark,
      disks,
    },
    machine: machine.name,
    impact: isNew ? 'nothing' : 'live',
    summary: disks.map((disk) => change(disk, sizeOf(present, disk.purpose))).join(', '),
    uses: [...new Set(disks.map(({ storage }) => `storage:${provider.connection}/${node}/${storage}`))],
  })
}

function sizeOf(disks: readonly DiskFacts[], wanted: string): number | undefined {
  return disks.find(({ purpose }) => purpose === wanted)?.sizeGiB
}

function change({ purpose, storage, sizeGiB }: ExtraDisk, before: number | undefined): string {
  return before === undefined
    ? `new disk ${purpose}: ${sizeGiB} GiB on ${storage}`
    : `disk ${purpose} ${before} → ${sizeGiB} GiB`
}

/** `, 1024 GiB for scratch` */
export function extraSizes({ extraDisks: disks }: VirtualMachine): string {
  return disks.map(({ purpose, sizeGiB }) => `, ${sizeGiB} GiB for ${purpose}`).join('')
}

/** Volumes are found by their path: a disk stays where it is mounted, and so does what is mounted there. */
export function checkDisks({ spec, machines }: PlanContext): readonly ProblemFields[] {
  return machines.flatMap(({ machine, host }): readonly ProblemFields[] =>
    diskMounts(spec, machine).flatMap(({ purpose, path }): readonly ProblemFields[] => {
      const mounted = host?.disks ?? {}
      const at = getOwn(mounted, purpose)?.path
      const other = Object.keys(mounted).find((name) => name !== purpose && getOwn(mounted, name)?.path === path)
      if ((at === undefined || at === path) && other === undefined) return []
      const [disk, where] = other === undefined ? [purpose, at] : [other, path]
      return [
        {
          code: 'plan.disk-mounted',
          what: `the disk "${disk}" of "${machine.name}" is mounted at ${where}, and the spec wants "${purpose}" at ${path}`,
          where: machine.name,
          remedy: `Volumes are found by their path. Keep \`purpose: ${disk}\` with \`path: ${where}\`, and add another component for another disk.`,
          retry: 'never',
        },
      ]
    }),
  )
}

/** Further disks that are not as the file says, and stay so: nothing is ever taken from a disk. */
export function extraDiskNotes({ spec, machines }: PlanContext): readonly string[] {
  return machines.filter(isInPlace).flatMap((view) => {
    const { machine, vmFacts } = view
    const present = (vmFacts?.disks ?? []).flatMap(({ purpose, ...disk }) =>
      purpose === undefined ? [] : [{ purpose, ...disk }],
    )
    return [
      ...present.flatMap((disk) => staysNotes(view, disk)),
      ...(isMember(view) &&
      diskMounts(spec, machine).some(({ purpose }) => getOwn(view.host?.disks ?? {}, purpose) === undefined)
        ? [
            `A disk that ${machine.name} is to mount hides no files: where there are some at its path already, the run stops and changes nothing there`,
          ]
        : []),
    ]
  })
}

function staysNotes(
  { machine }: MachineView,
  { purpose, volume, sizeGiB }: DiskFacts & { readonly purpose: string },
): readonly string[] {
  const wanted = extraDisks(machine).find((disk) => disk.purpose === purpose)
  if (wanted === undefined)
    return [
      `${machine.name} keeps its disk ${purpose} (${volume}, ${sizeGiB} GiB), which the file does not name; if nobody needs what is on it, unmount it there and remove it in Proxmox VE`,
    ]
  const storage = volume.split(':')[0]
  return [
    ...(sizeGiB > wanted.sizeGiB
      ? [
          `The disk ${purpose} of ${machine.name} has ${sizeGiB} GiB and stays so, although the file says ${wanted.sizeGiB} GiB; disks only grow`,
        ]
      : []),
    ...(storage === wanted.storage
      ? []
      : [
          `The disk ${purpose} of ${machine.name} lies on ${storage} and stays there, although the file says ${wanted.storage}; move it in Proxmox VE, or correct the file`,
        ]),
  ]
}
