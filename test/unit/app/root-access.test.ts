import { expect, test } from 'vitest'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { jobOf, merged, pullRequestOf } from './scenario.ts'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl mallory'
const RECIPIENT = `age1${'q'.repeat(58)}`
const MIRROR = "  mirrors: { packages: { 'https://download.docker.com': 'http://mirror.example/d' } }\n"

/** A cluster whose spec was on the default branch before Slipway was installed. */
async function existing(spec = homeSpec()): Promise<Harness> {
  const h = await harness()
  const commit = h.forge.push('main', { 'clusters/home/cluster.yaml': spec })
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
  return h
}

test.each([
  ['mirror', `${homeSpec()}${MIRROR}`, 'http://mirror.example/d'],
  ['authorized key', homeSpec().replace('vmbr0,', `vmbr0, authorizedKeys: ['${KEY}'],`), KEY],
  ['package', homeSpec().replace('containerd }', 'containerd, packages: [telnetd] }'), 'telnetd'],
  ['image', homeSpec().replace('debian-13', 'debian-12'), 'debian-12'],
  ['backup recipient', `${homeSpec()}  backup: { etcd: { recipients: [${RECIPIENT}] } }\n`, RECIPIENT],
])('a changed %s is named and waits for approval on an existing cluster', async (_, spec, named) => {
  const h = await existing()
  const number = await merged(h, { spec })
  expect(h.forge.comments.get(`${number}/plan`)).toContain(named)
  expect((await pullRequestOf(h, number))?.comment).toContain('then comment `/slipway apply`')
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { what: expect.stringContaining(named) } })
  await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway apply') })
  expect(await jobOf(h)).toMatchObject({ state: 'queued' })
})

test('a second merge does not carry an unapproved mirror with it', async () => {
  const h = await existing()
  await merged(h, { spec: `${homeSpec()}${MIRROR}` })
  const number = await merged(h, { spec: `${homeSpec(['w-1', 'w-2'])}${MIRROR}`, branch: 'more' })
  expect((await pullRequestOf(h, number))?.comment).toContain('then comment `/slipway apply`')
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'policy.merge' } })
})

test('a mirror that a run has used does not hold back later merges', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await runner.facts(emptyFacts('home'))
  const number = await merged(h, { spec: `${homeSpec()}${MIRROR}` })
  expect(h.forge.comments.get(`${number}/plan`)).toContain('`http://mirror.example` uses plain HTTP')
  await runner.poll()
  expect(await jobOf(h)).toMatchObject({ state: 'running' })
  const next = await merged(h, { spec: `${homeSpec(['w-1', 'w-2'])}${MIRROR}`, branch: 'more' })
  expect((await pullRequestOf(h, next))?.comment).toContain('merge this pull request to apply the plan')
  const removal = await merged(h, { spec: homeSpec(['w-1', 'w-2']), branch: 'less' })
  expect((await pullRequestOf(h, removal))?.comment).toContain('then comment `/slipway apply`')
})
