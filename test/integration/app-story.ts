import { expect, test } from 'vitest'
import { FILE, REPOSITORY, siteWithApp, type StartApp } from '../e2e/environment.ts'
import { selectForges } from '../support/breadth.ts'

/**
 * Defines the tests that every way of running the app must pass: a pull request gets a plan comment, its merge queues a job,
 * and a runner builds the cluster exactly once. They reach the app only over HTTP.
 */
export function appStory(mode: string, defaultForge: 'github' | 'gitlab', start: StartApp): void {
  test.each(selectForges(defaultForge))(`${mode}: builds a cluster from a pull request on %s`, async (forge) => {
    await using site = await siteWithApp({ forge }, start)
    site.startRunner()
    const pull = await site.openPullRequest({ [FILE]: site.spec })
    expect(await site.plan(pull)).toContain('a new cluster of 3 machines')

    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull)).toContain('### `home`: done')
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect((await site.forge.comments(REPOSITORY, pull.number)).filter(({ byApp }) => byApp)).toHaveLength(2)
    expect(await site.admin('list-clusters')).toMatchObject({
      clusters: [{ cluster: 'home', job: { state: 'succeeded' } }],
    })
  })
}
