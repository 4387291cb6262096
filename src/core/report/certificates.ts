import type { Facts } from '../model/facts.ts'
import { getOwn } from '../planner/context.ts'

/** Whose certificates plans renew and until when all of them last: `certificates of the control plane`, `2027-11-21`. */
export function certificateExpiry(facts: Facts): { readonly what: string; readonly until: string } | undefined {
  const ends = Object.entries(facts.machines).flatMap(([name, { host }]) =>
    host?.certificatesUntil === undefined ? [] : [{ name, until: host.certificatesUntil }],
  )
  const first = ends.map(({ until }) => until).toSorted()[0]
  if (first === undefined) return undefined
  const whose = ends.some(({ name }) => isWorker(name, facts)) ? 'all nodes' : 'the control plane'
  return { what: `certificates of ${whose}`, until: first }
}

/** Of workers only K3s' certificates are looked at. */
export function isWorker(machine: string, { kubernetes }: Pick<Facts, 'kubernetes'>): boolean {
  return getOwn(kubernetes?.nodes ?? {}, machine)?.role === 'worker'
}
