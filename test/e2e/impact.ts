import type { SimWorld } from '../../sim/lan-world/world.ts'

/** What pods live by: none of it ends when a machine is only changed live. */
const UNITS = ['containerd', 'crio', 'kubelet', 'k3s', 'k3s-agent']

interface Life {
  readonly boot: string
  /** Units with the process that each has. */
  readonly units: string
}

/** The machines that run, and what would be another one after a restart. */
export function livesOf({ hosts }: SimWorld): ReadonlyMap<string, Life> {
  return new Map(
    hosts
      .names()
      .filter((name) => hosts.state(name) === 'on')
      .map((name) => {
        const host = hosts.host(name)
        return [name, { boot: host.bootId, units: UNITS.map((unit) => host.unit(unit)?.mainPid ?? 0).join(' ') }]
      }),
  )
}

/** Machines to which worse happened than the column "impact" of the plan's comment had said. */
export function worseThanSaid(
  comment: string,
  before: ReadonlyMap<string, Life>,
  after: ReadonlyMap<string, Life>,
): readonly string[] {
  return [...comment.matchAll(/^\| ((?:`[^`]+` ?)+)\|.*\| ([a-z ]*) \|$/gm)].flatMap(([, names = '', said = '']) =>
    [...names.matchAll(/`([^`]+)`/g)].flatMap(([, name = '']) => {
      const [was, is] = [before.get(name), after.get(name)]
      if (was === undefined || !(said in BOUNDS)) return []
      const { reboots, restarts } = BOUNDS[said as keyof typeof BOUNDS]
      if (!reboots && is?.boot !== was.boot) return [`${name} was to have "${said}", and was booted anew`]
      return !restarts && is?.units !== was.units ? [`${name} was to have "${said}", and services restarted`] : []
    }),
  )
}

/** What each word allows; those that are missing allow everything. */
const BOUNDS = {
  untouched: { reboots: false, restarts: false },
  none: { reboots: false, restarts: false },
  live: { reboots: false, restarts: false },
  restart: { reboots: false, restarts: true },
  drain: { reboots: false, restarts: true },
} as const
