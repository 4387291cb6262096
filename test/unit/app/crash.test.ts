import { describe, expect, test } from 'vitest'
import type { Store } from '../../../src/ports/store.ts'
import { memoryStore } from '../../support/memory-store.ts'
import { enrolled, type FakeRunner, numbered } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, pullRequestOf, SPEC } from './scenario.ts'
import { ALL } from '../../support/wide-run.ts'

/** The sample crashes after every fourth write. */
const STRIDE = ALL ? 1 : 4

class Crash extends Error {
  override readonly name = 'Crash'
}

interface CrashingStore extends Store {
  /** Counts writes from here on. */
  arm(): void
  dead(): boolean
  /** Simulates a restart. */
  revive(): void
  writes(): number
}

/** A store whose process dies right after its n-th write, before it sees the result. Later reads fail too. */
function crashingStore(store: Store, at: number): CrashingStore {
  let writes = 0
  let armed = false
  let dead = false
  const alive = (): void => {
    if (dead) throw new Crash('the process is gone')
  }
  const write = async <T>(work: () => Promise<T>): Promise<T> => {
    alive()
    if (!armed) return work()
    writes += 1
    dead = writes === at
    const result = await work()
    alive()
    return result
  }
  return {
    get: async (key) => (alive(), store.get(key)),
    list: async (prefix, options) => (alive(), store.list(prefix, options)),
    now: async () => (alive(), store.now()),
    put: (key, value, expected, options) => write(() => store.put(key, value, expected, options)),
    delete: (key, expected) => write(() => store.delete(key, expected)),
    arm() {
      armed = true
    },
    dead: () => dead,
    revive() {
      dead = false
    },
    writes: () => writes,
  }
}

/** Advances past all leases, retries and catch-ups. It does not resume work as a start does: another replica takes over. */
async function recover(h: Harness): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    restart(h)
    h.advance(400_000)
    await attempt(() => h.drain())
    await attempt(() => h.drain())
  }
  restart(h)
}

/** What users see, without random IDs. */
async function visibleState(h: Harness) {
  const job = await jobOf(h)
  const pull = await pullRequestOf(h, 1)
  return {
    state: job?.state,
    digest: job?.order.planDigest,
    pull: job?.order.pull,
    linked: pull?.jobs['home'] === job?.order.id,
    commits: h.forge.writes.filter((write) => write.startsWith('commit')).length,
    comments: [...h.forge.comments.keys()].sort(),
    deployment: h.forge.deployments.at(-1)?.state,
    check: h.forge.checks.get(h.forge.head('add-home'))?.state,
    inbox: (await h.store.list('inbox/')).length,
  }
}

interface Scenario {
  readonly name: string
  play(h: Harness, runner: FakeRunner): Promise<void>
}

async function planAndMerge(h: Harness): Promise<void> {
  h.forge.push('add-home', { [SPEC]: homeSpec() })
  const number = h.forge.open('add-home')
  await attempt(() => h.deliver({ kind: 'pull-changed', number }))
  await attempt(() => h.drain())
  await recoverIfDead(h)
  h.forge.merge(number)
  await attempt(() => h.deliver({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') }))
  await attempt(() => h.deliver({ kind: 'pull-changed', number }))
  await attempt(() => h.drain())
}

/** The runner resends unacknowledged events, as the real one does. */
async function run(h: Harness, runner: FakeRunner): Promise<void> {
  await planAndMerge(h)
  await recover(h)
  let taken: Awaited<ReturnType<typeof runner.take>> | undefined
  for (let tries = 0; tries < 3 && !taken; tries += 1) {
    taken = await runner.take().catch(() => undefined)
    await recoverIfDead(h)
  }
  const { order, fence } = taken!
  const report = numbered([
    { kind: 'started', runner: 'closet', steps: 1 },
    { kind: 'step-done', step: 'create-vm/cp-1', outcome: 'applied', tookMs: 5 },
    { kind: 'finished', outcome: 'succeeded', notes: [] },
  ])
  for (let tries = 0; tries < 3; tries += 1) {
    const answer = await runner.events(order.id, fence, report, 'printed\n').catch(() => undefined)
    await attempt(() => h.drain())
    if (answer?.status === 200) break
    await recoverIfDead(h)
  }
}

async function attempt(work: () => Promise<unknown>): Promise<void> {
  await work().catch((error: unknown) => {
    if (!(error instanceof Crash)) throw error
  })
}

const stores = new WeakMap<Store, CrashingStore>()

/** Returns whether there was a crash. */
function restart(h: Harness): boolean {
  const store = stores.get(h.store)
  if (!store?.dead()) return false
  store.revive()
  return true
}

async function recoverIfDead(h: Harness): Promise<void> {
  if (restart(h)) await recover(h)
}

async function reported(story: Scenario, at: number) {
  let store: CrashingStore | undefined
  const h = await harness({
    store: (now) => {
      store = crashingStore(memoryStore(now), at)
      return store
    },
  })
  stores.set(h.store, store!)
  const runner = await enrolled(h)
  await h.restart()
  store!.arm()
  await story.play(h, runner)
  const writes = store!.writes()
  await recoverIfDead(h)
  await recover(h)
  return { picture: await visibleState(h), writes, log: h.logged }
}

const scenarios: Scenario[] = [
  { name: 'a pull request is planned and merged', play: planAndMerge },
  { name: 'a job is claimed, reported and finished', play: run },
]

describe.each(scenarios)('when $name', (story) => {
  test('converges to the same state after a crash at any write', async () => {
    const whole = await reported(story, 0)
    expect(whole.picture).toMatchObject({ inbox: 0, linked: true, commits: 1, check: 'success' })
    expect(whole.writes).toBeGreaterThan(15)
    for (let at = 1; at <= whole.writes; at += STRIDE) {
      const { picture: end, log } = await reported(story, at)
      expect(end, `crash after write ${at}:\n${log.join('\n')}`).toEqual(whole.picture)
    }
  })
})
