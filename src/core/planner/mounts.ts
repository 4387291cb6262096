import { diskMounts } from '../extra-disk.ts'
import type { PlanDraft } from './draft.ts'
import { isUnobservedMember } from './host.ts'
import { awaitHost } from '../providers/proxmox/plan.ts'
import { isMember, getOwn, type MachineView, type PlanContext } from './context.ts'

/** Further disks that components keep their volumes on, mounted before pods come. */
export function planMounts(situation: PlanContext, draft: PlanDraft): void {
  for (const view of situation.machines) {
    if (view.skipped || isUnobservedMember(situation, view)) continue
    const { machine, target, mark, host } = view
    const mounted = host?.disks ?? {}
    const disks = diskMounts(situation.spec, machine).filter(
      ({ purpose, sizeGiB }) => (getOwn(mounted, purpose)?.sizeGiB ?? 0) < sizeGiB,
    )
    if (disks.length === 0) continue
    if (host?.reachable !== true) awaitHost(draft, view, 'answers SSH')
    draft.add({
      id: `mount-disks/${machine.name}`,
      step: { kind: 'mount-disks', target, mark, disks },
      machine: machine.name,
      impact: isMember(view) ? 'live' : 'nothing',
      summary: disks.map((disk) => summary(view, disk)).join(', '),
    })
  }
}

function summary(
  { host }: MachineView,
  { purpose, path }: { readonly purpose: string; readonly path: string },
): string {
  return getOwn(host?.disks ?? {}, purpose) === undefined
    ? `disk ${purpose} mounted at ${path}, formatted if it is empty`
    : `file system of ${purpose} grows`
}
