import { parseArgs } from 'node:util'
import type { EngineName } from './chapters.ts'

export const USAGE = `Usage: npm run tour -- [options]

Run the Slipway app and a runner against simulated infrastructure on this machine.

  --forge github|gitlab        The Git host to simulate (default: github)
  --engine flux|argocd|fleet   The GitOps engine (default: flux)
  --port N                     The app's port (default: any free port)
  --keep                       Keep everything running after the tour, until Ctrl-C
  --plain                      Disable colors and live updates
`

export interface TourOptions {
  readonly forge: 'github' | 'gitlab'
  readonly engine: EngineName
  /** 0 selects any free port. */
  readonly port: number
  readonly keep: boolean
  readonly plain: boolean
  readonly help: boolean
}

/**
 * Parses the command line.
 * @throws Error with a message for the user.
 */
export function parseOptions(args: readonly string[]): TourOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      forge: { type: 'string', default: 'github' },
      engine: { type: 'string', default: 'flux' },
      port: { type: 'string', default: '0' },
      keep: { type: 'boolean', default: false },
      plain: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  const { forge, engine, ...flags } = values
  const port = Number(values.port)
  if (forge !== 'github' && forge !== 'gitlab') throw new Error(`--forge ${forge}: must be github or gitlab`)
  if (engine !== 'flux' && engine !== 'argocd' && engine !== 'fleet')
    throw new Error(`--engine ${engine}: must be flux, argocd or fleet`)
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new Error(`--port ${values.port}: must be a number from 0 to 65535`)
  return { ...flags, forge, engine, port }
}
