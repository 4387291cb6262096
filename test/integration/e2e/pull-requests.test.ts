import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { keys, type RunnerDocument } from '../../../src/app/state/documents.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { fireClusterTimers, requestCatchUp } from '../../support/background-work.ts'

const ATTIC = 'clusters/attic/cluster.yaml'
/** Typical mistakes: a misspelled field, an unknown version and an overlapping network. */
const withMistakes = (spec: string): string =>
  spec
    .replace('name: home', 'name: attic')
    .replace('      memory: 4GiB', '      memroy: 4GiB')
    .replace('version: 1.36', 'version: 1.99')
    .replace('pods: 10.244.0.0/16', 'pods: 10.4.0.0/16')
const lineOf = (text: string, part: string): number => text.split('\n').findIndex((line) => line.includes(part)) + 1

/** No runner is started, because pull requests, forks, comments and webhooks need none. */
describe.each(['github', 'gitlab'] as const)('pull requests on %s', (kind) => {
  let site: E2eEnvironment
  beforeAll(async () => {
    site = await e2eEnvironment({ forge: kind })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  const comments = async (number: number) => await site.forge.comments(REPOSITORY, number)
  const jobsMade = (): number => site.logs.filter((line) => line.includes('"job created"')).length
  /** Waits until the app has processed every webhook. */
  const settled = async (): Promise<void> => {
    await site.forge.webhooksSettled()
    await vi.waitFor(async () => expect(await site.serving.app.store.list('inbox/')).toEqual([]), { timeout: 60_000 })
  }

  test('mistakes are annotated on their lines, the check fails, and nothing is committed or run', async () => {
    const text = withMistakes(site.spec)
    const pull = await site.openPullRequest({ [ATTIC]: text })
    const plan = await site.plan(pull)
    expect(plan).toContain('### `attic`: 3 problems, no plan')
    const annotations = await site.until('annotations', async () => {
      const found = await site.forge.annotations(REPOSITORY, pull.headSha)
      return found.length >= 3 ? found : undefined
    })
    expect(annotations.map(({ path, line }) => ({ path, line })).toSorted((a, b) => a.line - b.line)).toEqual([
      { path: ATTIC, line: lineOf(text, '1.99') },
      { path: ATTIC, line: lineOf(text, 'pods:') },
      { path: ATTIC, line: lineOf(text, 'memroy') },
    ])
    const [check] = await site.forge.checks(REPOSITORY, pull.headSha)
    expect(check?.state).toBe('failure')
    expect((await site.forge.pull(REPOSITORY, pull.number)).headSha).toBe(pull.headSha)

    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const run = await site.run(pull, () => true)
    expect(run).toContain('### `attic`: waiting')
    expect(run).toContain('Kubernetes 1.99')
    await settled()
    expect(await site.forge.pulls(REPOSITORY)).toHaveLength(1)
  })

  test('a fork is planned from its files alone; after the merge it waits for approval, and the bundle gets its own pull request', async () => {
    const fork = await site.forge.fork(REPOSITORY, 'mallory')
    const pull = await site.openPullRequest({ [FILE]: site.spec }, { author: 'mallory', from: fork.fullName })
    const plan = await site.plan(pull)
    expect(plan).toContain('planned from its files alone')
    expect(plan).toContain('a new cluster of 3 machines')
    await settled()
    expect((await site.forge.pull(REPOSITORY, pull.number)).headSha).toBe(pull.headSha)
    expect(await site.forge.readFile(fork.fullName, pull.headBranch, 'clusters/home/gitops/kustomization.yaml')).toBe(
      undefined,
    )

    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const waits = await site.run(pull, (body) => body.includes('waiting'))
    expect(waits).toContain('this plan was not reviewed')
    expect(waits).toContain('/slipway apply')
    const offered = await site.until('the pull with the bundle', async () =>
      (await site.forge.pulls(REPOSITORY)).find(({ title }) => title === 'Update the bundle of home'),
    )
    expect(
      await site.forge.readFile(REPOSITORY, offered.headSha, 'clusters/home/gitops/flux-system/gotk-sync.yaml'),
    ).toContain(await site.forge.sshUrl(REPOSITORY))

    // The author has no permission to apply it.
    await site.forge.comment(REPOSITORY, pull.number, 'mallory', '/slipway apply')
    await settled()
    expect(await site.run(pull, () => true)).toContain('waiting')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    expect(await site.run(pull, (body) => body.includes('queued'))).toContain(
      '### `home`: queued: no runner has connected yet',
    )
    await site.forge.merge(REPOSITORY, offered.number, 'ada')
  })

  test('commands run once, only for permitted users, and edits are ignored', async () => {
    const [pull] = (await site.forge.pulls(REPOSITORY)).filter(({ headRepo }) => headRepo !== REPOSITORY)
    const { number } = pull!
    const say = (login: string, body: string) => site.forge.comment(REPOSITORY, number, login, body)
    const answer = (part: string) => site.run(pull!, (body) => body.includes(part))

    await say('ada', 'Let us see.\n/slipway status')
    await site.reply(pull!, '`home`: the run is queued.')

    await site.forge.grant(REPOSITORY, 'mallory', 'read')
    const before = (await comments(number)).length
    await say('mallory', '/slipway cancel')
    const talk = await say('ada', 'They said:\n> /slipway cancel\n\n    /slipway cancel\n')
    await settled()
    await site.forge.editComment(REPOSITORY, talk.id, 'ada', '/slipway cancel')
    await site.serving.app.forges.get(kind)!.upsertComment(site.repo, number, 'plan', '/slipway cancel')
    await settled()
    expect(await answer('queued')).not.toContain('cancelled')
    expect(await comments(number)).toHaveLength(before + 2)

    await say('ada', '/slipway retreat')
    await site.reply(
      pull!,
      'accepts `plan`, `apply`, `apply --ignore-unhealthy`, `status`, `cancel` and `rotate keys|age-key|credentials`',
    )
    await say('ada', '/slipway cancel home')
    expect(await answer('cancelled')).toContain('### `home`: cancelled before any step was completed')
    await say('ada', '/slipway apply')
    await answer('### `home`: queued')
  })

  test('/slipway plan plans an open pull request again', async () => {
    const pull = await site.openPullRequest({ [FILE]: site.spec.replace('w-{1..2} #', 'w-{1..3} #') })
    await site.plan(pull)
    const at = async (): Promise<string | undefined> =>
      (await site.serving.app.store.get<{ readonly plannedAt: string }>(keys.pull(site.repo, pull.number)))?.value
        .plannedAt
    await settled()
    const first = await at()
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway plan')
    await site.until('another plan', async () => ((await at()) === first ? undefined : true))
    expect((await comments(pull.number)).filter(({ byApp }) => byApp)).toHaveLength(1)
    await site.forge.close(REPOSITORY, pull.number, 'ada')
  })

  test('a queued job says since when no runner has been online', async () => {
    const { store } = site.serving.app
    const [runner] = await store.list<RunnerDocument>('runner/')
    const { key, value, version } = runner!
    await store.put(key, { ...value, lastSeen: new Date(Date.now() - 3_600_000).toISOString() }, version)
    const [pull] = (await site.forge.pulls(REPOSITORY)).filter(({ headRepo }) => headRepo !== REPOSITORY)
    await fireClusterTimers(site.serving.app)
    const run = await site.run(pull!, (body) => body.includes('no runner online since'))
    expect(run).toMatch(/### `home`: queued: no runner online since .*\d\d:\d\d/)
    expect(run).toContain('start the runner')
  })

  test('duplicate and reordered webhooks take effect once', async () => {
    const made = jobsMade()
    await site.forge.setFaults({ duplicateWebhook: { probability: 1 }, reorderWebhook: { probability: 0.5 } })
    const pull = await site.openPullRequest({ [FILE]: site.spec.replace('cores: 4', 'cores: 2') })
    await site.plan(pull)
    await site.forge.pushToPullRequest(REPOSITORY, pull.number, {
      files: { 'NOTES.md': 'fewer cores\n' },
      author: 'ada',
    })
    await settled()
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await site.run(pull, (body) => body.includes('queued'))
    await settled()
    await site.forge.setFaults({})
    expect((await comments(pull.number)).filter(({ byApp }) => byApp)).toHaveLength(2)
    expect(jobsMade()).toBe(made + 1)
  })

  test('the catch-up recovers from lost webhooks', async () => {
    const made = jobsMade()
    await site.forge.setFaults({ dropWebhook: { probability: 1 } })
    const pull = await site.openPullRequest({ [FILE]: site.spec.replace('cores: 4', 'cores: 3') })
    await settled()
    expect(await comments(pull.number)).toEqual([])
    await requestCatchUp(site.serving.app)
    expect(await site.plan(pull)).toContain('a new cluster of 3 machines')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await settled()
    expect(jobsMade()).toBe(made)
    await requestCatchUp(site.serving.app)
    expect(await site.run(pull, (body) => body.includes('queued'))).toContain('### `home`: queued')
    expect(jobsMade()).toBe(made + 1)
  })
  test('two open changes to one file both run, the second with the merged result', async () => {
    await site.forge.setFaults({})
    const text = (await site.forge.readFile(REPOSITORY, 'main', FILE))!
    const wider = await site.openPullRequest({ [FILE]: text.replace('disk: 60GiB', 'disk: 80GiB') })
    const faster = await site.openPullRequest({ [FILE]: text.replace('cores: 2', 'cores: 4') })
    for (const pull of [wider, faster]) await site.plan(pull)
    for (const pull of [wider, faster]) {
      await site.forge.merge(REPOSITORY, pull.number, 'ada')
      expect(await site.run(pull, (body) => body.includes('### `home`'))).toContain('### `home`: queued')
    }
    const both = await site.forge.readFile(REPOSITORY, 'main', FILE)
    expect(both).toBe(text.replace('disk: 60GiB', 'disk: 80GiB').replace('cores: 2', 'cores: 4'))
  })
})
