import { getOwn } from '../../base/records.ts'
import type { Step } from '../../model/step.ts'
import { formatEndpoint } from '../../model/steps/endpoint.ts'
import type { MachineView, PlanContext } from '../../planning/context.ts'
import type { JoinFields } from '../distribution.ts'
import { joinedTailnet } from './tailnet.ts'

/** During a move of the endpoint, `fields` may have the old one. */
export function joinStep(context: PlanContext, view: MachineView, fields: JoinFields): Step<'join-k3s'> {
  const settings = getOwn(context.blueprint.k3s ?? {}, view.machine.name)?.join
  const config = { server: `https://${formatEndpoint(fields.endpoint)}`, ...settings }
  return { kind: 'join-k3s', ...fields, config, ...nodeInterface(context, view) }
}

export function nodeInterface({ spec }: PlanContext, { machine }: MachineView): { readonly nodeInterface?: string } {
  const tailnet = joinedTailnet(spec, machine)
  return tailnet === undefined ? {} : { nodeInterface: tailnet.interface }
}
