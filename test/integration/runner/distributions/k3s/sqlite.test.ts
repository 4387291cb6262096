import { expect, test } from 'vitest'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import { CP_1, simulatedSite, type Site, withoutRepository } from '../../../../unit/runner/simulated-site.ts'

const DATA = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'photos' } as const
const SUCCEEDED = { outcome: 'succeeded' }

const onEtcd = (text: string) => text.replace('datastore: sqlite', 'datastore: etcd')
const renamed = (text: string) => text.replace('cp-1', 'cp-2').replace('10.4.0.11', '10.4.0.12')

async function apply(site: Site, change: (text: string) => string) {
  const { plan, hands } = site.changed(change)
  const made = await plan()
  expect(made.problems).toEqual([])
  return (await site.run(made.plan!, withoutRepository, hands)).outcome
}

async function sqliteSite(): Promise<Site> {
  const site = await simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36, datastore: sqlite }',
    cni: '{ kind: flannel }',
    machines: [CP_1],
  })
  expect((await site.run(site.firstPlan(), withoutRepository)).outcome).toEqual(SUCCEEDED)
  const { name, namespace, ...type } = DATA
  await (await site.lan.kube()).apply([{ ...type, metadata: { name, namespace } }])
  return site
}

const datastore = async (site: Site) => (await gatherFacts(site.spec, site.lan)).machines['cp-1']?.host?.datastore

test('a server on SQLite is not replaced, and the conversion that the rejection names keeps the cluster', async () => {
  await using site = await sqliteSite()
  const before = await gatherFacts(site.spec, site.lan)
  const remedy = expect.stringMatching(/"Leave SQLite".*`lifecycle: destroy`/)
  for (const [change, code] of [
    [renamed, 'plan.sqlite-server'],
    [onEtcd, 'plan.datastore-changed'],
    [(text: string) => onEtcd(renamed(text)), 'plan.datastore-changed'],
  ] as const)
    expect((await site.changed(change).plan(before)).problems).toContainEqual(expect.objectContaining({ code, remedy }))

  await site.world.hosts.runAsRoot(
    'cp-1',
    "echo 'cluster-init: true' > /etc/rancher/k3s/config.yaml.d/60-etcd.yaml; systemctl restart k3s",
  )
  expect(await apply(site, onEtcd)).toEqual(SUCCEEDED)
  expect(await datastore(site)).toBe('etcd')
  expect(await (await site.lan.kube()).get(DATA)).toBeDefined()
})

test('the rebuild that the rejection names gives an empty cluster on etcd', async () => {
  await using site = await sqliteSite()
  const destroyed = (text: string) => text.replace('spec:\n', 'spec:\n  lifecycle: destroy\n')
  expect(await apply(site, destroyed)).toEqual(SUCCEEDED)
  // A run ends with a refresh, which forgets the kubeconfig of a destroyed cluster.
  await site.changed(destroyed).plan()
  expect(await apply(site, onEtcd)).toEqual(SUCCEEDED)
  expect(await datastore(site)).toBe('etcd')
  expect(await (await site.lan.kube()).get(DATA)).toBeUndefined()
})
