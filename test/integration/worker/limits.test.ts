import { Hono } from 'hono'
import { describe, expect, test } from 'vitest'
import { simGitlab } from '../../../sim/gitlab/server.ts'
import type { RunEventBody } from '../../../src/core/model/run-event.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { FILE, REPOSITORY, siteWithApp } from '../../e2e/environment.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { emptyFacts, enrolledAt, numbered } from '../../unit/app/fake-runner.ts'
import { homeSpec } from '../../unit/app/harness.ts'
import type { Usage } from './metered-object.ts'
import { useWorkerd } from './workerd.ts'
import { forgeSettings } from '../../support/app-environment.ts'
import { ENCRYPTED, PLAINTEXT, RULES } from '../../support/encrypted-sample.ts'
import { wideTest } from '../../support/breadth.ts'

const MAX_SUBREQUESTS = 45
const MINUTE_MS = 60_000

const startWorkerd = useWorkerd()

const files = (count: number, file: (index: number) => readonly [path: string, text: string]) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => file(index)))
const secretPath = (index: number): string => `clusters/home/apps/${index}.sops.yaml`

describe.each(['github', 'gitlab'] as const)('no invocation makes more than 45 subrequests on %s', (forge) => {
  test('for large pull requests in a repository of 600 files', async ({ annotate }) => {
    await using site = await siteWithApp({ forge }, (settings, log) => startWorkerd(settings, log, 'metered-object.ts'))
    const existing = { ...files(600, (i) => [`notes/${i % 20}/${i}.md`, `${i}\n`]), '.sops.yaml': RULES }
    await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { ...existing, [FILE]: homeSpec() } })
    async function check(name: string, changed: Readonly<Record<string, string>>) {
      const before = await site.serving.usage()
      const pull = await site.openPullRequest(changed)
      const comment = await site.plan(pull)
      const { headSha } = await site.forge.pull(REPOSITORY, pull.number)
      const subrequests = async () => (await site.serving.usage()).subrequests - before.subrequests
      await annotate(`${name}: ${await subrequests()} subrequests`)
      return { comment, headSha, subrequests, state: (await site.forge.checks(REPOSITORY, headSha)).at(-1)?.state }
    }

    // Trailing spaces make every blob different, so that none comes from a cache.
    const secrets = files(200, (i) => [secretPath(i), `${ENCRYPTED}${' '.repeat(i)}\n`])
    const encrypted = await check('200 secret files', { ...secrets, [FILE]: homeSpec(['w-1', 'w-2']) })
    expect(encrypted).toMatchObject({ state: 'success', comment: expect.stringContaining('w-2') })

    // On GitLab, each annotation is a request.
    const leaked = await check(
      '50 annotations',
      files(50, (i) => [secretPath(i), `${PLAINTEXT}# ${i}\n`]),
    )
    expect(leaked.state).toBe('failure')
    await expect.poll(() => site.forge.annotations(REPOSITORY, leaked.headSha)).toHaveLength(50)

    const clusters = files(30, (i) => [`clusters/c${i}/cluster.yaml`, homeSpec().replace('name: home', `name: c${i}`)])
    const many = await check('30 clusters', clusters)
    for (const name of ['c0', 'c29']) expect(many.comment).toContain(name)

    const { mostSubrequests, subrequests } = await site.serving.usage()
    await annotate(`${subrequests} subrequests in all, at most ${mostSubrequests} in one invocation`)
    expect(subrequests).toBeGreaterThan(2 * MAX_SUBREQUESTS)
    expect(mostSubrequests).toBeLessThanOrEqual(MAX_SUBREQUESTS)
    expect(site.logs.filter((line) => /task failed|giving up|failed to/.test(line))).toEqual([])
  })
})

wideTest('a day with ten pull requests fits the daily limits of the Free plan', async ({ annotate }) => {
  await using forge = await simGitlab({ seed: 7 })
  await forge.createUser('ada')
  const repo = await forge.createRepo(REPOSITORY, { 'README.md': '# lab\n' })
  await forge.grant(REPOSITORY, 'ada', 'write')
  const credentials = await forge.credentials()
  const adminToken = crypto.randomUUID()
  const settings = {
    SIMULATED_TIME: 'yes',
    SLIPWAY_PUBLIC_URL: 'http://127.0.0.1:1',
    SLIPWAY_ADMIN_TOKEN: adminToken,
    SLIPWAY_SIGNING_KEY: await newSigningKey(),
    ...(await forgeSettings(forge)),
  }
  await using workerd = await startWorkerd(settings, collectedLog().log, 'metered-object.ts')
  await forge.setWebhook(`${workerd.url}/webhooks/gitlab`, credentials.webhookSecret)

  let now = ''
  async function wait(ms: number): Promise<void> {
    await forge.webhooksSettled()
    now = await (await fetch(`${workerd.url}/test/advance?ms=${ms}`)).text()
  }
  const proxy = new Hono().post('*', async ({ req }) =>
    fetch(`${workerd.url}${req.path}`, { method: 'POST', headers: req.raw.headers, body: await req.text() }),
  )
  const created = await proxy.request('/admin/v1/create-token', {
    method: 'POST',
    headers: { authorization: `Bearer ${adminToken}` },
    body: JSON.stringify({ repositories: [REPOSITORY] }),
  })
  const { token } = ((await created.json()) as { result: { token: string } }).result
  const runner = await enrolledAt(proxy, { name: 'closet', token, repository: String(repo.id), now: async () => now })
  await wait(1_000)

  /** Polls at the interval that the app requests, and uploads facts on request. Ends early with a job. */
  async function pollFor(ms: number) {
    for (const end = Date.parse(now) + ms; Date.parse(now) < end;) {
      const { body } = await runner.poll()
      if (body.job) return { id: (JSON.parse(body.job.order) as { id: string }).id, fence: body.job.fence }
      if (body.factsWanted.length > 0) await runner.facts(emptyFacts('home', runner.name, now))
      await wait(body.paceMs)
    }
    return undefined
  }

  /** The run has news in every report, at the intervals of `runner/agent/reporter.ts`. */
  async function pullRequest(workers: readonly string[], minutes: number): Promise<void> {
    const change = { branch: `add-${workers.length}`, title: 'change', author: 'ada' }
    const { number } = await forge.openPullRequest(REPOSITORY, { ...change, files: { [FILE]: homeSpec(workers) } })
    await pollFor(minutes * MINUTE_MS)
    await forge.merge(REPOSITORY, number, 'ada')
    const { id, fence } = (await pollFor(MINUTE_MS))!
    let seq = 0
    const report = (event: RunEventBody) => runner.events(id, fence, numbered([event], (seq += 1)), 'output\n')
    for (let second = 0, step = 1; second < minutes * 60; second += step, step = second < 30 ? 1 : 5) {
      await report({ kind: 'step-started', step: `create-vm/w-${seq % 3}` })
      await wait(step * 1_000)
    }
    await report({ kind: 'finished', outcome: 'succeeded', notes: [] })
    await pollFor(4 * MINUTE_MS)
    expect((await forge.comments(REPOSITORY, number)).at(-1)?.body).toContain('### `home`: done')
  }

  async function measure(work: () => Promise<unknown>): Promise<(name: keyof Usage) => number> {
    const before = await workerd.usage()
    await work()
    const after = await workerd.usage()
    return (name) => Math.max(0, after[name] - before[name])
  }

  await pullRequest(['w-1'], 0.2)
  // One pull request takes 24 minutes, so ten leave 20 idle hours. Idle work repeats every 20 minutes.
  const busy = await measure(() => pullRequest(['w-1', 'w-2'], 10))
  const idle = await measure(() => pollFor(20 * MINUTE_MS))
  const perDay = (pulls: number) => {
    const total = (name: keyof Usage) => pulls * busy(name) + (72 - 1.2 * pulls) * idle(name)
    // Purging a document later writes its row and its index row.
    const rowsWritten = total('rowsWritten') + 2 * total('expiring')
    return { rowsWritten, rowsRead: total('rowsRead'), invocations: total('invocations') }
  }
  const day = perDay(10)
  await annotate(JSON.stringify({ idleDay: perDay(0), tenPullRequests: day }))
  expect(idle('rowsWritten')).toBeGreaterThanOrEqual(120)
  expect(day.rowsWritten).toBeLessThanOrEqual(40_000)
  expect(day.rowsRead).toBeLessThanOrEqual(5_000_000)
  expect(day.invocations).toBeLessThanOrEqual(100_000)
})
