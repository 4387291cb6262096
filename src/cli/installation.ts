import { fileURLToPath } from 'node:url'

/** True when the TypeScript sources are running, false in the bundle. */
export const isCheckout = import.meta.url.endsWith('.ts')

/** The absolute path of `bin/slipway.js`, found through `imports` in package.json in either layout. */
export function launcherPath(): string {
  return fileURLToPath(import.meta.resolve('#launcher'))
}
