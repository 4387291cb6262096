// The plan of `slipway volumes move`.
import { ifPresent } from '../../base/observed.ts'
import { Problem } from '../../base/problem.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import { observeCluster } from '../../model/facts/observations.ts'
import { digestSpec, finalizePlan, type Plan } from '../../model/plan.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { PlanDraft } from '../../planning/draft.ts'
import { labelOf } from '../../volumes/placement/movable.ts'
import { groupByPod, NOT_CHOSEN, placeVolumes } from '../../volumes/placement/place.ts'
import { machineImpacts } from '../impacts.ts'
import { planUncordon } from '../upgrade.ts'
import { moveRequest } from './decide.ts'
import { planVolumeMoves } from './plan-moves.ts'

export interface ClaimMove {
  /** `namespace/name` */
  readonly claim: string
  readonly to: string | undefined
  /** The node that an interrupted move has left cordoned. The plan then completes that move, and starts no other. */
  readonly interrupted: string | undefined
}

/**
 * Moves a claim's volume, with the other volumes of the same pods, and uncordons their node. No difference between the
 * spec and the facts leads to a step.
 * @throws Problem `volume.*`, `plan.volume-*`
 */
export function planClaimMove(context: PlanContext, { claim, to, interrupted }: ClaimMove): Plan {
  const { spec, facts, machines } = context
  const refuse = (code: string, why: string, remedy: string): Problem =>
    new Problem({ code, what: `cannot move ${claim}: ${why}`, remedy, retry: 'later' })
  const cluster = ifPresent(observeCluster(facts))
  if (cluster === undefined)
    throw refuse('kube.unreachable', 'the Kubernetes API is unreachable', `Run \`slipway doctor ${spec.name}\`.`)
  const local = cluster.localPath
  const volume = local?.volumes.find((one) => one.claim === claim && !one.released)
  if (local === undefined || volume === undefined)
    throw refuse(
      'volume.not-found',
      'no claim of that name has a local-path volume',
      'Write it as NAMESPACE/NAME, from `kubectl get pvc -A`.',
    )
  const members = machines.filter(isMember).map(({ machine }) => machine.name)
  if (to !== undefined && !members.includes(to))
    throw refuse('cli.option', `${to} is not a node of ${spec.name}`, `Use one of: ${members.join(', ')}.`)

  const group = groupByPod(local.volumes, local.pods).find((one) => one.includes(volume)) ?? []
  const other = local.volumes.find(
    (one) => one.movingTo && (!group.includes(one) || (to ?? one.movingTo) !== one.movingTo),
  )
  if (other !== undefined)
    throw refuse(
      'volume.moving',
      `the move of ${labelOf(other)} to ${other.movingTo} is unfinished`,
      `Complete it with \`slipway volumes move ${spec.name} ${labelOf(other)}\`, or add --cancel to give it up.`,
    )
  const from = interrupted ?? [volume, ...group].find(({ node }) => node !== to)?.node
  const draft = new PlanDraft()
  const plan = { cluster: spec.name, specDigest: digestSpec(spec), destroys: [], notes: [] }
  if (from === undefined) return finalizePlan({ ...plan, steps: [], machines: [] })
  const view = machines.find(({ machine }) => machine.name === from)
  const { node } = view ?? {}
  if (view === undefined || node === undefined || (node.drained === true && from !== interrupted))
    throw refuse('volume.moving', `a change of ${from} is running or was interrupted`, 'Finish that change first.')
  if (!node.ready || view.host.state !== 'present')
    throw refuse('plan.volumes-unreachable', `${from} is not Ready, or unreachable over SSH`, `Bring ${from} back.`)

  const volumes = group.filter((one) => one.node === from)
  if (volumes.length === 0 && (to ?? volume.node) !== volume.node)
    throw refuse(
      'volume.moving',
      `an earlier move has left ${from} cordoned`,
      'Run this command with --cancel first, which uncordons it.',
    )
  const request = moveRequest(context, local, from, volumes, undefined)
  const destinations = request.destinations.map((one) =>
    members.includes(one.name) && (to ?? one.name) === one.name ? one : { ...one, unavailable: NOT_CHOSEN },
  )
  const { moves, rejections } = placeVolumes(local, volumes.length === 0 ? [] : [{ ...request, destinations }])
  if (rejections[0] !== undefined) {
    const { request: _, ...problem } = rejections[0]
    throw new Problem({ ...problem, retry: 'later' })
  }
  planVolumeMoves({ ...context, moves }, draft, from, [])
  // The spec may ask for an upgrade that has not been applied.
  const kubernetes = { ...spec.kubernetes, version: bareVersion(node.kubeletVersion) }
  planUncordon({ ...context, spec: { ...spec, kubernetes } }, draft, view)
  const { steps } = draft
  const impacts = machineImpacts({ ...context, machines: [view], leaving: [] }, steps)
  return finalizePlan({ ...plan, steps, machines: impacts, ...(moves.length > 0 && { moves }) })
}
