import { getOwn } from '../../base/records.ts'
import { sharingName } from '../../settings/gpus.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { listNames } from '../../base/name-list.ts'
import { ifPresent } from '../../base/observed.ts'

/** Selects the nodes that run the device plugin and DCGM. The GPU operator sets it by itself. */
export const GPU_PRESENT_LABEL = 'nvidia.com/gpu.present'
export const GPU_TYPE_LABEL = 'gpu-type'
/** Selects a layout of the GPU operator's MIG manager. */
export const MIG_LABEL = 'nvidia.com/mig.config'
/** The MIG manager's progress: `pending`, `rebooting`, `success` or `failed`. */
export const MIG_STATE_LABEL = 'nvidia.com/mig.config.state'
/** Selects a configuration of the device plugin. */
const SHARING_LABEL = 'nvidia.com/device-plugin.config'
const OPERANDS_LABEL = 'nvidia.com/gpu.deploy.operands'

/** The labels with NVIDIA's prefix that Slipway sets, and therefore also removes. */
export const NVIDIA_LABELS: ReadonlySet<string> = new Set([GPU_PRESENT_LABEL, MIG_LABEL, SHARING_LABEL, OPERANDS_LABEL])

/** The labels that a node needs for the GPU components. */
export function gpuLabels(context: PlanContext, view: MachineView): Readonly<Record<string, string>> {
  const { gpus } = view.machine
  const plugin = context.spec.components['gpu-device-plugin']
  if (gpus === undefined) return excludesOperator(context, view) ? { [OPERANDS_LABEL]: 'false' } : {}
  const type = knownGpuType(view)
  return {
    ...(gpus.sharing === undefined ? {} : { [SHARING_LABEL]: sharingName(gpus.sharing.timeSlicing) }),
    ...(gpus.mig === undefined ? {} : { [MIG_LABEL]: gpus.mig }),
    ...(plugin === undefined ? {} : { [GPU_PRESENT_LABEL]: 'true' }),
    ...(plugin?.labels === true ? { accelerator: 'nvidia-gpu' } : {}),
    ...(plugin?.labels === true && type !== undefined ? { [GPU_TYPE_LABEL]: type } : {}),
  }
}

/** True if the model is not known yet because the driver is still to be installed, so the step has to read it. */
export function readsGpuType({ spec }: PlanContext, view: MachineView): boolean {
  const { machine, host } = view
  if (machine.gpus === undefined || spec.components['gpu-device-plugin']?.labels !== true) return false
  if (knownGpuType(view) !== undefined) return false
  return (
    !isMember(view) || (host.state === 'present' && (host.value.gpu === undefined || machine.gpus.driver === 'host'))
  )
}

function knownGpuType(view: MachineView): string | undefined {
  const model = ifPresent(view.host)?.gpu?.model
  if (model !== undefined) return gpuType(model)
  return isMember(view) ? getOwn(view.node?.labels ?? {}, GPU_TYPE_LABEL) : undefined
}

/** A label value for a model: `NVIDIA GeForce GTX 1060 6GB` → `geforce-gtx-1060-6gb`. */
export function gpuType(model: string): string {
  return model
    .toLowerCase()
    .replace(/^nvidia /, '')
    .replaceAll(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replaceAll(/^-|-$/g, '')
}

/**
 * The operator takes every GPU that it finds, including a desktop's. A node that it has already inspected without the
 * label is left as it is, because the label would take away GPUs that pods may be using.
 */
function excludesOperator({ spec }: PlanContext, view: MachineView): boolean {
  if (spec.components['gpu-operator'] === undefined) return false
  const labels = isMember(view) ? (view.node?.labels ?? {}) : {}
  const excluded =
    getOwn(labels, OPERANDS_LABEL) === 'false' && view.node?.managedLabels.includes(OPERANDS_LABEL) === true
  return excluded || !Object.keys(labels).some((key) => key.startsWith('feature.node.kubernetes.io/'))
}

/** Lists the nodes whose GPUs the operator uses although the spec declares none. */
export function undeclaredGpuNotes(context: PlanContext): readonly string[] {
  if (context.spec.components['gpu-operator'] === undefined) return []
  const names = context.machines
    .filter((view) => view.machine.gpus === undefined && !excludesOperator(context, view))
    .filter(({ node }) => node?.labels[GPU_PRESENT_LABEL] === 'true' && node.labels[OPERANDS_LABEL] !== 'false')
    .map(({ machine }) => machine.name)
  if (names.length === 0) return []
  return [
    `The GPU operator uses GPUs on ${listNames(names)} that the spec does not declare. Add \`gpus\`, or run \`kubectl label node ${names.join(' ')} ${OPERANDS_LABEL}=false\``,
  ]
}
