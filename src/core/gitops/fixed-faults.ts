import { KNOWN_FAULTS, knownFault } from '../catalog/known-faults.ts'
import type { Bundle } from '../model/bundle.ts'
import { markedVersion } from './bundle-directory.ts'

/**
 * Explains each upgrade between two bundles that fixes a known fault. A raised default changes no line of the spec, so
 * nothing else names it. One entry for each component, without final punctuation.
 */
export function fixedFaults(before: Bundle, after: Bundle): readonly string[] {
  return Object.keys(KNOWN_FAULTS).flatMap((name) => {
    const [from, to] = [markedVersion(before, name), markedVersion(after, name)]
    if (from === undefined || to === undefined || knownFault(name, to) !== undefined) return []
    const known = knownFault(name, from)
    return known === undefined
      ? []
      : `\`${name}\` is upgraded from ${from} to ${to}, because ${from} ${known.fault}. That restarts ${known.restarts}`
  })
}
