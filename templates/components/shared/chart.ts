/** A Helm chart, pinned to the newest version whose values the component's template is written for. */
export interface Chart {
  readonly name: string
  readonly repository: string
  readonly version: string
}

/**
 * Resolves a requested chart version. It must be exact and in the pinned version's series (the same major, or the same
 * minor below 1.0), because another series may take different values. Returns `undefined` otherwise.
 */
export function chartVersion({ version: pinned }: Chart, requested: string | undefined): string | undefined {
  if (requested === undefined) return pinned
  const plain = requested.replace(/^v/, '')
  if (seriesOf(plain) !== seriesOf(pinned.replace(/^v/, '')) || plain.split('.').length !== 3) return undefined
  return pinned.startsWith('v') ? `v${plain}` : plain
}

function seriesOf(version: string): string {
  const [major = '', minor = ''] = version.split('.')
  return major === '0' ? `0.${minor}` : major
}
