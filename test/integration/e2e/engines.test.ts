import { describe, expect, test } from 'vitest'
import { type FactsDocument, keys } from '../../../src/app/state/documents.ts'
import { FILE, REPOSITORY, e2eEnvironment } from '../../e2e/environment.ts'
import { selectCases, wideTest } from '../../support/breadth.ts'

/** The starter spec with Cilium and the other features under test. */
const withCilium = (spec: string): string =>
  spec.replace(
    'cni: { kind: flannel }',
    `cni:
      kind: cilium
      encryption: wireguard
      loadBalancer: { announce: l2, addresses: [10.4.0.200-10.4.0.220] }
      gatewayApi: true
      hubble: { ui: true }`,
  )

const LEADING = {
  argocd: {
    object: ['applications.argoproj.io', 'argocd'],
    name: 'Argo CD',
    change: withCilium,
    ciliumConfig: {
      'enable-wireguard': 'true',
      'enable-gateway-api': 'true',
      'enable-hubble': 'true',
      'enable-l2-announcements': 'true',
    },
    definition: 'gateways.gateway.networking.k8s.io',
  },
  fleet: {
    object: ['gitrepos.fleet.cattle.io', 'fleet-local'],
    name: 'Fleet',
    change: (spec: string) => spec,
    ciliumConfig: {},
    definition: 'gitrepos.fleet.cattle.io',
  },
} as const

/** The first-cluster test covers Flux. The secrets test pairs each of these engines with the other forge. */
const SITES = [
  ['argocd', 'gitlab'],
  ['fleet', 'github'],
  ['argocd', 'github'],
  ['fleet', 'gitlab'],
] as const
describe.each(selectCases(SITES, 1))('a cluster with %s on %s', (engine, forge) => {
  test('is created by the merge, with no steps left', async () => {
    await using site = await e2eEnvironment({ engine, forge })
    const { object, name, change, ciliumConfig, definition } = LEADING[engine]
    const spec = change(site.spec)
    site.startRunner()
    const pull = await site.openPullRequest({ [FILE]: spec })
    expect(await site.plan(pull)).toContain(`${name} syncs from branch main`)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await site.run(pull)).toContain('### `home`: done')
    const nodes = (await site.kubectl('get', 'nodes', '--no-headers')).split('\n')
    expect(nodes.map((line) => line.split(/\s+/).slice(0, 2))).toEqual([
      ['cp-1', 'Ready'],
      ['w-1', 'Ready'],
      ['w-2', 'Ready'],
    ])
    const [kind, namespace] = object
    expect(await site.kubectl('get', kind, '-n', namespace, '-o', 'name')).not.toBe('')
    await site.until('what the repository holds under apps/', async () =>
      (await site.kubectl('get', 'configmap', 'slipway-welcome', '-n', 'default', '-o', 'name')) === ''
        ? undefined
        : true,
    )
    const config = await site.kubectl('get', 'configmap', 'cilium-config', '-n', 'kube-system', '-o', 'json')
    expect(config === '' ? {} : (JSON.parse(config) as { readonly data: object }).data).toMatchObject(ciliumConfig)
    expect(await site.kubectl('get', 'crd', '-o', 'name')).toContain(definition)
    expect((await site.forge.deployKeys(REPOSITORY)).map(({ readOnly }) => readOnly)).not.toContain(false)
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect(await site.stepsLeft(spec)).toEqual([])

    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway plan')
    const health = await site.until('the health of the cluster', async () => {
      const known = await site.serving.app.store.get<FactsDocument>(keys.facts({ forge, id: site.repo.id }, 'home'))
      return known?.value.facts.health
    })
    expect(health.components).toContainEqual(expect.objectContaining({ name: 'kubernetes', namespace: 'kube-system' }))
  })
})

test('a cluster without an engine is created without a deploy key', async () => {
  await using site = await e2eEnvironment({ engine: 'flux', forge: 'github' })
  const spec = site.spec.replace(/gitops: .*/, 'gitops: none')
  site.startRunner()
  const pull = await site.openPullRequest({ [FILE]: spec })
  expect(await site.plan(pull)).not.toContain('bundle')
  await site.forge.merge(REPOSITORY, pull.number, 'ada')
  expect(await site.run(pull)).toContain('### `home`: done')
  expect(await site.forge.deployKeys(REPOSITORY)).toMatchObject([{ title: expect.stringContaining('slipway runner') }])
  expect(await site.stepsLeft(spec)).toEqual([])
})

wideTest('Argo CD gets its project, interval and values, and syncs the Secrets separately', async () => {
  await using site = await e2eEnvironment({ engine: 'argocd', forge: 'github' })
  const values = "{ ConfigMap/argocd-cm: { data: { admin.enabled: 'false' } } }"
  const spec = withCilium(site.spec).replace(
    /gitops: .*/,
    `gitops: { engine: argocd, project: lab, interval: 30s, secrets: { sops: true, separate: true }, values: ${values} }`,
  )
  site.startRunner()
  const pull = await site.openPullRequest({ [FILE]: spec })
  expect(await site.plan(pull)).toContain('Custom values change: `gitops.values`')
  await site.forge.merge(REPOSITORY, pull.number, 'ada')
  expect(await site.run(pull)).toContain('### `home`: done')
  const get = async (...what: readonly string[]): Promise<unknown> =>
    JSON.parse(await site.kubectl('get', ...what, '-n', 'argocd', '-o', 'json'))
  expect(await get('configmap', 'argocd-cm')).toMatchObject({
    data: {
      'admin.enabled': 'false',
      'timeout.reconciliation': '30s',
      'resource.customizations.health.argoproj.io_Application': expect.stringContaining('gates-wave'),
    },
  })
  expect(await get('applications.argoproj.io', 'secrets')).toMatchObject({ spec: { project: 'lab' } })
  await site.until('the seed of secrets/', async () =>
    (await site.kubectl('get', 'configmap', 'slipway-secrets', '-n', 'default', '-o', 'name')) === ''
      ? undefined
      : true,
  )
  expect(await site.stepsLeft(spec)).toEqual([])
})
