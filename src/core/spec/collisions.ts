import type { FileProblem } from '../model/problem.ts'
import type { ClusterSpec } from './cluster-spec.ts'
import { expandName } from './expansion.ts'
import { servicePool } from './exposure.ts'
import { numbersOf, type NumberRange, overlap, parseAddress } from './ipv4.ts'
import { type Path, readSource } from './source-text.ts'

/** A cluster file with what was read from it; without a spec where it has problems of its own. */
export interface ClusterText {
  readonly cluster: string
  readonly file: string
  readonly text: string
  readonly spec?: ClusterSpec
  /** Machines that it has already: it takes those from nobody, nor what it has as a whole. */
  readonly has?: ReadonlySet<string>
}

/** An id, an address or a range of them that a cluster takes for itself. */
interface Claim {
  /** Position of the cluster. */
  readonly at: number
  readonly numbers: NumberRange
  /** Where nobody else may have the same: a Proxmox connection, or the one host that exists. */
  readonly places: readonly (readonly string[])[]
  readonly code: string
  /** `"w-1" has the VM id 402`. */
  readonly what: string
  /** Whose it is, as another cluster is told: `that of "w-1"`. */
  readonly owner: string
  /** From `spec` on, with the name of a machine in the place of its entry. */
  readonly path: Path
}

/** Problems of one cluster that are told: with more, it is a copy. */
const MAX_TOLD = 50

/**
 * What clusters of one repository would take from each other: VM ids and addresses on the same Proxmox connection, those that
 * Services get included, and hosts that exist. Told at the cluster that comes later, and never at `others` or at one that is to
 * be destroyed.
 */
export function collisions(
  clusters: readonly ClusterText[],
  others: readonly ClusterText[] = [],
): readonly FileProblem[] {
  const all = [...others, ...clusters]
  const claims = all.flatMap(({ spec }, at) => (spec === undefined ? [] : claimsOf(spec, at)))
  const byPlace = Map.groupBy(
    claims.flatMap((claim) => claim.places.map((place) => ({ claim, place: JSON.stringify(place) }))),
    ({ place }) => place,
  )
  const taken = new Map<Claim, Claim>()
  for (const group of byPlace.values())
    for (const [first, later] of overlapping(group.map(({ claim }) => claim)))
      if (!taken.has(later)) taken.set(later, first)
  return clusters.flatMap(({ file, text, spec, has = new Set() }, i) => {
    if (spec?.lifecycle === 'destroy') return []
    const isThere = ({ path: [, kind, name] }: Claim): boolean =>
      kind === 'machines' ? has.has(String(name)) : has.size > 0
    const mine = claims
      .filter((claim) => claim.at === others.length + i && taken.has(claim) && !isThere(claim))
      .slice(0, MAX_TOLD)
    if (mine.length === 0) return []
    const read = readSource(text, file)
    if (!('source' in read)) return []
    const { source } = read
    return mine.map((claim) => {
      const owner = taken.get(claim) ?? claim
      const other = all[owner.at]
      const path = claim.path.map((key, k) =>
        claim.path[k - 1] === 'machines' ? entryOf(source.value, String(key)) : key,
      )
      const word = claim.numbers.first === claim.numbers.last ? 'already' : 'among them'
      return source.problemAt(path, {
        code: claim.code,
        what: `${claim.what}, ${word} ${owner.owner} in the cluster "${other?.cluster}"`,
        remedy:
          other?.spec?.lifecycle === 'destroy'
            ? `Once "${other.cluster}" is destroyed, delete its folder clusters/${other.cluster}.`
            : 'Give each cluster its own machines, VM ids and addresses.',
        retry: 'never',
      })
    })
  })
}

/** Pairs of different clusters, the one that comes later second: at least one for each claim that overlaps another one. */
function* overlapping(claims: readonly Claim[]): Generator<readonly [first: Claim, later: Claim]> {
  // Of two clusters, what reaches furthest: comparing each with each would take time squared.
  let reaching: readonly Claim[] = []
  for (const claim of claims.toSorted((a, b) => a.numbers.first - b.numbers.first)) {
    for (const other of reaching)
      if (other.at !== claim.at && overlap(other.numbers, claim.numbers))
        yield other.at < claim.at ? [other, claim] : [claim, other]
    const [furthest = claim, ...rest] = [claim, ...reaching].toSorted((a, b) => b.numbers.last - a.numbers.last)
    reaching = [furthest, ...rest.filter(({ at }) => at !== furthest.at).slice(0, 1)]
  }
}

function claimsOf(spec: ClusterSpec, at: number): readonly Claim[] {
  const networks = [...new Set(Object.values(spec.providers).map(({ connection }) => connection))].map(
    (connection) => ['address', connection] as const,
  )
  const address = (who: string, text: string, path: Path, places: Claim['places']): readonly Claim[] => {
    const number = parseAddress(text)
    if (number === undefined) return []
    const what = `${who} has the address ${text}`
    const numbers = { first: number, last: number }
    return [{ at, numbers, places, code: 'spec.address-taken', what, owner: `that of ${who}`, path }]
  }
  const { keptBy, host } = spec.endpoint
  const pool = spec.components.metallb === undefined ? ['network', 'cni', 'loadBalancer'] : ['components', 'metallb']
  return [
    ...spec.machines.flatMap((machine): readonly Claim[] => {
      const { name } = machine
      const [who, path] = [`"${name}"`, ['spec', 'machines', name]]
      if (machine.kind === 'host')
        return address(who, machine.address, [...path, 'host'], [['host', machine.hostKey], ...networks])
      const connection = spec.providers[machine.provider]?.connection ?? ''
      const numbers = { first: machine.vmid, last: machine.vmid }
      const what = `${who} has the VM id ${machine.vmid}`
      const places = [['id', connection]]
      return [
        { at, numbers, places, code: 'spec.id-taken', what, owner: `that of ${who}`, path: [...path, 'id'] },
        ...address(who, machine.address, [...path, 'address'], [['address', connection]]),
      ]
    }),
    ...(keptBy === 'kube-vip' ? address('the endpoint', host, ['spec', 'endpoint'], networks) : []),
    ...servicePool(spec).map((range, i): Claim => {
      const shown = range.from === range.to ? range.from : `${range.from}-${range.to}`
      return {
        at,
        numbers: numbersOf(range),
        places: networks,
        code: 'spec.pool-overlaps',
        what: `Services get ${shown}`,
        owner: 'one for Services',
        path: ['spec', ...pool, 'addresses', i],
      }
    }),
  ]
}

/** The entry of `spec.machines` that stands for a machine. */
function entryOf(document: unknown, name: string): number {
  const { spec } = document as { readonly spec: { readonly machines: readonly { readonly name: string }[] } }
  return spec.machines.findIndex((entry) => expandName(entry.name)?.includes(name))
}
