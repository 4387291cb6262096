import { tmpdir } from 'node:os'
import { expect, test } from 'vitest'
import { webServer } from '../../../sim/git/web-server.ts'
import { storeFacts } from '../../../src/app/runner-api/upload-facts.ts'
import { clusterStatus } from '../../../src/app/status/status.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { buildHandler } from '../../../src/http/handler.ts'
import { slipway } from '../cli/console.ts'
import { finishRun, withCores } from './built-cluster.ts'
import { emptyFacts, enrolled, numbered } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { jobOf, merged } from './scenario.ts'

async function built() {
  const h = await harness()
  const runner = await enrolled(h)
  const number = await merged(h)
  const facts = await finishRun(h, runner)
  const drift = async () => (await clusterStatus(h.app))[0]?.drift
  const upload = async (observed: Facts) => {
    h.advance(600_000)
    expect((await runner.facts({ ...observed, takenAt: await h.app.store.now() })).status).toBe(200)
    await h.drain()
    return drift()
  }
  return { h, runner, number, facts, drift, upload }
}

test('records what differs and since when, until the cluster matches its spec again', async () => {
  const { h, number, facts, drift, upload } = await built()
  expect(await drift()).toBeUndefined()
  const first = await upload(withCores(facts, 'w-1', 2))
  expect(first).toMatchObject({
    differences: [
      { machine: 'w-1', summary: expect.stringContaining('cores'), keep: expect.stringContaining('w-1.cores 2`') },
    ],
    remedy: expect.stringContaining(`\`/slipway plan home\` on pull request #${number}`),
  })
  const second = await upload(withCores(withCores(facts, 'w-1', 2), 'cp-1', 2))
  expect(second).toMatchObject({ since: first?.since, differences: [{ machine: 'cp-1' }, { machine: 'w-1' }] })
  expect(await jobOf(h)).toMatchObject({ state: 'succeeded' })
  expect(await upload(facts)).toBeUndefined()
})

test('a change in free memory is neither drift nor a reason to plan again', async () => {
  const { h, facts, upload } = await built()
  const withFree = (freeMemoryMiB: number): Facts => ({
    ...facts,
    capacity: { 'lab/pve1': { freeMemoryMiB, storages: {} } },
  })
  expect(await upload(withFree(0))).toBeUndefined()
  const { repo, facts: stored } = (await clusterStatus(h.app))[0]!
  const store = (next: Facts) => storeFacts(h.app, repo, stored!.runner, { ...next, takenAt: stored!.takenAt })
  expect(await store(withFree(512))).toBe(false)
  expect(await store(withCores(facts, 'w-1', 2))).toBe(true)
})

test('the commands in the remedy queue the correcting run', async () => {
  const { h, runner, number, facts, upload } = await built()
  const drifted = withCores(facts, 'w-1', 2)
  const commands = [...(await upload(drifted))!.remedy.matchAll(/`(.+?)`/g)].map(([, command]) => command!)
  for (const command of commands) {
    h.advance(1_000)
    await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', command) })
    if (command.includes('plan')) await upload(drifted)
  }
  expect((await runner.take()).order).toMatchObject({ cluster: 'home', pull: number })
})

test('a run that waits shows its plan, and how to keep a size that was set in Proxmox', async () => {
  const { h, number, facts, upload } = await built()
  const seen = withCores(facts, 'w-1', 2)
  const { vm } = facts.machines['w-1']!
  const resized = { ...seen.machines['w-1']!.vm!, resizedFrom: { cores: vm!.cores, memoryMiB: vm!.memoryMiB } }
  await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway plan') })
  await upload({ ...seen, machines: { ...seen.machines, 'w-1': { ...seen.machines['w-1']!, vm: resized } } })
  expect(h.forge.comments.get(`${number}/run`)).toMatch(
    /: waiting\n.*\| `w-1` \| 2 → \d cores.*`resize-vm`.*undoes that.*`slipway config set home machines.w-1.cores 2`.*Next:/s,
  )
})

test('status prints the drift that the app recorded', async () => {
  const { h, facts, upload } = await built()
  await upload(withCores(facts, 'w-1', 2))
  const adminToken = 'a'.repeat(32)
  const handler = buildHandler(h.app, { adminToken })
  await using server = await webServer((request) => handler.fetch(request))
  const { out } = await slipway(tmpdir(), ['status', '--admin-url', `http://127.0.0.1:${server.port}`], {
    environment: { SLIPWAY_ADMIN_TOKEN: adminToken },
  })
  expect(out).toMatch(
    /home has drifted from its spec since 2026-11-21 12:10 UTC.*\n +w-1: .*\n +→ Comment `\/slipway plan home`/,
  )
})

test('an unreachable API neither starts nor ends drift', async () => {
  const { facts, upload } = await built()
  const { kubernetes: _, ...rest } = facts
  expect(await upload({ ...rest, apiSilent: true })).toBeUndefined()
  const drift = await upload(withCores(facts, 'w-1', 2))
  expect(await upload({ ...rest, apiSilent: true })).toEqual(drift)
})

test('certificates that are due for renewal are not drift', async () => {
  const { facts, upload } = await built()
  const cp = facts.machines['cp-1']!
  const expiring = { ...cp, host: { ...cp.host!, certificatesUntil: '2026-11-25' } }
  expect(await upload({ ...facts, machines: { ...facts.machines, 'cp-1': expiring } })).toBeUndefined()
})

test('a queued, running or failed change is not drift', async () => {
  const { h, runner, facts, drift, upload } = await built()
  await merged(h, { branch: 'more', spec: homeSpec(['w-1', 'w-2']) })
  expect([await upload(facts), (await jobOf(h))?.state]).toEqual([undefined, 'queued'])
  const { order, fence } = await runner.take()
  await h.drain()
  expect(await drift()).toBeUndefined()
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'stopped', notes: [] }]))
  expect([await upload(withCores(facts, 'w-1', 2)), (await jobOf(h))?.state]).toEqual([undefined, 'stopped'])
})

test('facts from before a run ended are not compared', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await runner.facts(emptyFacts('home'))
  await merged(h)
  const { order, fence } = await runner.take()
  h.advance(1_000)
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
  await h.drain()
  const [status] = await clusterStatus(h.app)
  expect([status?.job?.state, status?.drift]).toEqual(['succeeded', undefined])
})
