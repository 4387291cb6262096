import { describe, expect, test } from 'vitest'
import { keys } from '../../../src/app/state/documents.ts'
import { lastRollouts } from '../../../src/app/status/rollouts.ts'
import { DAY_MS } from '../../../src/core/base/duration.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { RolloutResult } from '../../../src/core/model/rollout.ts'
import { emptyFacts, enrolled, numbered } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import {
  appFile,
  exchange,
  FAILED,
  fluxFacts,
  HEALTHY,
  mergeChange,
  PLANTED,
  propose,
  rolloutSite,
  WATCHING,
} from './rollout-scenario.ts'
import { lastReply, SPEC } from './scenario.ts'

const rolloutsOf = (h: Harness) => lastRollouts(h.app, h.forge.repo, 'home')
const originsOf = async (h: Harness) => (await rolloutsOf(h)).map(({ commit, pull }) => [commit, pull]).toReversed()
const resultOf = async (h: Harness) => (await rolloutsOf(h))[0]?.result
const commentsOn = (h: Harness, number: number) =>
  [...h.forge.comments.keys()].filter((key) => key.startsWith(`${number}/`))

async function pushed(h: Harness): Promise<void> {
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit: h.forge.head('main') })
  await h.wait(10_000)
}

describe('recording', () => {
  test('gives each merge and pushed commit between two syncs its own rollout, unless no engine applies it', async () => {
    const { h } = await rolloutSite()
    const [first, second] = [await propose(h, appFile('web', 1)), await propose(h, appFile('db', 1))]
    const now = await h.store.now()
    const commits = [h.forge.merge(first, {}, now), h.forge.push('main', appFile('cache', 1))]
    h.forge.push('main', { 'README.md': 'more\n' })
    commits.push(h.forge.merge(second, {}, now))
    await pushed(h)
    expect(await originsOf(h)).toEqual([
      [commits[0], first],
      [commits[1], undefined],
      [commits[2], second],
    ])
    expect(h.forge.checks.get(commits[1]!)).toMatchObject({ name: 'slipway/rollout/home', state: 'pending' })
  })

  test.each([
    ['reports', true],
    ['does not report', false],
  ])('makes one rollout of a rebased pull request if the forge %s the commit that landed', async (_, reported) => {
    const { h, runner } = await rolloutSite()
    const changes = [appFile('web', 1), appFile('db', 1)]
    const originals = changes.map((files) => h.forge.push('two', files))
    const number = h.forge.open('two')
    await h.hint({ kind: 'pull-changed', number })
    const direct = h.forge.push('main', appFile('cache', 1))
    const copies = changes.map((files) => h.forge.push('main', files))
    const pull = (await h.forge.pullRequest(h.forge.repo, number))!
    h.forge.pullRequest = async () => ({ ...pull, state: 'merged', mergeCommit: reported ? copies[1]! : pull.head })
    h.forge.mergedSince = async () => [number]
    const readCommit = h.forge.readCommit.bind(h.forge)
    h.forge.readCommit = async (repo, commit) => {
      const message = originals[copies.indexOf(commit)] ?? commit
      return { ...(await readCommit(repo, commit))!, message, authoredAt: '2026-11-21T10:00:00Z' }
    }
    await h.hint({ kind: 'pull-changed', number })
    await h.wait(10_000)
    expect(await originsOf(h)).toEqual([
      [direct, undefined],
      [copies[1], number],
    ])
    expect(h.forge.comments.get(`${number}/plan`)).toContain('Rolling out')
    const { objects } = (await exchange(h, runner)).clusters[0]!.rollouts[1]!.scope
    expect(objects.map(({ name }) => name).toSorted()).toEqual(['db', 'web'])
  })

  test('reports on a pull request that the forge marks as merged only after its rollout has failed', async () => {
    const { h, report } = await rolloutSite()
    const number = await propose(h, appFile('web', 1))
    const commit = h.forge.merge(number)
    await pushed(h)
    await report(commit, FAILED)
    await h.hint({ kind: 'pull-changed', number })
    expect(h.forge.comments.get(`${number}/rollout-failed-home`)).toContain('CrashLoopBackOff')
  })

  test('leaves a detached cluster alone', async () => {
    const { h, runner } = await rolloutSite()
    await h.wait(1_000)
    const since = await h.store.now()
    await runner.facts({ ...emptyFacts('home', 'closet', since), detached: { since } })
    h.forge.push('main', appFile('web', 1))
    await pushed(h)
    expect(await rolloutsOf(h)).toEqual([])
  })

  test('announces no commit from before the installation or the upgrade', async () => {
    const h = await harness()
    h.forge.push('main', { [SPEC]: homeSpec(), ...appFile('web', 1) })
    await pushed(h)
    expect(await rolloutsOf(h)).toEqual([])

    const { h: upgraded } = await rolloutSite()
    await mergeChange(upgraded, appFile('web', 1))
    for (const { key, version } of await upgraded.store.list('rollout')) await upgraded.store.delete(key, version)
    await upgraded.restart()
    const { commit, number } = await mergeChange(upgraded, appFile('web', 2))
    expect(await originsOf(upgraded)).toEqual([[commit, number]])
  })

  test('ends the rollout of a commit that a force push removes, and watches the new tip', async () => {
    const { h, watched } = await rolloutSite()
    h.forge.push('rewritten', appFile('db', 1))
    const { commit } = await mergeChange(h, appFile('web', 1))
    await h.forge.createBranch(h.forge.repo, 'main', h.forge.head('rewritten'))
    await pushed(h)
    expect(await watched()).toEqual([h.forge.head('main')])
    expect(h.forge.checks.get(commit)).toMatchObject({ state: 'neutral', title: expect.stringContaining('force push') })
  })

  test('records a rollout once if the run fails after writing it', async () => {
    const { h } = await rolloutSite()
    const put = h.app.store.put.bind(h.app.store)
    const failing = new Set([keys.rollouts(h.forge.repo, 'home')])
    h.app.store.put = (key, ...rest) => (failing.delete(key) ? Promise.reject(new Error('crash')) : put(key, ...rest))
    const { commit, number } = await mergeChange(h, appFile('web', 1))
    expect(await rolloutsOf(h)).toEqual([])
    await h.wait(60_000)
    expect(await originsOf(h)).toEqual([[commit, number]])
  })

  test('says that the result is unknown if the commit cannot be read, and goes on', async () => {
    const { h, watched } = await rolloutSite()
    const large = h.forge.push('main', appFile('web', 1))
    await h.hint({ kind: 'branch-pushed', branch: 'main', commit: large })
    h.forge.failNext('listFiles', new Problem({ code: 'forge.tree-too-large', what: 'too large', retry: 'never' }))
    await h.wait(10_000)
    expect(await resultOf(h)).toMatchObject({ state: 'unknown', cause: 'too-large' })
    const { commit } = await mergeChange(h, appFile('web', 2))
    expect(await watched()).toEqual([commit])
  })
})

describe('the runner API', () => {
  test('gives a poll the version of the list while there is something to watch', async () => {
    const { h, runner, report } = await rolloutSite()
    const version = async () => (await runner.poll({ watches: true })).body.rollouts
    expect(await version()).toBeUndefined()
    const { commit } = await mergeChange(h, appFile('web', 1))
    const list = await exchange(h, runner)
    expect(list.clusters).toMatchObject([{ cluster: 'home', rollouts: [{ commit, scope: { engine: 'flux' } }] }])
    expect([typeof list.version, await version()]).toEqual(['string', list.version])
    await report(commit, HEALTHY)
    expect(await version()).toBeUndefined()
  })

  test('neither lists nor accepts a rollout for a runner of other clusters, or one that does not watch', async () => {
    const { h, runner } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    const other = await enrolled(h, 'attic')
    for (const request of [{ watches: true, clusters: ['lab'] }, {}] as const) {
      expect((await other.poll(request)).body).not.toHaveProperty('rollouts')
      expect(await exchange(h, other, { [commit]: HEALTHY })).toEqual({ clusters: [] })
    }
    const reports = [{ repository: '9', cluster: 'home', commit, result: HEALTHY }]
    expect((await runner.ask('/runner/v1/rollouts', { reports })).status).toBe(403)
    expect(await resultOf(h)).toBeUndefined()
  })

  test("does not take another cluster's result for the same commit", async () => {
    const { h, runner } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    const reports = [{ repository: h.forge.repo.id, cluster: 'lab', commit, result: HEALTHY }]
    expect((await runner.ask('/runner/v1/rollouts', { reports })).status).toBe(200)
    expect(await rolloutsOf(h)).toMatchObject([{ commit, result: undefined }])
  })

  test('redacts a credential in a message before storing it', async () => {
    const { h, report } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    const key = `AGE-SECRET-KEY-1${'Q'.repeat(58)}`
    await report(commit, { ...FAILED, faults: [{ ...FAILED.faults[0]!, message: `bad value ${key}` }] })
    const message = (await resultOf(h))?.faults[0]?.message
    expect(message).toContain('bad value')
    expect(message).not.toContain(key)
  })

  test('keeps a failure on the list for a week, with the healthy rollouts after it', async () => {
    const { h, report, watched } = await rolloutSite()
    const commits: string[] = []
    for (const [tag, result] of [HEALTHY, FAILED, HEALTHY].entries()) {
      commits.push((await mergeChange(h, appFile('web', tag + 1))).commit)
      await report(commits.at(-1)!, result)
    }
    h.advance(6 * DAY_MS)
    await h.drain()
    expect(await watched()).toEqual(commits.slice(1))
    h.advance(DAY_MS)
    await h.drain()
    expect(await watched()).toEqual([])
  })
})

describe('without a result', () => {
  test('a rollout times out with what it awaited, and only a result undoes that', async () => {
    const { h, report, pollFor } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    await report(commit, WATCHING)
    await pollFor(29)
    expect(await resultOf(h)).toEqual(WATCHING)
    await pollFor(2)
    await report(commit, WATCHING)
    expect(await resultOf(h)).toEqual({ ...WATCHING, state: 'unknown', cause: 'timeout' })
    expect(h.forge.checks.get(commit)?.state).toBe('neutral')
    await report(commit, HEALTHY)
    expect(h.forge.checks.get(commit)?.state).toBe('success')
  })

  test('a rollout says that no runner has reported, until one does', async () => {
    const { h, report } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    await h.wait(360_000)
    expect(await resultOf(h)).toMatchObject({ state: 'unknown', cause: 'no-runner' })
    await report(commit, WATCHING)
    expect(h.forge.checks.get(commit)?.state).toBe('pending')
  })

  test('a rollout says that an older runner must be upgraded', async () => {
    const { h, runner } = await rolloutSite()
    await runner.poll()
    const { number } = await mergeChange(h, appFile('web', 1))
    expect(await resultOf(h)).toMatchObject({ state: 'unknown', cause: 'outdated-runner' })
    expect(h.forge.comments.get(`${number}/plan`)).toContain('must be upgraded')
  })

  test("the clock stands still while the merge's job is pending", async () => {
    const { h, runner, report, pollFor } = await rolloutSite()
    const { commit } = await mergeChange(h, { ...appFile('web', 1), [SPEC]: homeSpec(['w-1', 'w-2']) })
    await report(commit, WATCHING)
    await pollFor(40)
    expect(await resultOf(h)).toEqual(WATCHING)
    const { order, fence } = await runner.take()
    await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [] }]))
    await pollFor(29)
    expect(await resultOf(h)).toEqual(WATCHING)
    await pollFor(17)
    expect(await resultOf(h)).toMatchObject({ cause: 'timeout' })
  })

  test('the clock stands still while the engine is not installed', async () => {
    const { h, runner } = await rolloutSite()
    await runner.facts({ ...(await fluxFacts(h)), gitops: { engine: 'flux' } })
    await mergeChange(h, appFile('web', 1))
    await h.wait(3_600_000)
    expect(await rolloutsOf(h)).toMatchObject([{ held: true, result: undefined }])
  })
})

describe('publishing', () => {
  test('success edits the plan comment, sets the status and the deployment, and tells nobody', async () => {
    const { h, sent, report } = await rolloutSite()
    const { number, commit } = await mergeChange(h, appFile('web', 1))
    await report(commit, HEALTHY)
    expect(commentsOn(h, number)).toEqual([`${number}/plan`])
    expect(h.forge.comments.get(`${number}/plan`)).toMatch(/^✔ \*\*Rolled out to `home`\*\* in \d+ s: .*2\/2 ready/)
    expect(h.forge.checks.get(commit)).toMatchObject({ name: 'slipway/rollout/home', branch: 'main', state: 'success' })
    expect(h.forge.deployments.filter((one) => one.commit === commit)).toMatchObject([
      { environment: 'slipway/home/apps', state: 'in-progress' },
      { environment: 'slipway/home/apps', state: 'success' },
    ])
    expect(sent).toEqual([])
  })

  test('a failure and a block get a comment and a notification, and recovery corrects them', async () => {
    const { h, sent, report } = await rolloutSite()
    const [bad, next] = [await mergeChange(h, appFile('web', 1)), await mergeChange(h, appFile('db', 1))]
    const blocked: RolloutResult = { ...FAILED, state: 'blocked', by: bad.commit }
    await report(bad.commit, FAILED)
    await report(next.commit, blocked)
    await report(bad.commit, WATCHING)
    const comment = (): string | undefined => h.forge.comments.get(`${bad.number}/rollout-failed-home`)
    expect(comment()).toMatch(/the rollout failed[^]*slipway status home --pods.*\/slipway revert/)
    expect(h.forge.comments.get(`${next.number}/rollout-blocked-home`)).toContain(`since #${bad.number}`)
    expect([bad, next].map(({ commit }) => h.forge.checks.get(commit)?.state)).toEqual(['failure', 'failure'])
    const status = async (number: number) => {
      await h.hint({ kind: 'comment-added', number, commentId: h.forge.say(number, 'ada', '/slipway status home') })
      return lastReply(h, number)
    }
    expect(await status(bad.number)).toContain('**The rollout to `home` failed**')
    expect(await status(await propose(h, appFile('other', 1)))).toContain(`The rollout of #${bad.number} has failed`)
    const whileFailing = JSON.stringify([[...h.forge.comments], [...h.forge.checks]])

    const fix = await mergeChange(h, appFile('web', 2))
    await report(bad.commit, { ...HEALTHY, changedAgainBy: [fix.commit] })
    expect(comment()).toMatch(new RegExp(`has recovered[^]*changes of #${fix.number}[^]*failed: .*CrashLoopBackOff`))
    expect(h.forge.comments.get(`${bad.number}/plan`)).toMatch(/^✔ .* after it had failed/)
    expect(h.forge.checks.get(bad.commit)?.state).toBe('success')
    expect(h.forge.deployments.findLast(({ commit }) => commit === bad.commit)?.state).toBe('success')
    expect(sent.map(({ type }) => type)).toEqual(['rollout.failed', 'rollout.blocked', 'rollout.recovered'])

    expect((await rolloutsOf(h))[1]?.result?.faults[0]?.message).toContain(PLANTED)
    const { comments, checks, deployments } = h.forge
    expect(whileFailing + JSON.stringify([[...comments], [...checks], deployments, sent, h.logged])).not.toContain(
      PLANTED,
    )
  })

  test('posts one comment per failure even if the blame changes, and another for a new failure', async () => {
    const { h, report } = await rolloutSite()
    const [same, other] = [await mergeChange(h, appFile('web', 1)), await mergeChange(h, appFile('db', 1))]
    const texts = (number: number) =>
      commentsOn(h, number).flatMap((key) => (key.includes('rollout') ? h.forge.comments.get(key) : []))
    // The comment is written, but the response is lost.
    const upsert = h.forge.upsertComment.bind(h.forge)
    h.forge.upsertComment = (...args) => upsert(...args).then(() => Promise.reject(new Error('timeout')))
    await report(same.commit, { ...FAILED, state: 'blocked' })
    h.forge.upsertComment = upsert
    await h.restart()
    await report(same.commit, FAILED)
    await h.wait(60_000)
    expect(texts(same.number)).toEqual([expect.stringContaining('the rollout failed')])

    await report(other.commit, { ...FAILED, state: 'blocked', by: same.commit })
    await report(other.commit, { ...FAILED, faults: [{ object: 'Deployment shop/db', reason: 'NotReady' }] })
    expect(texts(other.number)).toEqual([
      expect.stringMatching(/was blocked[^]*`shop\/web`[^]*A later comment/),
      expect.stringMatching(/the rollout failed[^]*`shop\/db`/),
    ])
  })

  test('no output has a name that only the cluster has', async () => {
    const { h, sent, report } = await rolloutSite()
    const [templated = ''] = Object.values(appFile('${DOMAIN}-db', 1))
    const { commit } = await mergeChange(h, { ...appFile('web', 1), 'clusters/home/apps/db.yaml': templated })
    const object = `Deployment shop/${PLANTED}-db`
    const faults = [{ object, reason: 'Invalid', container: PLANTED, field: `data.${PLANTED}` }, ...FAILED.faults]
    await report(commit, { state: 'failed', faults, workloads: [{ object, ready: 0, desired: 1 }] })
    const { comments, checks, deployments } = h.forge
    for (const output of [[...comments], [...checks], deployments, sent]) {
      expect(JSON.stringify(output)).not.toContain(PLANTED)
      expect(JSON.stringify(output)).toContain('Invalid')
    }
    expect(sent[0]?.text).toMatch(/^Deployment shop\/\$\{DOMAIN\}-db .*Deployment shop\/web/m)
    expect((await resultOf(h))?.faults).toEqual(faults)
  })

  test('a comment names a container that Git has', async () => {
    const { h, report } = await rolloutSite()
    const [[file, text] = ['', '']] = Object.entries(appFile('web', 1))
    const { commit } = await mergeChange(h, { [file]: text.replace('[{"name":"web"', '[{"name":"proxy"') })
    const faults = [{ object: 'Deployment shop/web', reason: 'CrashLoopBackOff', container: 'proxy' }]
    await report(commit, { state: 'failed', faults, workloads: [] })
    expect(JSON.stringify([...h.forge.comments])).toContain('in container `proxy`')
  })

  test('an output that is refused neither stops nor delays the others, and they name the cure', async () => {
    const { h, sent, report } = await rolloutSite()
    const refusal = new Problem({ code: 'forge.forbidden', what: 'HTTP 403', remedy: 'Allow it.', retry: 'later' })
    for (const [tag, method] of (['upsertComment', 'upsertCheck', 'deployment'] as const).entries()) {
      const number = await propose(h, appFile('web', tag + 1))
      const accept = { [method]: h.forge[method].bind(h.forge) }
      Object.assign(h.forge, { [method]: () => Promise.reject(refusal) })
      const commit = h.forge.merge(number)
      await h.hint({ kind: 'pull-changed', number })
      await pushed(h)
      // The refused output's backoff has grown to more than a minute by then.
      await h.wait(180_000)
      await report(commit, FAILED)
      const comment = () => h.forge.comments.get(`${number}/rollout-failed-home`)
      const outputs = () => ({
        upsertComment: comment()?.includes('the rollout failed') === true,
        upsertCheck: h.forge.checks.get(commit)?.state === 'failure',
        deployment: h.forge.deployments.findLast((one) => one.commit === commit)?.state === 'failure',
      })
      const all = { upsertComment: true, upsertCheck: true, deployment: true }
      expect(outputs()).toEqual({ ...all, [method]: false })
      expect(sent.filter(({ type }) => type === 'rollout.failed')).toHaveLength(tag + 1)
      expect(comment() ?? h.forge.checks.get(commit)?.summary).toContain('Allow it.')

      Object.assign(h.forge, accept)
      await h.wait(600_000)
      expect(outputs()).toEqual(all)
      expect(comment()).not.toContain('Allow it.')
    }
    expect(h.logged.join()).toContain('Allow it.')
  })

  test('a merge that only adds a chart is not done before its rollout is', async () => {
    const { h, runner } = await rolloutSite()
    const previous = h.forge.head('main')
    await runner.facts(await fluxFacts(h, { state: 'ready', commit: previous }))
    const chart = "  charts: { wiki: { repository: 'https://charts.example.org', chart: wiki, version: 1.0.0 } }\n"
    const { number } = await mergeChange(h, { [SPEC]: homeSpec() + chart })
    expect(h.forge.comments.get(`${number}/plan`)).toMatch(/^◐ \*\*Rolling out to `home`/)
    expect(h.forge.comments.get(`${number}/run`)).toContain('The plan comment reports that rollout')
    expect(h.forge.comments.get(`${number}/run`)).not.toMatch(new RegExp(`0 steps|${previous.slice(0, 7)}`))
  })

  test('the notification of a direct push links to the commit', async () => {
    const { h, sent, report } = await rolloutSite()
    const commit = h.forge.push('main', appFile('web', 1))
    await pushed(h)
    await report(commit, FAILED)
    expect(sent).toMatchObject([{ type: 'rollout.failed', url: `${h.forge.info.webUrl}/commit/${commit}` }])
  })

  test('a report is announced by its retry if the app failed after storing it', async () => {
    const { h, runner, sent, report } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    const schedule = h.app.scheduler.schedule.bind(h.app.scheduler)
    h.app.scheduler.schedule = () => Promise.reject(new Error('crash'))
    const reports = [{ repository: h.forge.repo.id, cluster: 'home', commit, result: FAILED }]
    expect((await runner.ask('/runner/v1/rollouts', { reports })).status).toBe(500)
    h.app.scheduler.schedule = schedule
    await report(commit, FAILED)
    expect(sent).toMatchObject([{ type: 'rollout.failed' }])
  })

  test('an open pull request names the rollout that is failing, unless it is from a fork', async () => {
    const { h, report } = await rolloutSite()
    const bad = await mergeChange(h, appFile('web', 1))
    const open = await propose(h, appFile('db', 1))
    await report(bad.commit, FAILED)
    const fork = await propose(h, appFile('cache', 1), true)
    expect(h.forge.comments.get(`${open}/plan`)).toMatch(new RegExp(`^> .*is already failing.*#${bad.number}`))
    expect(h.forge.comments.get(`${fork}/plan`)).not.toContain('already failing')
    await report(bad.commit, HEALTHY)
    expect(h.forge.comments.get(`${open}/plan`)).not.toContain('already failing')
  })
})

describe('an engine that fails', () => {
  const failing = { state: 'failed', message: `unable to authenticate with ${PLANTED}` } as const

  test('without a commit is notified once, and so is its recovery', async () => {
    const { h, runner, sent } = await rolloutSite()
    const open = await propose(h, appFile('db', 1))
    const noted: boolean[] = []
    for (const status of [
      failing,
      { state: 'progressing' },
      failing,
      { state: 'ready' },
      { state: 'ready' },
    ] as const) {
      await runner.facts(await fluxFacts(h, status))
      await h.wait(10_000)
      noted.push(h.forge.comments.get(`${open}/plan`)!.includes('already failing'))
    }
    const events = sent.filter(({ type }) => type.startsWith('engine.'))
    expect(events.map(({ type }) => type)).toEqual(['engine.failed', 'engine.recovered'])
    expect(events[0]?.text).toContain('deploy key')
    expect(noted).toEqual([true, true, true, false, false])
    expect(JSON.stringify([sent, [...h.forge.comments]])).not.toContain(PLANTED)
  })

  test('because of a rollout is left to that rollout', async () => {
    const { h, runner, sent, report } = await rolloutSite()
    const { commit } = await mergeChange(h, appFile('web', 1))
    for (const result of [WATCHING, FAILED, HEALTHY]) {
      await report(commit, result)
      await runner.facts(await fluxFacts(h, failing))
      await h.drain()
    }
    await runner.facts(await fluxFacts(h))
    await h.drain()
    const types = sent.map(({ type }) => type).filter((type) => /^(engine|rollout)\./.test(type))
    expect(types).toEqual(['rollout.failed', 'rollout.recovered'])
  })
})
