import { parseArgs } from 'node:util'
import { scaledClock, type SimClock } from './clock.ts'
import { serveForgeControl } from './forge-control.ts'
import type { SimForge } from './forge.ts'

interface Options {
  readonly port: number
  readonly seed: number
  readonly clock: SimClock
}

/** Runs a simulated forge until SIGTERM. Prints its URLs, including the control URL, as one line of JSON. */
export async function runForgeProcess(start: (options: Options) => Promise<SimForge>): Promise<void> {
  const { values } = parseArgs({
    options: {
      port: { type: 'string', default: '0' },
      control: { type: 'string', default: '0' },
      seed: { type: 'string', default: '1' },
      speed: { type: 'string', default: '1' },
    },
  })
  const clock = scaledClock(Number(values.speed))
  const forge = await start({ port: Number(values.port), seed: Number(values.seed), clock })
  const control = await serveForgeControl(forge, Number(values.control))
  process.once('SIGTERM', () => {
    void control
      .close()
      .then(() => forge.stop())
      .then(() => process.exit(0))
  })
  const { apiUrl, knownHosts } = forge
  console.log(JSON.stringify({ ready: true, apiUrl, knownHosts, controlUrl: `http://127.0.0.1:${control.port}` }))
}
