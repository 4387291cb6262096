import { getOwn } from '../base/records.ts'
import { diskMounts } from '../settings/extra-disk.ts'
import type { PlanDraft } from '../planning/draft.ts'
import { isUnobservedMember } from './host.ts'
import { planAwaitHost } from '../planning/await-host.ts'
import { isMember, type MachineView, type PlanContext } from '../planning/context.ts'
import { ifPresent } from '../base/observed.ts'

/** Mounts the additional disks that hold components' volumes, before any pod is scheduled. */
export function planMounts(context: PlanContext, draft: PlanDraft): void {
  for (const view of context.machines) {
    if (view.skipped || isUnobservedMember(context, view)) continue
    const { machine, target, mark, host } = view
    const mounted = ifPresent(host)?.disks ?? {}
    const disks = diskMounts(context.spec, machine).filter(
      ({ purpose, sizeGiB }) => (getOwn(mounted, purpose)?.sizeGiB ?? 0) < sizeGiB,
    )
    if (disks.length === 0) continue
    if (host.state !== 'present') planAwaitHost(draft, view)
    draft.add({
      id: `mount-disks/${machine.name}`,
      step: { kind: 'mount-disks', target, mark, disks },
      machine: machine.name,
      impact: isMember(view) ? 'live' : 'nothing',
      summary: disks.map((disk) => describeMount(view, disk)).join(', '),
    })
  }
}

function describeMount(
  { host }: MachineView,
  { purpose, path }: { readonly purpose: string; readonly path: string },
): string {
  return getOwn(ifPresent(host)?.disks ?? {}, purpose) === undefined
    ? `disk ${purpose} mounted at ${path}, formatted if it is empty`
    : `file system of ${purpose} grows`
}
