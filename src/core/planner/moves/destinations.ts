// The nodes that volumes can move to, as they will be after the plan's joins, labels and disk changes.
import { ifPresent } from '../../base/observed.ts'
import { getOwn } from '../../base/records.ts'
import { taintsOf } from '../../derived/scheduling.ts'
import { type LocalPathFacts, type MovableVolume, parentDirectory } from '../../model/facts/local-path.ts'
import { observeHost } from '../../model/facts/observations.ts'
import type { Step } from '../../model/step.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { PlanDraft } from '../../planning/draft.ts'
import { diskMounts } from '../../settings/extra-disk.ts'
import { HOST_NAME_LABEL } from '../../volumes/objects.ts'
import type { Destination } from '../../volumes/placement/place.ts'
import { planLabels } from '../labels.ts'

const GIB = 2 ** 30
/** What the operating system, Kubernetes and the images of a few apps take on a new VM's disk. */
const SYSTEM_GIB = 5

/**
 * Every machine of the spec but `from`, the most preferred first. A successor comes first: a machine that joins, or
 * else the one that joined last, so that a plan which is made again after the join chooses the same.
 */
export function destinationsFor(context: PlanContext, { newestNodes }: LocalPathFacts, from: string): Destination[] {
  const labelling = new PlanDraft()
  planLabels(context, labelling)
  const others = context.machines.filter(({ machine }) => machine.name !== from)
  const role = context.leaving.find(({ name }) => name === from)?.node?.role
  const joining = others.filter((view) => !isMember(view) && view.machine.role === role)
  // Machines that are replaced together get one successor each.
  const turn = context.leaving.filter(({ node }) => node?.role === role).findIndex(({ name }) => name === from)
  const successor = joining[turn % joining.length]
  const age = (view: MachineView): number =>
    view === successor ? -2 : isMember(view) ? newestNodes.indexOf(view.machine.name) : -1
  const isUnsteady = (view: MachineView): number =>
    Number(view.machine.optional || (isMember(view) && view.node?.ready !== true))
  return others
    .toSorted((a, b) => isUnsteady(a) - isUnsteady(b) || age(a) - age(b))
    .map((view) => {
      const { name } = view.machine
      const step = labelling.steps.find(({ machine }) => machine === name)?.step
      return {
        name,
        ...scheduling(context, view, from, step?.kind === 'label-node' ? step : undefined),
        unavailable: whyUnavailable(view),
        diskFor: (volume) => diskFor(context, view, volume),
      }
    })
}

function scheduling(
  { spec, facts }: PlanContext,
  view: MachineView,
  from: string,
  step: Step<'label-node'> | undefined,
): Pick<Destination, 'labels' | 'taints'> {
  const { machine } = view
  const arch = (ifPresent(view.host) ?? ifPresent(observeHost(facts, from)))?.os?.arch ?? ''
  const { labels, taints } = (isMember(view) ? view.node : undefined) ?? {
    labels: {
      [HOST_NAME_LABEL]: machine.name,
      'kubernetes.io/os': 'linux',
      'kubernetes.io/arch': arch,
      ...(machine.role === 'control-plane' && { 'node-role.kubernetes.io/control-plane': '' }),
    },
    taints: taintsOf(spec, machine),
  }
  if (step === undefined) return { labels, taints }
  const replaced = [...step.removeTaints, ...step.taints]
  return {
    labels: {
      ...Object.fromEntries(Object.entries(labels).filter(([key]) => !step.removeLabels.includes(key))),
      ...step.labels,
    },
    taints: [
      ...taints.filter(({ key, effect }) => !replaced.some((one) => one.key === key && one.effect === effect)),
      ...step.taints,
    ],
  }
}

function whyUnavailable(view: MachineView): string | undefined {
  if (view.skipped || (isMember(view) && view.host.state !== 'present')) return 'is unreachable'
  if (!isMember(view)) return undefined
  // The plan lifts a cordon that Slipway set, before the moves.
  if (view.node?.unschedulable === true && view.node.drained !== true) return 'is cordoned'
  return view.node?.pressure === 'disk' ? 'is short of disk space' : undefined
}

function diskFor(
  { spec, facts }: PlanContext,
  { machine, host, presence }: MachineView,
  volume: MovableVolume,
): ReturnType<Destination['diskFor']> {
  const directory = parentDirectory(volume)
  const measured = getOwn(getOwn(facts.volumeUsage ?? {}, machine.name)?.disks ?? {}, directory)
  const grown = (gib: number): ReturnType<Destination['diskFor']> => {
    const bytes = Math.max(0, gib) * GIB
    return measured
      ? { ...measured, sizeBytes: measured.sizeBytes + bytes, freeBytes: measured.freeBytes + bytes }
      : 'unknown'
  }
  const classes = [spec.components['local-path'], spec.components.scratch]
  if (classes.some((one) => one?.path === directory && one.purpose !== undefined)) {
    const extra = diskMounts(spec, machine).find(({ path }) => path === directory)
    if (extra === undefined) return 'missing'
    const mounted = getOwn(ifPresent(host)?.disks ?? {}, extra.purpose)
    if (mounted !== undefined) return grown(extra.sizeGiB - mounted.sizeGiB)
    return { mount: directory, sizeBytes: extra.sizeGiB * GIB, freeBytes: extra.sizeGiB * GIB }
  }
  if (!('diskGiB' in machine)) return grown(0)
  const { diskGiB } = machine
  if (presence === 'missing') return { mount: '/', sizeBytes: diskGiB * GIB, freeBytes: (diskGiB - SYSTEM_GIB) * GIB }
  const current = getOwn(facts.machines, machine.name)?.vm?.disks[0]?.sizeGiB ?? diskGiB
  return grown(measured?.mount === '/' ? diskGiB - current : 0)
}
