import type { StepId } from '../model/step.ts'
import type { PlanContext } from './context.ts'

/** Id of the step that starts the cluster on its first control plane. */
export function initId({ spec, first }: PlanContext): StepId {
  return `${spec.kubernetes.distribution === 'k3s' ? 'init-k3s' : 'init-control-plane'}/${first?.machine.name ?? ''}`
}

/** Id of the step by which a machine comes into the cluster. */
export function joinId({ spec }: PlanContext, machine: string): StepId {
  return `${spec.kubernetes.distribution === 'k3s' ? 'join-k3s' : 'join-node'}/${machine}`
}
