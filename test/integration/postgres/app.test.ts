import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect } from 'vitest'
import { bundle, ROOT } from '../../../scripts/bundle.ts'
import type { SimPullRequest } from '../../../sim/forge.ts'
import { FILE, REPOSITORY, serveInProcess, siteWithApp } from '../../e2e/environment.ts'
import { appStory } from '../app-story.ts'
import { type PostgresServer, sql, startPostgres } from '../../support/postgres-server.ts'
import { startReplicas } from './replicas.ts'
import { wideTest } from '../../support/breadth.ts'

const PULL_REQUESTS = 4

const directory = mkdtempSync(join(tmpdir(), 'slipway-bundle-'))
let server: PostgresServer
beforeAll(async () => {
  server = await startPostgres()
})
afterAll(async () => {
  await server[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true, force: true })
})

appStory('PostgreSQL', 'gitlab', async (settings, log) =>
  serveInProcess({ ...settings, SLIPWAY_DATABASE: await server.createDatabase() }, log),
)

wideTest(
  'two bundled replicas neither lose nor duplicate work when one is killed and the database crashes',
  async () => {
    await bundle(join(directory, 'dist'))
    for (const name of ['bin', 'package.json']) cpSync(join(ROOT, name), join(directory, name), { recursive: true })
    const url = await server.createDatabase()
    await using site = await siteWithApp({}, (settings, log) =>
      startReplicas(join(directory, 'bin/slipway.js'), { ...settings, SLIPWAY_DATABASE: url }, log),
    )
    const replicas = site.serving
    const comments = async (number: number, topic: string) =>
      (await site.forge.comments(REPOSITORY, number)).filter(({ body }) => body.includes(`slipway:${topic}`))
    /** Returns while two tasks run. They can start and end between two polls, and then more pull requests follow. */
    const openPullsUntilBusy = async (round: string) => {
      const opened: SimPullRequest[] = []
      await site.until('tasks to run', async () => {
        const last = opened.at(-1)
        if (last === undefined || (await comments(last.number, 'plan')).length > 0)
          for (let count = 0; count < PULL_REQUESTS; count += 1)
            opened.push(await site.openPullRequest({ [FILE]: `# ${round} ${opened.length}\n${site.spec}` }))
        return (await sql(url, `SELECT 1 FROM slipway_tasks.job WHERE state = 'active'`)).at(1)
      })
      return opened
    }
    site.startRunner()

    const first = await openPullsUntilBusy('kill')
    await replicas.killOne()
    await replicas.addOne()
    const second = await openPullsUntilBusy('crash')
    await server.crash()
    expect((await fetch(`${replicas.url}/healthz`)).status).toBe(503)
    await server.start()
    const pulls = [...first, ...second]
    for (const pull of pulls) expect(await site.plan(pull)).toContain('a new cluster of 3 machines')

    const merged = pulls[0]!
    await site.forge.merge(REPOSITORY, merged.number, 'ada')
    await site.until('the job to start', () => (site.effects().vmsMade > 0 ? true : undefined))
    await Promise.all([replicas.killOne(), server.crash()])
    await server.start()
    expect(await site.run(merged)).toContain('### `home`: done')

    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect(await sql(url, `SELECT 1 FROM slipway.documents WHERE key LIKE 'job/%'`)).toHaveLength(1)
    for (const { number } of pulls) expect(await comments(number, 'plan')).toHaveLength(1)
    expect(await comments(merged.number, 'run')).toHaveLength(1)
    expect(replicas.allRunning()).toBe(true)
    expect((await fetch(`${replicas.url}/healthz`)).status).toBe(200)
    expect(site.logs.join('\n')).not.toContain('canary')
  },
)
