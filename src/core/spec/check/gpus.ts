import { GPU_DRIVERS, gpuDriver, minorOf } from '../../catalog/catalog.ts'
import type { FileProblem } from '../../model/problem.ts'
import { providerOf } from '../../providers/index.ts'
import type { Machine } from '../cluster-spec.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import { usesOperatorDriver } from '../../gpus.ts'

/** Checks that GPUs have a device plugin and that the requested drivers exist. */
export const gpus: Check = (draft) => {
  const machines = draft.spec.machines.filter((machine) => machine.gpus !== undefined)
  return [...devicePlugin(draft, machines), ...machines.flatMap((machine) => driver(draft, machine, machines))]
}

function devicePlugin(draft: Draft, [first]: readonly Machine[]): readonly FileProblem[] {
  const { 'gpu-operator': operator, 'gpu-device-plugin': plugin } = draft.spec.components
  if (first === undefined && operator !== undefined && draft.complete)
    return [
      problemAt(
        draft,
        ['spec', 'components', 'gpu-operator'],
        [
          'compat.components',
          'no machine has GPUs, so the GPU operator would install no driver',
          'Add `gpus: { nvidia: all }` to the machines that have GPUs, or remove `gpu-operator`.',
        ],
        'key',
      ),
    ]
  if (first === undefined || operator !== undefined || plugin !== undefined) return []
  return [
    problemAt(
      draft,
      [...draft.placeOf(first), 'gpus'],
      [
        'compat.components',
        `"${first.name}" has GPUs, but no component makes them available to pods`,
        'Add `gpu-operator: {}` under `components`.',
      ],
      'key',
    ),
  ]
}

function driver(draft: Draft, machine: Machine, all: readonly Machine[]): readonly FileProblem[] {
  if (!usesOperatorDriver(machine)) return []
  const path = [...draft.placeOf(machine), 'gpus']
  const { driverBranch: branch } = machine.gpus
  if (gpuDriver(branch) === undefined)
    return [
      problemAt(
        draft,
        [...path, 'driverBranch'],
        [
          'spec.unknown-version',
          `the GPU operator has no image for driver branch ${branch}`,
          `Set \`driverBranch\` to one of: ${GPU_DRIVERS.map((version) => minorOf(version).split('.')[0]).join(', ')}.`,
        ],
      ),
    ]
  const other = all.find((one) => usesOperatorDriver(one) && gpuDriver(one.gpus.driverBranch) !== gpuDriver(branch))
  if (other !== undefined && all.indexOf(other) < all.indexOf(machine))
    return [
      problemAt(
        draft,
        path,
        [
          'compat.gpu-driver',
          `"${machine.name}" uses driver branch ${branch} and "${other.name}" uses ${other.gpus?.driverBranch}, but the GPU operator installs the same driver on all nodes`,
          'Set the same `driverBranch` on all machines. Use the one that the oldest card needs.',
        ],
        'key',
      ),
    ]
  if (providerOf(machine).spec.imageName(draft.spec, machine)?.startsWith('debian') !== true) return []
  return [
    problemAt(
      draft,
      path,
      [
        'compat.gpu-driver',
        `"${machine.name}" runs Debian, for which NVIDIA has no GPU operator driver`,
        'Use a provider with `image: ubuntu-24.04`, or set `driver: none` and install the driver yourself.',
      ],
      'key',
    ),
  ]
}
