import { join } from 'node:path'
import type { Machine } from '../../lab/machine.ts'
import { manifest } from '../../src/core/gitops/manifest.ts'
import { earlierFlannel } from '../../templates/components/flannel.ts'
import { benchSpec, readBenchSpec } from './bench-spec.ts'
import { load, median, run, seconds, type BenchSite } from './site.ts'
import { slipwayPass, type PassReport } from './runner-pass.ts'

const HOSTS = 3
const GOAL = 0.85

interface Figures {
  readonly first: number[]
  readonly second: number[]
  /** CPU seconds of all hosts in the first pass. */
  readonly cpu: number[]
  /** Measured for Slipway only. */
  readonly peakMiB: number[]
}

/** Times the way from blank hosts to three Ready nodes, with Slipway and with `cluster.sh`. */
export async function benchCluster(bench: BenchSite, rounds: number, together: boolean): Promise<void> {
  const measured = { slipway: figures(), script: figures() }
  const pass = async (name: keyof typeof measured, label: string, hosts: readonly Machine[]): Promise<void> => {
    if (name === 'script') return console.log(`script:\n${await script(bench, hosts)}`)
    const report = await slipwayPass(bench, label, hosts, 'ready')
    measured.slipway.peakMiB.push(report.peakMiB)
    console.log(timeline(label, report))
  }
  const measure = async (round: number, name: keyof typeof measured, hosts: readonly Machine[]): Promise<void> => {
    const label = `bench-${round}`
    const before = load()
    const used = await bench.cpuSeconds(hosts)
    const first = await seconds(() => pass(name, label, hosts))
    const cpu = (await bench.cpuSeconds(hosts)) - used
    const between = load()
    const second = await seconds(() => pass(name, label, hosts))
    measured[name].first.push(first)
    measured[name].second.push(second)
    measured[name].cpu.push(cpu)
    console.log(
      `round ${round}, ${name}: three Ready nodes after ${first.toFixed(1)} s, ${cpu.toFixed(1)} s CPU time; second pass ${second.toFixed(2)} s; load ${before} to ${between}`,
    )
  }

  {
    // Warm the package cache, so that the first method does not pay for the downloads.
    await using one = await bench.fresh(1, 'warm')
    await slipwayPass(bench, 'warm', one.hosts, 'prepared')
  }
  const names = ['slipway', 'script'] as const
  for (let round = 1; round <= rounds; round++) {
    // Reverse the order in every other round.
    const order = round % 2 === 1 ? names : names.toReversed()
    for (const group of together ? [order] : order.map((one) => [one])) {
      await using sets = new AsyncDisposableStack()
      const ready: (() => Promise<void>)[] = []
      for (const [at, name] of group.entries()) {
        const { hosts } = sets.use(await bench.fresh(HOSTS, `${round}-${name}`, at * HOSTS))
        ready.push(() => measure(round, name, hosts))
      }
      await Promise.all(ready.map((start) => start()))
    }
  }

  console.log(`\nmedians of ${rounds}, warm package cache${together ? ', both at the same time' : ''}`)
  for (const name of names) {
    const { first, second, cpu } = measured[name]
    console.log(
      `  ${name.padEnd(8)} ${median(first).toFixed(1)} s (${rangeOf(first, 1)}), ${median(cpu).toFixed(1)} s CPU time; second pass ${median(second).toFixed(2)} s`,
    )
  }
  const { slipway, script: plain } = measured
  const ratios = slipway.first.map((took, round) => took / (plain.first[round] ?? Number.NaN))
  const ratio = median(ratios)
  console.log(
    `  blank hosts to three Ready nodes: ${ratio.toFixed(2)} × the script (${rangeOf(ratios, 2)}; ${ratio <= GOAL ? 'within' : 'over'} the goal of ${GOAL} ×); CPU time ${(median(slipway.cpu) / median(plain.cpu)).toFixed(2)} ×; Slipway's peak memory ${Math.max(...slipway.peakMiB).toFixed(0)} MiB`,
  )
}

const rangeOf = (numbers: readonly number[], digits: number): string =>
  `${Math.min(...numbers).toFixed(digits)} to ${Math.max(...numbers).toFixed(digits)}`

const figures = (): Figures => ({ first: [], second: [], cpu: [], peakMiB: [] })

async function script(bench: BenchSite, hosts: readonly Machine[]): Promise<string> {
  // A user's script would apply upstream's manifest, whose layout the earlier components have.
  const source = earlierFlannel(readBenchSpec('bench', benchSpec('bench', hosts, bench.site))).at(-1)?.component.source
  if (source?.from !== 'objects') throw new Error('no component provides the Flannel manifest')
  return await run(
    'bash',
    [join(import.meta.dirname, 'cluster.sh'), ...hosts.map(({ name, address }) => `${name}=${address}`)],
    '',
    {
      MIRROR: bench.site.files,
      REGISTRY: bench.site.registry,
      FLANNEL: bench.publish('flannel.yaml', manifest(source.objects)),
      KEY: bench.keyFile,
      USER_NAME: hosts[0]?.user ?? '',
    },
  )
}

/** Prints each step's start time and duration, to help find waits. */
function timeline(label: string, { factsMs, tookMs, cpuMs, peakMiB, steps }: PassReport): string {
  const s = (ms: number): string => (ms / 1_000).toFixed(1)
  return [
    `${label}: facts gathered after ${s(factsMs)} s, finished after ${s(tookMs)} s, ${s(cpuMs)} s CPU time, ${peakMiB.toFixed(0)} MiB`,
    ...steps.map(({ id, from, tookMs: took, outcome }) => `  at ${s(from)} s for ${s(took)} s: ${id} ${outcome}`),
  ].join('\n')
}
