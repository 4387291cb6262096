import { expect, test } from 'vitest'
import { abandonPlan } from '../../../src/app/pull-requests/abandon-plan.ts'
import { planMergeQueueCommit } from '../../../src/app/pull-requests/plan-merge-queue.ts'
import { digest } from '../../../src/core/base/canonical.ts'
import { secretPlaces } from '../../../src/core/gitops/hidden-values.ts'
import {
  type ObjectsPreview,
  PREVIEW_LIMITS,
  PREVIEW_WAIT_MINUTES,
  type PreviewedRelease,
  type PreviewResult,
} from '../../../src/core/model/previews/preview.ts'
import { RunnerPolicy } from '../../../src/core/model/runner-policy.ts'
import { PreviewRequest } from '../../../src/core/protocol/wire.ts'
import { RunnerConfigDocument } from '../../../runner/config.ts'
import { deployment, type Files } from '../../support/manifests.ts'
import { finishRun } from './built-cluster.ts'
import { enrolled } from './fake-runner.ts'
import { harness, homeSpec } from './harness.ts'
import { merged, pullRequestOf } from './scenario.ts'

const APPS = 'clusters/home/apps'
const RELEASE = `${APPS}/immich.yaml`
const POLICY = 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { destroy: { approvals: 1, coolingOff: 0s } }\n'
const WAIT_MS = PREVIEW_WAIT_MINUTES * 60_000

const release = (version: string, values = '{ persistence: { enabled: true } }'): Files => ({
  [RELEASE]: `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: immich, namespace: photos }
spec:
  chart: { spec: { chart: immich, version: ${version}, sourceRef: { kind: HelmRepository, name: immich } } }
  values: ${values}
`,
})
/** The review takes this for a possible loss. */
const GUESSED = release('1.9.0', '{ persistence: { enabled: false } }')

const LIBRARY = {
  kind: 'PersistentVolumeClaim',
  name: 'photos/immich-library',
  size: '500Gi',
  certain: true,
  detail: 'with its data',
}

const result = (fields: Partial<PreviewedRelease> = {}, more: Partial<ObjectsPreview> = {}): ObjectsPreview => ({
  kind: 'objects',
  releases: [
    {
      id: digest(['HelmRelease.helm.toolkit.fluxcd.io/photos/immich']),
      name: 'photos/immich',
      file: RELEASE,
      losses: [],
      notes: [],
      isExact: true,
      ...fields,
    },
  ],
  omittedReleases: 0,
  changes: { objects: [], omitted: 0 },
  ...more,
})
const LOSES = result({ losses: [LIBRARY] })

/** A running cluster with one release, and a runner with these switches. */
async function running(switches: object = { charts: true, dryRun: true }) {
  const h = await harness()
  h.forge.people.set('ada', 'write')
  const runner = await enrolled(h)
  h.forge.push('main', { ...release('1.9.0'), [`${APPS}/web.yaml`]: deployment(), 'slipway.policy.yaml': POLICY })
  await merged(h)
  await finishRun(h, runner)
  const poll = async (previews = switches, clusters = ['home']) => {
    const policy = RunnerPolicy.parse(RunnerConfigDocument.parse({ clusters, previews }))
    const { body } = await runner.poll({ config: { policy, enrolledAs: {} }, clusters })
    await h.drain()
    return body.preview
  }
  await poll()
  const take = async (): Promise<PreviewRequest> => PreviewRequest.parse(await poll())
  const send = ({ repository, pull, id }: PreviewRequest, body: PreviewResult) =>
    runner.ask('/runner/v1/previews', { repository, pull, id, result: body })
  async function propose(files: Files = release('2.0.1'), fork = false) {
    h.forge.push('change', files)
    const number = h.forge.open('change', { fork })
    await h.hint({ kind: 'pull-changed', number })
    return {
      number,
      check: () => h.forge.checks.get(h.forge.head('change')),
      comment: () => h.forge.comments.get(`${number}/plan`) ?? '',
      async say(text: string) {
        await h.wait(60_000)
        await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', text) })
      },
      async push(more: Files) {
        h.forge.push('change', more)
        await h.hint({ kind: 'pull-changed', number })
      },
    }
  }
  async function answer(body: PreviewResult, request?: PreviewRequest): Promise<void> {
    expect((await send(request ?? (await take()), body)).status).toBe(200)
    await h.drain()
  }
  const pushToMain = (files: Files) =>
    h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.push('main', files) })
  return { h, poll, take, send, answer, propose, pushToMain }
}

test('a rendered loss comes first and needs approval, then the rejections, the table and what was not checked', async () => {
  const { propose, answer } = await running()
  const pull = await propose()
  expect(pull.check()?.state).toBe('pending')
  expect(pull.comment()).toContain('Rendering `photos/immich` is under way')

  const object = { kind: 'Deployment', namespace: 'photos', name: 'immich-server' }
  const image = { path: 'image', label: 'image', topic: 'image', before: 'immich:v1', after: 'immich:v2' } as const
  await answer({
    ...LOSES,
    changes: { objects: [{ ...object, change: 'changed', fields: [image], omitted: 0 }], omitted: 0 },
    dryRun: {
      accepted: 0,
      omitted: 0,
      findings: [
        { object, outcome: 'rejected', reason: 'immutable', fields: ['spec.selector'] },
        { object: { ...object, kind: 'Secret' }, outcome: 'unchecked', reason: 'secret' },
      ],
    },
  })
  expect(pull.comment()).toMatch(
    /`photos\/immich-library` \(500Gi\).*would reject\*\* Deployment.*image `v1` → `v2`.*Rendered differences: 1 object.*Not checked.*: 1 object/s,
  )
  expect(pull.comment()).not.toMatch(/under way|not rendered/)
  expect(pull.check()?.state).toBe('failure')
  await pull.say('/slipway apply')
  expect(pull.check()).toMatchObject({ state: 'success', title: expect.stringContaining('a dry run rejects 1 object') })
})

test.each([
  [{ charts: true, dryRun: true }, release('2.0.1'), { charts: true, dryRun: true }],
  [{ charts: true }, release('2.0.1'), { charts: true, dryRun: false }],
  [{ dryRun: true }, release('2.0.1'), { charts: false, dryRun: true }],
  [{ charts: true, dryRun: true }, { [`${APPS}/web.yaml`]: deployment('web', 2) }, { charts: false, dryRun: true }],
  [{ charts: true }, { [`${APPS}/web.yaml`]: deployment('web', 2) }, undefined],
  [{ charts: true, dryRun: true }, { 'README.md': 'more\n' }, undefined],
  [{ hosts: true }, release('2.0.1'), undefined],
])('a runner with %j is asked only for what changes and what it offers (%#)', async (switches, files, task) => {
  const { propose, poll } = await running(switches)
  const pull = await propose(files)
  expect((await poll())?.task).toEqual(task && { kind: 'objects', ...task })
  expect(pull.check()?.state).toBe(task === undefined ? 'success' : 'pending')
})

test.each([
  ['a fork', { charts: true, dryRun: true }, true],
  ['a runner without the switch', {}, false],
])('%s causes no request, and the rest of the review stands', async (_, switches, fork) => {
  const { h, propose, poll } = await running(switches)
  const pull = await propose(GUESSED, fork)
  expect(await poll()).toBeUndefined()
  expect((await pullRequestOf(h, pull.number))?.previews).toBeUndefined()
  expect(pull.comment()).toMatch(/may delete HelmRelease.*`photos\/immich` is not rendered/s)
})

test('after the time limit the comment says "not rendered", and a later result still fails the check', async () => {
  const { h, propose, answer } = await running()
  const pull = await propose()
  await h.wait(WAIT_MS)
  expect(pull.check()?.state).toBe('success')
  expect(pull.comment()).toContain('`photos/immich` is not rendered. No runner answered')
  await answer(LOSES)
  expect(pull.check()?.state).toBe('failure')
})

test('an approval from before the result does not cover the claim that it names', async () => {
  const { propose, answer } = await running()
  const pull = await propose(GUESSED)
  await pull.say('/slipway apply')
  expect(pull.check()?.state).toBe('pending')
  await answer(LOSES)
  expect(pull.check()).toMatchObject({
    state: 'failure',
    title: 'Merging deletes PersistentVolumeClaim photos/immich-library (500Gi)',
  })
})

test.each([
  ['an exact render', result(), 'success'],
  ['a render without some values', result({ isExact: false }), 'failure'],
  ['a failed render', result({ isExact: false, problem: { reason: 'unreachable' } }), 'failure'],
])("%s that finds no loss decides the review's guess, also in a merge queue", async (_, body, state) => {
  const { h, propose, answer } = await running()
  const pull = await propose(GUESSED)
  await answer(body)
  expect(pull.check()?.state).toBe(state)
  expect(pull.comment().includes('may delete')).toBe(state === 'failure')
  const commit = h.forge.push('queue', GUESSED)
  await planMergeQueueCommit(h.app, h.forge.repo, { branch: 'main', commit })
  await h.drain()
  expect(h.forge.checks.get(commit)?.state).toBe(state)
})

test('a release with storage that the runner has left out needs approval', async () => {
  const { propose, answer } = await running()
  const pull = await propose()
  await answer(result({}, { releases: [], omittedReleases: 1 }))
  expect(pull.check()?.state).toBe('failure')
  expect(pull.comment()).toContain('beyond the limits')
})

test('a release with storage needs approval if its cluster is beyond the limit on previews', async () => {
  const { h, poll, propose } = await running()
  const names = Array.from({ length: PREVIEW_LIMITS.clusters + 1 }, (_, at) => `lab-${at}`)
  const inEach = (file: string, text: (name: string) => string): Files =>
    Object.fromEntries(names.map((name) => [`clusters/${name}/${file}`, text(name)]))
  const releases = (version: string): Files => inEach('apps/immich.yaml', () => release(version)[RELEASE]!)
  const specs = inEach('cluster.yaml', (name) => homeSpec([], name))
  h.forge.push('main', { ...specs, ...releases('1.9.0') })
  await poll({ charts: true }, names)
  const pull = await propose(releases('2.0.1'))
  expect(pull.check()?.state).toBe('failure')
  expect(pull.comment().match(/beyond the limits/g)).toHaveLength(1)
})

test('a render does not disprove a guess that the default branch causes later', async () => {
  const { propose, answer, pushToMain } = await running()
  const pull = await propose(GUESSED)
  await answer(result())
  await pushToMain(release('1.9.5'))
  expect(pull.check()?.state).toBe('failure')
})

test('no new plan of the same head loses the claim', async () => {
  const { h, poll, propose, answer, pushToMain } = await running()
  const pull = await propose()
  await answer(LOSES)
  const steps: Record<string, () => Promise<unknown>> = {
    'an unrelated merge': () => pushToMain({ [`${APPS}/other.yaml`]: deployment('other') }),
    'an unanswered repeat': async () => [await pull.say('/slipway plan'), await h.wait(WAIT_MS)],
    'a failed repeat': () => answer({ kind: 'failed', failure: 'git' }),
    'an unreachable registry': async () => [
      await pull.say('/slipway plan'),
      await answer(result({ isExact: false, problem: { reason: 'unreachable' } })),
    ],
    'an answer of another kind': async () => [
      await pull.say('/slipway plan'),
      await answer({ kind: 'hosts', hosts: [] }),
    ],
    'an abandoned plan': async () => [
      await abandonPlan(h.app, h.forge.repo, pull.number, 'failed', { outdated: true }),
      await pull.say('/slipway plan'),
    ],
    'a merge that changes the release': () => pushToMain(release('1.9.0', '{ persistence: { enabled: true }, a: 1 }')),
    'a switch that is turned off': async () => [await poll({}), await pull.say('/slipway plan')],
  }
  for (const [name, step] of Object.entries(steps)) {
    await step()
    expect([name, pull.check()?.title]).toEqual([name, expect.stringContaining('photos/immich-library')])
  }
  await poll()
  await answer(result())
  expect(pull.check()?.state).toBe('success')
})

test('an approval outlasts a push that leaves the release alone, and a fix needs none', async () => {
  const { propose, take, answer } = await running()
  const pull = await propose()
  await answer(LOSES)
  await pull.say('/slipway apply')
  await pull.push({ 'README.md': 'more\n' })
  expect(pull.check()?.state).toBe('pending')
  await answer(LOSES)
  expect(pull.check()?.state).toBe('success')

  await pull.push(release('2.0.2'))
  const older = await take()
  await pull.push(release('2.0.3'))
  await answer(LOSES, older)
  expect(pull.comment()).not.toContain('immich-library')
  expect(pull.check()?.state).toBe('pending')
})

test('a result that arrives after the merge changes nothing', async () => {
  const { h, propose, take, answer } = await running()
  const pull = await propose()
  const request = await take()
  h.forge.merge(pull.number)
  await h.hint({ kind: 'pull-changed', number: pull.number })
  const read = async () => [pull.comment(), pull.check(), await pullRequestOf(h, pull.number)]
  const before = await read()
  await answer(LOSES, request)
  expect(await read()).toEqual(before)
})

test('a result is untrusted: its text stays text, is redacted, and has a size limit', async () => {
  const { h, propose, take, send, answer } = await running()
  const pull = await propose()
  const token = `ghp_${'a'.repeat(36)}`
  const text = `</details> @ada [x](https://example.org) ${token}`
  const field = { path: 'data', label: 'data', diff: 'x'.repeat(4_000) }
  const large = { change: 'changed', kind: 'ConfigMap', namespace: '', name: 'a', omitted: 0 } as const
  const fields = Array.from({ length: Math.ceil(PREVIEW_LIMITS.result / 4_000) }, () => field)
  const tooLarge = result({}, { changes: { objects: [{ ...large, fields }], omitted: 0 } })
  expect((await send(await take(), tooLarge)).status).toBe(400)

  await answer(result({ notes: [text], losses: [{ ...LIBRARY, kind: text, size: text, detail: text }] }))
  expect(pull.comment()).toContain('&lt;/details&gt;')
  expect(pull.comment()).not.toMatch(/@ada|\[x\]\(|https:\/\/example/)
  expect(JSON.stringify(await pullRequestOf(h, pull.number))).not.toContain(token)
})

test('values wait for the render, those in a Secret stay hidden, and an unchecked schema is named', async () => {
  const { propose, answer } = await running()
  const values = { persistence: { enabled: true }, hook: 'hunter22', zone: 'Europe/Oslo' }
  const pull = await propose(release('2.0.1', JSON.stringify(values)))
  expect(pull.comment()).toContain('`1.9.0` → `2.0.1`')
  expect(pull.comment()).not.toMatch(/hunter|Oslo/)
  const notes = Array.from({ length: PREVIEW_LIMITS.notes }, (_, at) => `Note ${at}`)
  const { releases } = result({
    notes,
    hasSchema: true,
    secretValues: secretPlaces([values], (one) => one === 'hunter22'),
  })
  const others = ['a', 'b'].map((id) => ({ ...releases[0]!, id, hasSchema: false }))
  await answer(result({}, { releases: [...others, ...releases] }))
  expect(pull.comment()).toContain('Europe/Oslo')
  expect(pull.comment()).not.toContain('hunter')
  expect(pull.comment()).toMatch(/The values of `photos\/immich` are not checked against its chart.+s schema/)
})
