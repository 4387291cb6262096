import manifest from '../../package.json' with { type: 'json' }

/** The version of this release. The bundler inlines it. */
export function slipwayVersion(): string {
  return manifest.version
}
