import { expect, test } from 'vitest'
import { Problem } from '../../../src/core/base/problem.ts'
import { finishRun } from './built-cluster.ts'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { merged, SPEC } from './scenario.ts'

type Files = Readonly<Record<string, string | null>>

/** Longer than the longest backoff of a delivery. */
const NEXT_TRY_MS = 1_800_001

async function merge(h: Harness, files: Files, branch = `change-${h.forge.head('main')}`): Promise<number> {
  h.forge.push(branch, files)
  const number = h.forge.open(branch)
  await h.hint({ kind: 'pull-changed', number })
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  return number
}

/** Comments the command, and returns the app's comments on that pull request other than the plan. */
async function revert(h: Harness, number: number, author = 'ada'): Promise<string> {
  await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, author, '/slipway revert') })
  return replies(h, number)
}

const replies = (h: Harness, number: number): string =>
  [...h.forge.comments]
    .flatMap(([key, body]) => (key.startsWith(`${number}/`) && !key.endsWith('/plan') ? body : []))
    .join('\n')

const open = (h: Harness) => h.forge.openPullRequests(h.forge.repo)

/** The reply to a revert that must open nothing. */
async function refusal(h: Harness, number: number): Promise<string> {
  const reply = await revert(h, number)
  expect(await open(h)).toEqual([])
  return reply
}

test('opens one pull request however often it is asked, and none once that is merged', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n', 'added.txt': 'a\n' })
  const tip = h.forge.head('main')
  expect(await revert(h, number)).toContain('Opened #2')
  expect(h.forge.head('main')).toBe(tip)
  h.forge.push('main', { 'later.txt': 'l\n' })
  expect(await revert(h, number)).toContain('#2 already undoes')
  expect(await open(h)).toMatchObject([{ number: 2, title: 'Revert "pull 1"' }])
  const commit = h.forge.merge(2)
  expect([h.forge.text(commit, 'README.md'), h.forge.text(commit, 'added.txt')]).toEqual(['# homelab\n', undefined])
  expect(await refusal(h, number)).toContain('already undone')
})

test.each(['commitFiles', 'createPullRequest'] as const)('continues after %s has failed', async (method) => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  h.forge.failNext(method, new Error('the forge is down'))
  await revert(h, number)
  await h.wait(NEXT_TRY_MS)
  expect(replies(h, number)).toContain('Opened #2')
  expect(h.forge.writes.filter((write) => /^(?:branch|commit|pull) /.test(write))).toHaveLength(3)
})

test('needs the permission to apply', async () => {
  const h = await harness()
  const policy = 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { apply: { permission: admin } }\n'
  h.forge.push('main', { 'slipway.policy.yaml': policy })
  h.forge.people.set('bob', 'write')
  const number = await merge(h, { 'README.md': 'new\n' })
  expect(await revert(h, number, 'bob')).toContain('does not allow')
  expect(await open(h)).toEqual([])
  expect(await revert(h, number)).toContain('Opened #2')
})

test('says that an open pull request is not merged', async () => {
  const h = await harness()
  h.forge.push('change', { 'README.md': 'new\n' })
  expect(await revert(h, h.forge.open('change'))).toContain('is not merged')
})

test('names a conflict', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  h.forge.push('main', { 'README.md': 'newer\n' })
  expect(await refusal(h, number)).toContain('`README.md`: has later changes')
})

test.each<[string, Files, Files]>([
  ['revert.unwritable', { 'logo.png': 'a\0b' }, { 'logo.png': null }],
  ['revert.too-large', {}, Object.fromEntries(Array.from({ length: 301 }, (_, at) => [`docs/${at}.md`, 'x']))],
  [
    'revert.too-large',
    Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map((name) => [`${name}.md`, name.repeat(1_000_000)])),
    Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map((name) => [`${name}.md`, null])),
  ],
])('refuses with %s', async (code, before, change) => {
  const h = await harness()
  h.forge.push('main', before)
  expect(await refusal(h, await merge(h, change))).toContain(code)
})

test('refuses a file whose text the forge returns altered', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  const files = new Map([['README.md', { kind: 'text', text: '# h\uFFFDmelab\n', bytes: 10 } as const]])
  h.forge.readBatch = async () => ({ files, remaining: [] })
  expect(await refusal(h, number)).toContain('revert.unwritable')
})

test('opens nothing from a branch that a user has written to', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  h.forge.push(`slipway/revert-1-${h.forge.head('main').slice(0, 12)}`, { 'README.md': '# homelab\n', extra: 'x' })
  expect(await refusal(h, number)).toContain('revert.branch')
})

test('opens nothing from a branch that has the revert and a new symbolic link', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  const head = h.forge.push(`slipway/revert-1-${h.forge.head('main').slice(0, 12)}`, { 'README.md': '# homelab\n' })
  h.forge.listLinks = async (_, commit) => new Map(commit === head ? [['link', 'a'.repeat(40)]] : [])
  expect(await refusal(h, number)).toContain('revert.branch')
})

test("does not take a fork's pull request for its own revert", async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  h.forge.push('slipway/revert-1-fork', { extra: 'x' })
  h.forge.open('slipway/revert-1-fork', { fork: true })
  expect(await revert(h, number)).toContain('Opened #3')
})

test('says so if branch rules reject the commit', async () => {
  const h = await harness()
  const number = await merge(h, { 'README.md': 'new\n' })
  h.forge.failNext('commitFiles', new Problem({ code: 'forge.refused', what: 'unsigned commit', retry: 'later' }))
  expect(await refusal(h, number)).toContain('unsigned commit')
})

test('refuses to undo an age key rotation, by Slipway or by hand', async () => {
  const h = await harness()
  await merged(h)
  const gitops = { engine: 'flux', recipient: 'age1new' } as const
  await (await enrolled(h)).facts({ ...emptyFacts('home'), gitops })
  expect(await refusal(h, await merge(h, { 'a.txt': 'a' }, 'slipway/identity-home-1'))).toContain('rotated an age key')
  h.forge.push('main', { '.sops.yaml': '# age1old\n' })
  expect(await refusal(h, await merge(h, { '.sops.yaml': '# age1new\n' }))).toContain('would lose the age key')
})

test('refuses to undo the creation of a cluster', async () => {
  const h = await harness()
  expect(await refusal(h, await merged(h))).toContain('lifecycle: destroy')
})

test('refuses to undo a Kubernetes upgrade that has run', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  await finishRun(h, runner)
  h.forge.push('main', { [SPEC]: homeSpec().replace('1.36.3', '1.35.7') })
  expect(await refusal(h, await merge(h, { [SPEC]: homeSpec() }))).toContain('plan.downgrade')
})

test('undoes the removal of a VM only while the VM exists', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const facts = await finishRun(h, runner)
  h.forge.push('main', { [SPEC]: homeSpec(['w-1', 'w-2']) })
  const number = await merge(h, { [SPEC]: homeSpec() })
  expect(await refusal(h, number)).toContain('the VM `w-2` of `home` no longer exists')
  await runner.facts({ ...facts, strays: [{ connection: 'lab', node: 'pve1', vmid: 412, name: 'w-2', disks: [] }] })
  expect(await revert(h, number)).toContain('Opened #3')
})

test('names the restore when a destroy is undone after it has run', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h)
  const { takenAt } = await finishRun(h, runner)
  const number = await merge(h, { [SPEC]: homeSpec().replace(/^spec:\n/m, 'spec:\n  lifecycle: destroy\n') })
  const undo = async (branch: string): Promise<string> => {
    h.forge.push(branch, { [SPEC]: homeSpec() })
    const pull = h.forge.open(branch)
    await h.hint({ kind: 'pull-changed', number: pull })
    return h.forge.comments.get(`${pull}/plan`) ?? ''
  }
  expect(await undo('early')).not.toContain('empty cluster')
  await runner.facts(emptyFacts('home', 'closet', takenAt))
  expect(await undo('late')).toMatch(/builds an empty cluster.*`slipway backup restore home`/)
  expect(await revert(h, number)).toMatch(/would build an empty cluster.*slipway backup restore home/s)
})

test('renders the bundle again where reverting it would conflict', async () => {
  const h = await harness()
  await merged(h)
  const withComponents = (components: string): string => `${homeSpec()}  components: { ${components} }\n`
  const original = await h.forge.listFiles(h.forge.repo, h.forge.head('main'), 'clusters/')
  const number = await merge(h, { [SPEC]: withComponents('cert-manager: { issuer: { selfSigned: true } }') })
  const now = await h.forge.listFiles(h.forge.repo, h.forge.head('main'), 'clusters/home/gitops/')
  const changed = [...now].filter(([path, blob]) => original.get(path) !== blob)
  expect(changed).not.toEqual([])
  h.forge.push('main', Object.fromEntries(changed.map(([path]) => [path, '# edited\n'])))
  expect(await revert(h, number)).toContain('Opened #3')
  const [pull] = await open(h)
  expect(await h.forge.listFiles(h.forge.repo, pull!.head, 'clusters/')).toEqual(original)
})

test('the revert of a new app is reviewed as the deletion of its claim', async () => {
  const h = await harness()
  await merged(h)
  const apps = 'clusters/home/apps'
  const claim = 'apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: { name: library, namespace: photos }\n'
  const number = await merge(h, {
    [`${apps}/claim.yaml`]: claim,
    [`${apps}/kustomization.yaml`]: 'resources: [claim.yaml]\n',
  })
  await revert(h, number)
  const [pull] = await open(h)
  await h.hint({ kind: 'pull-changed', number: pull!.number })
  expect(h.forge.comments.get(`${pull!.number}/plan`)).toContain('photos/library')
  expect(h.forge.checks.get(pull!.head)?.state).not.toBe('success')
})
