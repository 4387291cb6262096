import { describe, expect, test } from 'vitest'
import { canariesOf, leaks, leakLocations } from '../../e2e/canaries.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { selectCases } from '../../support/breadth.ts'

/** The titles of the cluster's deploy keys, without the runner's own key. */
async function clusterKeys(site: E2eEnvironment) {
  return (await site.forge.deployKeys(REPOSITORY)).filter(({ title }) => title.startsWith('slipway/home '))
}

/** A comment command rotates the deploy key of a running cluster. */
const SITES = [
  ['flux', 'github'],
  ['argocd', 'gitlab'],
  ['fleet', 'github'],
] as const
describe.each(selectCases(SITES, 1))('the deploy key of a cluster with %s on %s', (engine, forge) => {
  test('is rotated without missing a commit or leaving a key behind', async () => {
    await using site = await e2eEnvironment({ engine, forge })
    site.startRunner()
    const pull = await site.mergedPullRequest({ [FILE]: site.spec })
    expect(await site.run(pull)).toContain('### `home`: done')
    const [before] = await clusterKeys(site)
    const secrets = canariesOf(site)

    await site.forge.comment(REPOSITORY, pull.number, 'mallory', '/slipway rotate keys home')
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway rotate keys home')
    const run = await site.run(pull, (body) => body.includes('deploy key rotated'))
    expect(run).toContain('Requested by ada.')
    expect(run).toContain('✔ Delete the old private key')
    const [after, ...more] = await clusterKeys(site)
    expect(more).toEqual([])
    expect(after).toMatchObject({ readOnly: true })
    expect(after?.key).not.toBe(before?.key)
    expect(await site.stepsLeft()).toEqual([])

    const apps = 'clusters/home/apps/later.yaml'
    await site.forge.commit(REPOSITORY, {
      branch: 'main',
      author: 'ada',
      files: {
        [apps]: 'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: later, namespace: default }\ndata: { a: b }\n',
        'clusters/home/apps/kustomization.yaml': null,
      },
    })
    await site.until('a commit that came after it', async () =>
      (await site.kubectl('get', 'configmap', 'later', '-n', 'default', '-o', 'name')) === '' ? undefined : true,
    )
    expect(leaks([...secrets, ...canariesOf(site)], await leakLocations(site))).toEqual([])
  })
})

test('revoking a compromised key first shows the impact, then requires its fingerprint prefix', async () => {
  await using site = await e2eEnvironment({ forge: 'gitlab' })
  site.startRunner()
  const pull = await site.mergedPullRequest({ [FILE]: site.spec })
  await site.run(pull)
  const [before] = await clusterKeys(site)
  const say = (text: string) => site.forge.comment(REPOSITORY, pull.number, 'ada', text)

  await say('/slipway revoke keys home')
  const warned = await site.reply(pull, '/slipway revoke keys home ')
  expect(warned).toContain('home cannot sync from its repository until the new key is delivered')
  expect((await clusterKeys(site)).map(({ key }) => key)).toEqual([before?.key])
  await say('/slipway revoke keys home AAAAAAAA')
  await site.reply(pull, 'nothing was revoked')
  expect((await clusterKeys(site)).map(({ key }) => key)).toEqual([before?.key])

  const [, code] = /`\/slipway revoke keys home (\S{8})`/.exec(warned) ?? []
  await say(`/slipway revoke keys home ${code}`)
  const done = await site.run(pull, (body) => body.includes('deploy key rotated'))
  expect(done).toContain('ada reported the old key as compromised, so it was removed first.')
  const [after, ...more] = await clusterKeys(site)
  expect(more).toEqual([])
  expect(after?.key).not.toBe(before?.key)
  expect(await site.stepsLeft()).toEqual([])
})
