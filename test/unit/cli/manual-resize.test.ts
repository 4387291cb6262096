import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { planWithFacts } from '../../../src/blueprint/versions.ts'
import { NO_ORIGIN } from '../../../src/cli/workspace/clusters.ts'
import { type Facts, noFacts, type VmFacts } from '../../../src/core/model/facts.ts'
import { withManualResizes } from '../../../src/core/model/manual-resize.ts'
import { starterCluster } from '../../../templates/starters/cluster.ts'
import { applied } from '../core/plan-spec.ts'
import { slipway, temporaryRepository } from './console.ts'

const FILE = 'clusters/home/cluster.yaml'
const TEXT = starterCluster()
const specOf = (text: string) => parseClusterSpec(text, FILE, { repository: NO_ORIGIN }).spec!
const planOf = (text: string, facts: Facts) => planWithFacts(specOf(text), facts).plan!
const running = applied(planOf(TEXT, noFacts('home')), noFacts('home'))

/** The facts that a runner gathers when w-1 has this size. */
function gathered(size: Partial<VmFacts>, before = running, text = TEXT): Facts {
  const machine = running.machines['w-1']!
  const machines = { ...running.machines, 'w-1': { ...machine, vm: { ...machine.vm!, ...size } } }
  return { ...running, machines: withManualResizes(specOf(text), machines, before) }
}
const commandsIn = (text: string, facts: Facts): readonly string[] =>
  [...(planOf(text, facts).notes ?? []).join().matchAll(/`slipway (config set .+?)`/g)].map(([, words]) => words!)

test.each([{ memoryMiB: 16_384 }, { cores: 6, memoryMiB: 9000 }])(
  "the commands in the plan's note keep the size %j of a VM in a range",
  async (size) => {
    using repository = temporaryRepository()
    mkdirSync(join(repository.folder, 'clusters/home'), { recursive: true })
    writeFileSync(join(repository.folder, FILE), TEXT)
    const facts = gathered(size, gathered(size))
    expect(planOf(TEXT, facts).steps).not.toEqual([])
    for (const command of commandsIn(TEXT, facts)) await slipway(repository.folder, command.split(' '))
    const kept = readFileSync(join(repository.folder, FILE), 'utf8')
    expect([planOf(kept, facts).steps, commandsIn(kept, facts)]).toEqual([[], []])
  },
)

test('a size that the spec changes is not called an edit in Proxmox', () => {
  const edited = TEXT.replace('cores: 4', 'cores: 8')
  expect(gathered({}, running, edited)).toEqual(running)
  expect(gathered({ cores: 8 }, running, edited).machines['w-1']?.vm).not.toHaveProperty('resizedFrom')
  expect(commandsIn(edited, gathered({ memoryMiB: 16_384 }))).toEqual(['config set home machines.w-1.memory 16GiB'])
})
