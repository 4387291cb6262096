import { load, median, type BenchSite } from './site.ts'
import { slipwayPass } from './runner-pass.ts'

const FEW = 3
const MANY = 10
/** Maximum ratio of the time for ten hosts to the time for three. */
const GOAL = 1.5
/** Alternating passes over each set per round. */
const TURNS = 5

/** Times a no-op pass over three prepared hosts and over ten. */
export async function benchScaling(bench: BenchSite, rounds: number): Promise<void> {
  await using many = await bench.fresh(MANY, 'ten')
  const sets = { few: many.hosts.slice(0, FEW), many: many.hosts }
  // The three hosts are among the ten, so both sets must use one cluster name: a host has only one owner.
  await slipwayPass(bench, 'ten', sets.many, 'prepared')
  const measured = { few: figures(), many: figures() }
  for (let turn = 1; turn <= rounds * TURNS; turn++) {
    for (const set of turn % 2 === 1 ? (['few', 'many'] as const) : (['many', 'few'] as const)) {
      const used = await bench.cpuSeconds(sets[set])
      const report = await slipwayPass(bench, 'ten', sets[set], 'prepared')
      measured[set].hosts.push((await bench.cpuSeconds(sets[set])) - used)
      const changed = report.steps.filter(({ outcome }) => outcome !== 'already')
      if (changed.length > 0 || report.steps.length !== sets[set].length)
        throw new Error(`the second pass made changes: ${JSON.stringify(report.steps)}`)
      measured[set].facts.push(report.factsMs / 1_000)
      measured[set].took.push(report.tookMs / 1_000)
      measured[set].cpu.push(report.cpuMs / 1_000)
      measured[set].peakMiB.push(report.peakMiB)
    }
  }
  console.log(`\nmedians of ${rounds * TURNS} no-op passes, load ${load()}`)
  for (const set of ['few', 'many'] as const) {
    const { facts, took, cpu, hosts, peakMiB } = measured[set]
    console.log(
      `  ${String(sets[set].length).padStart(2)} hosts: facts gathered after ${median(facts).toFixed(2)} s, all settings checked after ${median(took).toFixed(2)} s; ${median(cpu).toFixed(2)} s CPU time in the runner, ${median(hosts).toFixed(2)} s on the hosts; peak memory ${Math.max(...peakMiB).toFixed(0)} MiB`,
    )
  }
  const ratio = (what: keyof Figures): number => median(measured.many[what]) / median(measured.few[what])
  console.log(
    `  ten hosts: ${ratio('facts').toFixed(2)} × three to gather facts, ${ratio('took').toFixed(2)} × in total (${ratio('took') <= GOAL ? 'within' : 'over'} the goal of ${GOAL} ×); runner CPU time ${ratio('cpu').toFixed(2)} ×, host CPU time ${ratio('hosts').toFixed(2)} ×`,
  )
}

interface Figures {
  /** Seconds until facts were gathered, which is all that a pass over an unchanged cluster does. */
  readonly facts: number[]
  /** Seconds until every setting of every host was also checked. */
  readonly took: number[]
  /** CPU seconds of the runner, and of all hosts together. */
  readonly cpu: number[]
  readonly hosts: number[]
  readonly peakMiB: number[]
}

const figures = (): Figures => ({ facts: [], took: [], cpu: [], hosts: [], peakMiB: [] })
