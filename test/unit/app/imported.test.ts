import { expect, test } from 'vitest'
import { clusterStatus } from '../../../src/app/status/status.ts'
import type { Facts } from '../../../src/core/model/facts.ts'
import { CA, importedFacts, importedFile, OTHER_CA, OWN_FLUX } from '../core/imported-spec.ts'
import { emptyFacts, enrolled, numbered } from './fake-runner.ts'
import { harness } from './harness.ts'
import { jobOf, merged, openAndPlan } from './scenario.ts'

const USERS_FILE = 'clusters/home/gitops/app.yaml'
const IGNORE = { '.sourceignore': '/clusters/home/cluster.yaml\n.sops.yaml\n' }
const FLUX = 'gitops: { engine: flux }'

/** Merges the import and runs its job. */
async function imported(gitops: string, observed: Facts) {
  const h = await harness()
  const runner = await enrolled(h)
  h.forge.push('main', { [USERS_FILE]: 'apiVersion: v1\nkind: Namespace\nmetadata: { name: app }\n' })
  h.forge.push('add-home', IGNORE)
  const number = await openAndPlan(h, { spec: importedFile(gitops) })
  const comments = () => [...h.forge.comments.values()]
  const [plan] = comments()
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  const { order, fence } = await runner.take()
  const facts = { ...observed, takenAt: await h.app.store.now() }
  await runner.events(order.id, fence, numbered([{ kind: 'finished', outcome: 'succeeded', notes: [], facts }]))
  await runner.facts(facts)
  await h.drain()
  const commits = () => h.forge.writes.filter((write) => /commit|branch|pull/i.test(write))
  return { h, plan, comments, commits }
}

const withFlux = importedFacts({ recorded: CA, engines: [{ engine: 'flux', managed: false }] })

test("imports a cluster without a commit, and leaves the user's gitops directory alone", async () => {
  const { h, plan, commits } = await imported(OWN_FLUX, withFlux)
  expect(plan).toContain('`home`: imported, nothing in the cluster changes')
  expect(await jobOf(h)).toMatchObject({ state: 'succeeded' })
  expect(commits()).toEqual([])
  expect(h.forge.text(h.forge.head('main'), USERS_FILE)).toBeDefined()
  expect((await clusterStatus(h.app))[0]?.drift).toBeUndefined()
})

test("writes no bundle and starts no job for a spec that would replace the user's engine, even if it is merged", async () => {
  const { h, commits } = await imported(OWN_FLUX, withFlux)
  await merged(h, { spec: importedFile(FLUX), branch: 'take-over' })
  expect(await jobOf(h)).toMatchObject({ state: 'waiting', why: { code: 'plan.foreign-engine' } })
  expect(commits()).toEqual([])
})

test('gives a cluster without an engine its bundle by pull request', async () => {
  const { h, commits } = await imported('gitops: none', importedFacts({ recorded: CA }))
  await merged(h, { spec: importedFile(FLUX, 'components: { cert-manager: {} }'), branch: 'add-flux' })
  expect(commits()).not.toEqual([])
  expect(h.forge.text(h.forge.head('main'), 'clusters/home/gitops/components/cert-manager.yaml')).toBeDefined()
})

test('plans the pull request that corrects a wrong fingerprint', async () => {
  const h = await harness()
  const runner = await enrolled(h)
  h.forge.push('main', IGNORE)
  await merged(h, { spec: importedFile(OWN_FLUX).replace(CA, OTHER_CA) })
  const problem = { code: 'kube.other-cluster', what: 'the connection leads to another cluster' }
  await runner.facts({ ...emptyFacts('home'), apiSilent: true, imported: { problem } })
  await h.drain()
  await openAndPlan(h, { spec: importedFile(OWN_FLUX), branch: 'fix' })
  expect([...h.forge.comments.values()].at(-1)).toContain('imported, nothing in the cluster changes')
})

test('refuses another CA once the import is recorded', async () => {
  const { h, comments } = await imported(OWN_FLUX, withFlux)
  await openAndPlan(h, { spec: importedFile(OWN_FLUX).replace(CA, OTHER_CA), branch: 'swap' })
  expect(comments().at(-1)).toContain('plan.other-cluster')
})

test('leaves the bundle as it is when the cluster is given up, because its engine keeps syncing', async () => {
  const { h } = await imported('gitops: none', importedFacts({ recorded: CA }))
  await merged(h, { spec: importedFile(FLUX, 'components: { cert-manager: {} }'), branch: 'add-flux' })
  await merged(h, { spec: importedFile(FLUX, 'lifecycle: destroy'), branch: 'leave' })
  expect(h.forge.text(h.forge.head('main'), 'clusters/home/gitops/components/cert-manager.yaml')).toBeDefined()
})
