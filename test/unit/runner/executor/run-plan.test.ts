import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Actions } from '../../../../runner/executor/action.ts'
import type { Journal } from '../../../../runner/executor/journal.ts'
import { memoryJournal } from './memory-journal.ts'
import { runPlan, type RunOutcome } from '../../../../runner/executor/run-plan.ts'
import { finalizePlan, type Plan } from '../../../../src/core/model/plan.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { RunEventBody } from '../../../../src/core/model/run-event.ts'
import type { PlannedStep } from '../../../../src/core/model/step.ts'

/** Fake machines that count their changes, to detect an effect that is applied twice. */
interface World {
  readonly done: Map<string, number>
  running: Set<string>
  most: number
}

function step(name: string, after: readonly string[] = [], uses: readonly string[] = []): PlannedStep {
  return {
    id: `start-vm/${name}`,
    step: { kind: 'start-vm', connection: 'lab', machine: name, vmid: 1, mark: 'm' },
    after: after.map((id) => `start-vm/${id}`),
    machine: name,
    impact: 'nothing',
    summary: '',
    uses,
  }
}
const plan = (...steps: readonly PlannedStep[]): Plan =>
  finalizePlan({ cluster: 'c', steps, machines: [], destroys: [], specDigest: '' })
const clock = { now: () => 0, sleep: async () => undefined }

function world(
  overrides: Partial<{
    apply: (name: string, w: World) => Promise<void>
    check: (name: string, w: World) => 'needed' | 'done'
  }> = {},
) {
  const w: World = { done: new Map(), running: new Set(), most: 0 }
  const startVm = {
    timeoutMs: 5_000,
    check: async ({ machine }: { machine: string }) =>
      overrides.check?.(machine, w) ?? ((w.done.get(machine) ?? 0) > 0 ? ('done' as const) : ('needed' as const)),
    apply: async ({ machine }: { machine: string }) => {
      w.running.add(machine)
      w.most = Math.max(w.most, w.running.size)
      try {
        await new Promise((resolve) => setImmediate(resolve))
        if (overrides.apply !== undefined) await overrides.apply(machine, w)
        else w.done.set(machine, (w.done.get(machine) ?? 0) + 1)
      } finally {
        w.running.delete(machine)
      }
    },
  }
  return { w, actions: { 'start-vm': startVm } as unknown as Actions<null> }
}

function run(
  p: Plan,
  actions: Actions<null>,
  options: {
    readonly journal?: Journal
    readonly signal?: AbortSignal
    readonly events?: RunEventBody[]
    readonly optional?: ReadonlySet<string>
    readonly away?: ReadonlySet<string>
  } = {},
): Promise<RunOutcome> {
  return runPlan({
    job: 'j',
    plan: p,
    actions,
    lan: null,
    journal: options.journal ?? memoryJournal(),
    clock,
    emit: (event) => void options.events?.push(event),
    signal: options.signal ?? new AbortController().signal,
    optional: options.optional ?? new Set(),
    away: options.away ?? new Set(),
  })
}

test('runs steps in dependency order and independent steps in parallel', async () => {
  const { w, actions } = world()
  const events: RunEventBody[] = []
  expect(await run(plan(step('a'), step('b'), step('c', ['a', 'b'])), actions, { events })).toEqual({
    outcome: 'succeeded',
  })
  expect(w.most).toBe(2)
  const order = events.filter((event) => event.kind === 'step-done').map((event) => event.step)
  expect(order.at(-1)).toBe('start-vm/c')
})

test('runs a dozen steps at once but limits larger plans', async () => {
  const machines = (count: number) => Array.from({ length: count }, (_, n) => step(`m${n}`))
  const few = world()
  await run(plan(...machines(12)), few.actions)
  expect(few.w.most).toBe(12)
  const many = world()
  await run(plan(...machines(100)), many.actions)
  expect(many.w.most).toBe(16)
})

test('limits concurrent steps per storage', async () => {
  const { w, actions } = world()
  await run(plan(...['a', 'b', 'c', 'd', 'e'].map((name) => step(name, [], ['storage:pve1/local']))), actions)
  expect(w.most).toBe(2)
})

test('does not apply a step that is already done', async () => {
  const { w, actions } = world()
  w.done.set('a', 1)
  const events: RunEventBody[] = []
  await run(plan(step('a')), actions, { events })
  expect(w.done.get('a')).toBe(1)
  expect(events.at(-1)).toMatchObject({ kind: 'step-done', outcome: 'already' })
})

test('starts no step after a failure, and lets running steps finish', async () => {
  const { w, actions } = world({
    apply: async (name, world_) => {
      if (name === 'bad') throw new Problem({ code: 'x.bad', what: 'no', retry: 'never' })
      await new Promise((resolve) => setTimeout(resolve, 5))
      world_.done.set(name, 1)
    },
  })
  const outcome = await run(plan(step('bad'), step('slow'), step('after-slow', ['slow'])), actions)
  expect(outcome).toMatchObject({ outcome: 'stopped', failed: [{ step: 'start-vm/bad' }] })
  expect([...w.done.keys()]).toEqual(['slow'])
})

test('checks before retrying when a result is lost', async () => {
  const { w, actions } = world({
    apply: async (name, world_) => {
      world_.done.set(name, (world_.done.get(name) ?? 0) + 1)
      throw new Error('socket hang up')
    },
  })
  expect(await run(plan(step('a')), actions)).toEqual({ outcome: 'succeeded' })
  expect(w.done.get('a')).toBe(1)
})

test('retries a transient problem a bounded number of times', async () => {
  let calls = 0
  const { actions } = world({
    apply: async () => {
      calls++
      throw new Problem({ code: 'x.busy', what: 'locked', retry: 'now' })
    },
  })
  expect(await run(plan(step('a')), actions)).toMatchObject({ outcome: 'stopped' })
  expect(calls).toBe(4)
})

test('fails a step whose apply succeeds without effect', async () => {
  const { actions } = world({ apply: async () => undefined })
  expect(await run(plan(step('a')), actions)).toMatchObject({
    outcome: 'stopped',
    failed: [{ problem: { code: 'engine.not-done' } }],
  })
})

test('checks again for a delayed result without applying again', async () => {
  let looks = 0
  const { w, actions } = world({ check: () => (++looks > 2 ? 'done' : 'needed') })
  expect(await run(plan(step('a')), actions)).toEqual({ outcome: 'succeeded' })
  expect(w.done.get('a')).toBe(1)
})

test('starts no step after a cancellation', async () => {
  const abort = new AbortController()
  const { w, actions } = world({
    apply: async (name, world_) => {
      world_.done.set(name, 1)
      abort.abort()
    },
  })
  expect(await run(plan(step('a'), step('b', ['a'])), actions, { signal: abort.signal })).toEqual({
    outcome: 'cancelled',
  })
  expect([...w.done.keys()]).toEqual(['a'])
})

test('secrets do not reach events', async () => {
  const { actions } = world({
    apply: async () => {
      throw new Error('denied for glpat-abcdefghijklmnop1234')
    },
  })
  const events: RunEventBody[] = []
  await run(plan(step('a')), actions, { events })
  expect(JSON.stringify(events)).not.toContain('glpat-abc')
})

describe('a crash at every point of the journal', () => {
  const graph = [step('a'), step('b', ['a']), step('c', ['a']), step('d', ['b', 'c'])]
  test('is followed by a run that reaches the same state without duplicates', async () => {
    for (let crashAt = 1; crashAt <= graph.length * 2; crashAt++) {
      const { w, actions } = world()
      const inner = memoryJournal()
      let writes = 0
      const crashing: Journal = {
        ...inner,
        record: async (entry) => {
          if (++writes === crashAt) throw new Error('power loss')
          await inner.record(entry)
        },
      }
      await expect(run(plan(...graph), actions, { journal: crashing })).rejects.toThrow('power loss')
      expect(await run(plan(...graph), actions, { journal: inner })).toEqual({ outcome: 'succeeded' })
      expect([...w.done.values()]).toEqual([1, 1, 1, 1])
    }
  })
})

test('completes any graph, running each step after its dependencies', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.array(fc.nat(20), { maxLength: 4 }), { minLength: 1, maxLength: 20 }),
      async (shape) => {
        const steps = shape.map((after, i) =>
          step(
            `s${i}`,
            after.filter((j) => j < i).map((j) => `s${j}`),
          ),
        )
        const { actions } = world()
        const events: RunEventBody[] = []
        expect(await run(plan(...steps), actions, { events })).toEqual({ outcome: 'succeeded' })
        const at = (kind: string, id: string): number =>
          events.findIndex((event) => event.kind === kind && 'step' in event && event.step === id)
        for (const planned of steps)
          for (const before of planned.after)
            expect(at('step-done', before)).toBeLessThan(at('step-started', planned.id))
      },
    ),
    { numRuns: 50 },
  )
})

describe('an unreachable machine', () => {
  const silent = new Problem({ code: 'ssh.unreachable', what: 'nobody answers', retry: 'now' })
  /** Boots during the first `attempts` attempts, then fails `failures` times. */
  const booting = (attempts: number, failures = 0) => {
    let asked = 0
    return world({
      apply: async (name, w) => {
        asked += 1
        if (asked <= attempts) throw silent
        if (asked <= attempts + failures) throw new Problem({ code: 'apt.lock', what: 'busy', retry: 'now' })
        w.done.set(name, 1)
      },
    })
  }

  test('is awaited while it boots, with one progress message', async () => {
    const events: RunEventBody[] = []
    expect(await run(plan(step('w-1')), booting(12, 2).actions, { events })).toEqual({ outcome: 'succeeded' })
    const said = events.flatMap((event) => (event.kind === 'step-progress' ? [event.text] : []))
    expect(said).toEqual(['trying again: nobody answers', 'trying again: busy'])
  })

  test('stops the run if it stays down, and is not awaited if optional', async () => {
    const { w, actions } = booting(100)
    expect(await run(plan(step('w-1')), actions)).toMatchObject({ outcome: 'stopped', failed: [{ problem: silent }] })
    expect(w.done.size).toBe(0)
    const optional = new Set(['laptop'])
    let asked = 0
    const off = world({
      apply: async () => {
        asked += 1
        throw silent
      },
    })
    expect(await run(plan(step('laptop')), off.actions, { optional })).toEqual({ outcome: 'succeeded' })
    expect(asked).toBe(4)
  })
})

test.each(['runner.app-unreachable', 'store.unavailable', 'source.unreachable'])(
  'a step outlasts an outage: %s',
  async (code) => {
    let attempts = 0
    const { actions } = world({
      apply: async (name, w) => {
        attempts += 1
        if (attempts <= 12) throw new Problem({ code, what: 'restarting', retry: 'now' })
        w.done.set(name, 1)
      },
    })
    expect(await run(plan(step('w-1')), actions)).toEqual({ outcome: 'succeeded' })
  },
)

describe('an optional machine', () => {
  const unreachable = new Problem({ code: 'ssh.unreachable', what: 'nobody answers', retry: 'never' })
  const on = (machine: string, name: string, after: readonly string[] = []): PlannedStep => ({
    ...step(name, after),
    machine,
  })
  const laptopIsOff = () =>
    world({
      apply: async (name, w) => {
        if (name.startsWith('laptop')) throw unreachable
        w.done.set(name, 1)
      },
    })

  test('is skipped with all its steps if it goes offline, while the others continue', async () => {
    const { w, actions } = laptopIsOff()
    const events: RunEventBody[] = []
    const p = plan(on('laptop', 'laptop'), on('laptop', 'laptop-2', ['laptop']), on('w-1', 'w-1', ['laptop-2']))
    expect(await run(p, actions, { events, optional: new Set(['laptop']) })).toEqual({ outcome: 'succeeded' })
    expect(w.done.has('w-1')).toBe(true)
    const ends = events.flatMap((event) => (event.kind === 'step-done' ? [[event.step, event.outcome]] : []))
    expect(ends).toEqual([
      ['start-vm/laptop', 'away'],
      ['start-vm/laptop-2', 'away'],
      ['start-vm/w-1', 'applied'],
    ])
  })

  test('is not contacted if it is known to be offline', async () => {
    const { actions } = laptopIsOff()
    const events: RunEventBody[] = []
    const away = new Set(['laptop'])
    await run(plan(on('laptop', 'laptop'), on('w-1', 'w-1')), actions, { events, optional: away, away })
    expect(events.filter((event) => event.kind === 'step-started').map((event) => event.step)).toEqual(['start-vm/w-1'])
  })

  test('keeps the order of the steps before and after its own', async () => {
    const events: RunEventBody[] = []
    const away = new Set(['laptop'])
    const p = plan(on('w-1', 'w-1'), on('laptop', 'laptop', ['w-1']), on('w-2', 'w-2', ['laptop']))
    await run(p, world().actions, { events, optional: away, away })
    expect(events.flatMap((event) => ('step' in event ? `${event.kind} ${event.step}` : []))).toEqual([
      'step-started start-vm/w-1',
      'step-done start-vm/w-1',
      'step-done start-vm/laptop',
      'step-started start-vm/w-2',
      'step-done start-vm/w-2',
    ])
  })

  test('stops the run on other errors, as does an offline required machine', async () => {
    const wrong = world({
      apply: async () => {
        throw new Problem({ code: 'ssh.host-key', what: 'another key', retry: 'never' })
      },
    })
    const optional = new Set(['laptop'])
    expect(await run(plan(on('laptop', 'laptop')), wrong.actions, { optional })).toMatchObject({ outcome: 'stopped' })
    const { actions } = laptopIsOff()
    expect(await run(plan(on('laptop', 'laptop')), actions)).toMatchObject({ outcome: 'stopped' })
  })
})
