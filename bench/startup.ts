import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bundle, ROOT } from '../scripts/bundle.ts'

const ROUNDS = 31

/** Prints how long `--version` and `--help` take, from the package and from the checkout, relative to an empty Node. */
export async function benchStartup(): Promise<void> {
  console.log('start-up, relative to an empty Node process')
  const directory = mkdtempSync(join(tmpdir(), 'slipway-startup-'))
  try {
    for (const name of ['bin', 'package.json']) cpSync(join(ROOT, name), join(directory, name), { recursive: true })
    await bundle(join(directory, 'dist'))
    const env = { XDG_CACHE_HOME: join(directory, 'cache') }
    const time = (...args: readonly string[]): number => {
      const start = performance.now()
      execFileSync(process.execPath, args, { env, stdio: 'ignore' })
      return performance.now() - start
    }
    for (const [layout, root] of Object.entries({ package: directory, checkout: ROOT }))
      for (const flag of ['--version', '--help']) {
        // Alternate the two, and take the fastest of each: other load only ever adds time.
        const rounds = Array.from({ length: ROUNDS }, () => ({
          node: time('-e', ''),
          slipway: time(join(root, 'bin/slipway.js'), flag),
        }))
        const node = Math.min(...rounds.map((round) => round.node))
        const slipway = Math.min(...rounds.map((round) => round.slipway))
        const ratio = (slipway / node).toFixed(2)
        console.log(`  ${layout} ${flag}: ${slipway.toFixed(0)} ms, Node ${node.toFixed(0)} ms, ${ratio} ×`)
      }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
