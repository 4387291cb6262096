const SWEEP = process.env['SLIPWAY_SWEEP'] === 'all'
const STORIES = SWEEP ? 'all' : process.env['SLIPWAY_STORIES']
/** `.ci/run` gives each commit the next number, so that every site has its turn. */
const TURN = Number(process.env['SLIPWAY_TURN'] ?? 0)

/**
 * Sites on which a story is told: a few whose turn it is, which show each forge and each engine somewhere; the `others`, for
 * which `.ci/run` has time later; or `all`.
 */
export function told<T>(sites: readonly T[], few: number): readonly T[] {
  if (STORIES === 'all') return sites
  const start = (TURN * few) % sites.length
  const turned = [...sites.slice(start), ...sites.slice(0, start)]
  return STORIES === 'others' ? turned.slice(few) : turned.slice(0, few)
}

/** Sites, or places, that a sweep visits: all of them where it is asked to be whole, otherwise the first few. */
export function swept<T>(places: readonly T[], first: number): readonly T[] {
  return SWEEP ? places : places.slice(0, first)
}

/**
 * Places at which a run is cut off: all of them where a sweep is asked to be whole, otherwise the one whose turn it is. Turns
 * begin in the middle, where there is something behind and something ahead.
 */
export function sampled<T>(places: readonly T[]): readonly T[] {
  if (places.length === 0) throw new Error('a sweep has found no places')
  return SWEEP ? places : [places[(TURN + Math.floor(places.length / 2)) % places.length]!]
}
