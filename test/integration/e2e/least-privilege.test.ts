import { expect, test } from 'vitest'
import { keys, type RotationDocument } from '../../../src/app/state/documents.ts'
import { updateDocument } from '../../../src/app/state/update-document.ts'
import { FILE, REPOSITORY, e2eEnvironment } from '../../e2e/environment.ts'
import { selectForges } from '../../support/breadth.ts'

const POLICY = 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec:\n  destroy: { approvals: 1, coolingOff: 0s }\n'
const PAGES = { github: '/settings/keys`', gitlab: '/-/settings/repository#js-deploy-keys-settings`' }
const KEY = /title `([^`]+)`: `(ssh-ed25519 [^`]+)`/g

test.each(selectForges('gitlab'))('on %s the user adds and deletes the deploy keys', async (forge) => {
  await using site = await e2eEnvironment({ forge, manualKeys: true, allow: { destroys: 3, impact: 'data-loss' } })
  const { app } = site.serving
  await expect(app.forges.get(forge)!.deployKeys(site.repo)).rejects.toMatchObject({ code: 'forge.forbidden' })
  await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
  const rotation = async () => (await app.store.get<RotationDocument>(keys.rotation(site.repo, 'home')))?.value.rotation
  /** Waits for a state without the 30 seconds of real time between the runner's attempts. */
  const reach = (state: string) =>
    site.until(`the rotation to be ${state}`, async () => {
      const now = await app.store.now()
      await updateDocument<RotationDocument>(app.store, keys.rotation(site.repo, 'home'), (current) =>
        current !== undefined && current.notBefore > now ? { ...current, notBefore: now } : undefined,
      )
      return (await rotation())?.state === state ? true : undefined
    })
  const paused = () =>
    site.until('a failed attempt', async () => {
      const document = await app.store.get<RotationDocument>(keys.rotation(site.repo, 'home'))
      return document!.value.notBefore > (await app.store.now()) ? true : undefined
    })
  const added = new Set<string>()
  /** The comment also keeps earlier runs, with the keys that they asked for. */
  const newKeyIn = (comment: string) => [...comment.matchAll(KEY)].find(([, title = '']) => !added.has(title))
  const addKeyFrom = async (comment: string): Promise<string> => {
    expect(comment).toContain(`${REPOSITORY}${PAGES[forge]}`)
    const [, title = '', key = ''] = newKeyIn(comment) ?? []
    added.add(title)
    await site.forge.addDeployKey(REPOSITORY, 'ada', title, key)
    return title
  }

  site.startRunner()
  const pull = await site.mergedPullRequest({ [FILE]: site.spec })
  const first = await addKeyFrom(await site.run(pull))
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  await site.run(pull, (body) => body.includes('`home`: done'))
  expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })

  const before = (await site.facts()).gitops?.deployKey?.fingerprint
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway rotate keys home')
  const asked = await site.run(pull, (body) => newKeyIn(body) !== undefined)
  await paused()
  expect((await site.facts()).gitops?.deployKey?.fingerprint).toBe(before)
  const second = await addKeyFrom(asked)
  await reach('verified')
  expect(await site.run(pull, (body) => body.includes('must be deleted'))).toContain(before)
  await paused()
  expect(await rotation()).toMatchObject({ state: 'verified', oldGone: false })
  await site.forge.deleteDeployKey(REPOSITORY, first)
  await reach('done')
  expect(await site.stepsLeft()).toEqual([])

  await site.forge.comment(REPOSITORY, pull.number, 'ada', `/slipway revoke keys home ${second.split(' ')[1]}`)
  await site.reply(pull, '**its key still works**')
  await site.forge.deleteDeployKey(REPOSITORY, second)
  await reach('added')
  const third = await addKeyFrom(
    await site.run(pull, (body) => body.includes('key revoked') && newKeyIn(body) !== undefined),
  )
  await reach('done')

  const ending = site.spec.replace('spec:\n', 'spec:\n  lifecycle: destroy\n')
  const destroy = await site.mergedPullRequest({ [FILE]: ending })
  await site.run(destroy, (body) => body.includes('it needs 1 approval'))
  const approve = () => site.forge.comment(REPOSITORY, destroy.number, 'ada', '/slipway destroy home')
  await approve()
  // The facts with the newest key may arrive just now. They change the plan, and the app then asks for another approval.
  if ((await site.reply(destroy, '`home`: ')).includes('after your comment')) await approve()
  expect(await site.run(destroy)).toContain('must be deleted')
  await site.forge.deleteDeployKey(REPOSITORY, third)
  await site.forge.comment(REPOSITORY, destroy.number, 'ada', '/slipway apply')
  await site.run(destroy, (body) => body.includes('`home`: done'))
  expect(await site.stepsLeft(ending)).toEqual([])
})
