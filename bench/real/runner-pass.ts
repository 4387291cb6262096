import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Machine } from '../../lab/machine.ts'
import { benchSpec } from './bench-spec.ts'
import { run, type BenchSite } from './site.ts'

const PROGRAM = fileURLToPath(import.meta.resolve('./pass.ts'))

/** Measurements of one pass. Times are wall-clock milliseconds since process start. */
export interface PassReport {
  /** When the first fact gathering finished. */
  readonly factsMs: number
  readonly tookMs: number
  /** CPU time since process start. */
  readonly cpuMs: number
  /** Peak resident memory. */
  readonly peakMiB: number
  readonly steps: readonly {
    readonly id: string
    readonly from: number
    readonly tookMs: number
    readonly outcome: string
  }[]
}

/**
 * Runs one Slipway pass as a child process.
 * @param cluster - The cluster name; use one name per set of hosts.
 */
export async function slipwayPass(
  bench: BenchSite,
  cluster: string,
  hosts: readonly Machine[],
  until: 'prepared' | 'ready',
): Promise<PassReport> {
  const file = join(bench.folder, `${cluster}.yaml`)
  writeFileSync(file, benchSpec(cluster, hosts, bench.site))
  const said = await run(process.execPath, [PROGRAM, bench.runnerYaml, cluster, file, until])
  return JSON.parse(said.trim().split('\n').at(-1) ?? '') as PassReport
}
