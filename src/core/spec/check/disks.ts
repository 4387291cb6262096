import { extraDisks } from '../../extra-disk.ts'
import type { FileProblem } from '../../model/problem.ts'
import { type Check, type Draft, problemAt } from '../draft.ts'
import type { Path } from '../source-text.ts'

/** Goes into a line of /etc/fstab and into a script. */
const PLAIN_PATH = /^(?:\/[A-Za-z0-9_][A-Za-z0-9._-]*)+$/
const ON_DISKS = ['local-path', 'scratch'] as const

/** Further disks, and the components that keep their volumes on them. */
export const disks: Check = (draft) => [
  ...samePurpose(draft),
  ...ON_DISKS.flatMap((name) => usesOf(draft, name)),
  ...sharedDisk(draft),
]

/** It is what a disk is known by. */
function samePurpose(draft: Draft): readonly FileProblem[] {
  // Of a range the first.
  const entries = new Map(draft.spec.machines.toReversed().map((machine) => [draft.placeOf(machine)[2], machine]))
  return [...entries.values()].flatMap((machine) => {
    const purposes = extraDisks(machine).map(({ purpose }) => purpose)
    return purposes.flatMap((purpose, i) =>
      purposes.indexOf(purpose) === i
        ? []
        : [
            refuse(
              draft,
              [...draft.placeOf(machine), 'extraDisks', i, 'purpose'],
              `"${machine.name}" has two disks for "${purpose}"`,
              'Give each disk of a machine its own purpose: it is known by it.',
            ),
          ],
    )
  })
}

function usesOf(draft: Draft, name: (typeof ON_DISKS)[number]): readonly FileProblem[] {
  const wanted = draft.spec.components[name]
  if (wanted?.purpose === undefined) return []
  const { purpose, path } = wanted
  const problems = PLAIN_PATH.test(path)
    ? []
    : [
        refuse(
          draft,
          ['spec', 'components', name, 'path'],
          `a disk cannot be mounted at ${path}`,
          `Write a plain path such as /var/lib/${name}: letters, digits, dots, hyphens and underscores.`,
        ),
      ]
  const { machines } = draft.spec
  const workers = machines.filter(({ role }) => role === 'worker')
  // Control planes take pods where nobody else does.
  const homes = workers.length === 0 ? machines : workers
  if (!draft.complete || homes.some((machine) => extraDisks(machine).some((disk) => disk.purpose === purpose)))
    return problems
  return [
    ...problems,
    refuse(
      draft,
      ['spec', 'components', name, 'purpose'],
      `no ${workers.length === 0 ? 'machine' : 'worker'} has an extra disk for "${purpose}"`,
      homes.some(({ kind }) => kind === 'vm')
        ? `Give those that are to keep its volumes one under \`extraDisks\`, e.g. { storage: local-lvm, size: 100GiB, purpose: ${purpose} }.`
        : `Slipway gives disks to VMs only. Mount one at ${path} yourself, on every machine, and leave \`purpose\` out.`,
    ),
  ]
}

function sharedDisk(draft: Draft): readonly FileProblem[] {
  const { 'local-path': first, scratch } = draft.spec.components
  if (first?.purpose === undefined || scratch?.purpose === undefined) return []
  const field = first.purpose === scratch.purpose ? 'purpose' : first.path === scratch.path ? 'path' : undefined
  if (field === undefined) return []
  return [
    refuse(
      draft,
      ['spec', 'components', 'scratch', field],
      `local-path and scratch have the same ${field}, "${scratch[field]}"`,
      'A disk is mounted at one path, and a path has one disk: leave one of the two components out, or give each its own.',
    ),
  ]
}

function refuse(draft: Draft, path: Path, what: string, remedy: string): FileProblem {
  return problemAt(draft, path, ['spec.extra-disk', what, remedy])
}
