import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { e2eEnvironment, type E2eEnvironment, FILE, REPOSITORY } from '../../e2e/environment.ts'
import { fingerprintOf } from '../../unit/runner/imported/site.ts'

const IMPORTED = 'clusters/attic/cluster.yaml'

/** Builds a cluster without an engine, and gives the runner nothing of it but a kubeconfig, named `attic`. */
async function existingCluster(site: E2eEnvironment): Promise<string> {
  const runner = site.startRunner()
  const starter = parse(site.spec) as { spec: { machines: object[] } }
  const machines = starter.spec.machines.slice(0, 1)
  const spec = stringify({ ...starter, spec: { ...starter.spec, machines, gitops: 'none' } })
  expect(await site.run(await site.mergedPullRequest({ [FILE]: spec }))).toContain(': done')
  await site.mergedPullRequest({ [FILE]: null })
  await runner.stop()
  // Without its record, the cluster is like any that kubeadm built.
  await site.kubectl('delete', 'configmap', 'slipway', '-n', 'slipway-system')
  const kubeconfig = site.keys.read(`clusters/${site.repo.id}/home/kubeconfig`)!
  writeFileSync(join(site.folder, 'kubeconfig'), kubeconfig, { mode: 0o600 })
  const file = join(site.folder, 'runner.yaml')
  const connections = { attic: { kind: 'kubeconfig', file: 'kubeconfig' } }
  writeFileSync(file, stringify({ ...parse(readFileSync(file, 'utf8')), clusters: ['attic'], connections }))
  return fingerprintOf(kubeconfig)
}

test('imports a cluster, gives it Flux and forgets it, all by pull request and without touching a host', async () => {
  await using site = await e2eEnvironment()
  const imported = { connection: 'attic', caFingerprint: await existingCluster(site) }
  const document = parse(site.spec) as { spec: { mirrors: object } }
  const apply = async (spec: object): Promise<string> => {
    const text = stringify({ ...document, metadata: { name: 'attic' }, spec: { imported, ...spec } })
    const pull = await site.openPullRequest({ [IMPORTED]: text })
    const plan = await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    // New mirrors need approval, as for any cluster.
    if (plan.includes('then comment `/slipway apply`')) {
      await site.run(pull, (body) => body.includes('needs approval'))
      await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    }
    expect(await site.run(pull)).toContain('`attic`: done')
    return plan
  }
  const hostChanges = () => site.world.hosts.names().flatMap((name) => site.world.hosts.mutations(name))
  const fluxRoot = () => site.kubectl('get', 'kustomization', 'flux-system', '-n', 'flux-system', '-o', 'json')
  const before = hostChanges()
  site.startRunner()

  expect(await apply({ gitops: 'none' })).toContain('imported, nothing in the cluster changes')
  expect(await fluxRoot()).toBe('')

  const withFlux = { gitops: { engine: 'flux' }, mirrors: document.spec.mirrors, storage: { retainDeleted: '7d' } }
  expect(await apply(withFlux)).toContain('Flux bundle')
  expect(await fluxRoot()).toContain('clusters/attic/gitops')

  expect(await apply({ ...withFlux, lifecycle: 'destroy' })).toContain('the cluster keeps running')
  expect(await fluxRoot()).toContain('clusters/attic/gitops')
  expect(hostChanges()).toEqual(before)
})
