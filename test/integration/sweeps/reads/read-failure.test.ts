import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { byCodeUnit } from '../../../../src/core/base/order.ts'
import { ALL } from '../../../support/wide-run.ts'
import { SEQUENTIAL } from '../crash-injector.ts'
import { type Command, COMMANDS, type Outcome } from './commands.ts'
import type { Fault, Read } from './replay.ts'
import { machineLine, type SweptCluster, sweptCluster } from './swept-cluster.ts'

const FAILURES: Readonly<Record<Read['source'], Readonly<Record<Fault['lasts'], readonly Fault['kind'][]>>>> = {
  // An API server forbids everything while it starts. For Proxmox, a 403 is final.
  kubernetes: { once: ['closed', 503, 403], 'for good': ['closed', 500, 403] },
  proxmox: { once: ['closed', 503], 'for good': ['closed', 500, 403] },
  ssh: { once: ['closed', 'exits 1', 'truncated'], 'for good': ['closed', 'exits 1', 'truncated'] },
}

const HEALTHY = 'a healthy cluster'
const STATES: Readonly<Record<string, (built: string) => string>> = {
  [HEALTHY]: (built) => built,
  'a pending removal': (built) =>
    built.replace(machineLine('w-2', 405), '').replace(machineLine('cp-3', 403), machineLine('cp-4', 406)),
}

/** A prime, so that the samples spread over the reads and the kinds of failure. */
const SAMPLE_STRIDE = 37

let cluster: SweptCluster
beforeAll(async () => {
  cluster = await sweptCluster()
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

const attempt = (command: Command, fault?: Fault) =>
  cluster.attempt(() => command.run(cluster, fault?.reads[0]), fault, command.stopped)

/** Different reads fail once in the same run, since none of them may change the result. Each fails for good on its own. */
function faultsOf(all: readonly Read[], offset: number): readonly Fault[] {
  const sorted = all.toSorted((a, b) => byCodeUnit(a.name, b.name) || a.nth - b.nth)
  return [...Map.groupBy(sorted, ({ source }) => source)].flatMap(([source, reads]) => {
    const faults = (lasts: Fault['lasts'], groups: readonly (readonly Read[])[]): readonly Fault[] =>
      groups.flatMap((group) => FAILURES[source][lasts].map((kind) => ({ reads: group, kind, lasts })))
    const once = faults('once', [...Map.groupBy(reads, ({ nth }) => nth).values()])
    const forGood = faults(
      'for good',
      reads.map((read) => [read]),
    )
    if (ALL) return [...once, ...forGood]
    // The gate tries one fault of each duration, and a different one for each command.
    return [once[offset % FAILURES[source].once.length]!, forGood[(offset * SAMPLE_STRIDE) % forGood.length]!]
  })
}

type Result = Outcome & { readonly changes: readonly string[] }

/** The rule that a result breaks, if any. */
function brokenRule(clean: Result, failed: Result, { lasts }: Fault): string | undefined {
  if (isDeepStrictEqual(failed, clean)) return undefined
  if (lasts === 'once') return 'a failure in passing changes the result'
  if (failed.unknowns.every((one) => clean.unknowns.includes(one))) return 'it does not name what is unknown'
  if (failed.exit === 0 && clean.exit !== 0) return 'knowing less makes it exit 0'
  // A run that gives up takes back its own cordon.
  const isUndo = (one: string): boolean => one.startsWith('uncordon ') && failed.changes.includes(one.slice(2))
  if (failed.changes.some((one) => !clean.changes.includes(one) && !isUndo(one)))
    return 'knowing less makes it change more'
  return undefined
}

describe.each(Object.entries(STATES))('with %s', (state, edit) => {
  beforeAll(() => cluster.merge(edit(cluster.built)))

  // The gate runs each command in one of the two states.
  const commands = COMMANDS.filter((_, at) => ALL || at % 2 === (state === HEALTHY ? 0 : 1))

  test.for(commands)('$title gives the same result or names what it could not read', SEQUENTIAL, async (command) => {
    // The first run fills the recording. Its reads can finish in any order.
    await attempt(command)
    const clean = await attempt(command)
    expect(Object.values(clean.result).map(({ exit }) => exit)).toEqual(command.exits[state === HEALTHY ? 0 : 1])
    expect(Object.values(clean.result).flatMap(({ unknowns }) => unknowns)).toEqual([])
    expect(clean.reads).not.toEqual([])
    const broken: string[] = []
    for (const fault of faultsOf(clean.reads, COMMANDS.indexOf(command) + (state === HEALTHY ? 0 : COMMANDS.length))) {
      const { result, reads, changes } = await attempt(command, fault)
      expect(reads).toContainEqual(fault.reads[0])
      const names = fault.reads.map(({ name, nth }) => `${name} (${nth})`).join(', ')
      for (const [part, outcome] of Object.entries(result)) {
        const rule = brokenRule({ ...clean.result[part]!, changes: clean.changes }, { ...outcome, changes }, fault)
        if (rule !== undefined) broken.push(`${part}: ${rule}: ${fault.kind} ${fault.lasts}: ${names}`)
      }
    }
    expect(broken).toEqual([])
  })
})
