/** The Debian releases that the lab runs, by major version. */
export const DEBIAN_RELEASES = {
  '12': { codename: 'bookworm', suite: 'oldstable' },
  '13': { codename: 'trixie', suite: 'stable' },
} as const

export type DebianVersion = keyof typeof DEBIAN_RELEASES

export const DEBIAN_VERSIONS = Object.keys(DEBIAN_RELEASES) as readonly DebianVersion[]
