import { supplyId, supplyStates, type Supply, type SupplyState } from '../../lab/artifacts/artifact.ts'

/** Where the lab keeps what it has built. */
export const KEPT = process.env['LAB_KEPT'] ?? '/var/tmp/debian-lab'

/**
 * CI builds the least set of supplies beside its other checks; whatever is beyond that is used where somebody built it
 * before.
 * @returns What keeps a test from running in CI, by name. Elsewhere nothing does: what is missing is built.
 */
export function missingForCi(...supplies: readonly Supply[]): string | undefined {
  if (process.env['CI'] === undefined) return undefined
  return lacking(supplyStates(KEPT, supplies))
}

/** Those that are not there, by name, and for refused ones what the registry answered. */
export function lacking(states: readonly SupplyState[]): string | undefined {
  const missing = states.filter(({ state }) => state !== 'there')
  if (missing.length === 0) return undefined
  return `needs ${missing.map(({ supply, why }) => `${supplyId(supply)}${why === undefined ? '' : `: ${why}`}`).join('; ')}`
}
