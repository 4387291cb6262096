import { GPU_DRIVERS, gpuDriver, minorOf } from '../../catalog/catalog.ts'
import type { FileProblem } from '../../model/problem.ts'
import type { Machine } from '../cluster-spec.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import { usesOperatorDriver } from '../../gpus.ts'

/** GPUs that nobody would hand to pods, and drivers that nobody has. */
export const gpus: Check = (draft) => {
  const machines = draft.spec.machines.filter((machine) => machine.gpus !== undefined)
  return [...offered(draft, machines), ...machines.flatMap((machine) => driven(draft, machine, machines))]
}

function offered(draft: Draft, [first]: readonly Machine[]): readonly FileProblem[] {
  const { 'gpu-operator': operator, 'gpu-device-plugin': plugin } = draft.spec.components
  if (first === undefined && operator !== undefined && draft.complete)
    return [
      problemAt(
        draft,
        ['spec', 'components', 'gpu-operator'],
        [
          'compat.components',
          'no machine has GPUs, so the GPU operator would install no driver',
          'Write `gpus: { nvidia: all }` at the machines that have some.',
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
        `"${first.name}" has GPUs, and nothing hands them to pods`,
        'Add `gpu-operator: {}` under `components`.',
      ],
      'key',
    ),
  ]
}

function driven(draft: Draft, machine: Machine, all: readonly Machine[]): readonly FileProblem[] {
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
          `there is no container of driver branch ${branch} that the GPU operator could start`,
          `Write one of ${GPU_DRIVERS.map((version) => minorOf(version).split('.')[0]).join(', ')}.`,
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
          `"${machine.name}" is to have driver branch ${branch}, and "${other.name}" ${other.gpus?.driverBranch}: the GPU operator has one driver for all`,
          'Write the same `driverBranch` everywhere, the one that the oldest card needs.',
        ],
        'key',
      ),
    ]
  const image = machine.kind === 'vm' ? draft.spec.providers[machine.provider] : undefined
  if (image === undefined || image.template !== undefined || !image.image.name.startsWith('debian')) return []
  return [
    problemAt(
      draft,
      path,
      [
        'compat.gpu-driver',
        `NVIDIA has no driver for the GPU operator on Debian, which "${machine.name}" is made with`,
        'Give it a provider with `image: ubuntu-24.04`, or write `driver: none` and install the driver yourself.',
      ],
      'key',
    ),
  ]
}
