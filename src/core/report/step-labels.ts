import { stepDefinition, type StepId } from '../model/step.ts'
import type { StepLabels } from '../model/steps/definition.ts'

/** `create-vm/w-2` → `{ target: 'w-2', doing: 'being created', done: 'created' }`. */
export function stepLabels(id: StepId): StepLabels {
  const slash = id.indexOf('/')
  const kind = slash < 0 ? id : id.slice(0, slash)
  const target = slash < 0 ? '' : id.slice(slash + 1)
  const label = stepDefinition(kind)?.label ?? [kind, `${kind} done`]
  return typeof label === 'function' ? label(target) : { target, doing: label[0], done: label[1] }
}
