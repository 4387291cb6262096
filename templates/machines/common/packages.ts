import type { PinnedPackage } from '../../../src/core/model/steps/host.ts'

/** Unpinned packages from the operating system's repositories, without duplicates. */
export function osPackages(...names: readonly string[]): readonly PinnedPackage[] {
  return [...new Set(names)].map((name) => ({ name, hold: false }))
}
