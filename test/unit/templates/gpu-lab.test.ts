import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parse as parseYaml, parseDocument } from 'yaml'
import { wavesOf } from '../../../argocd/waves.ts'
import { introducedProblems } from '../../../src/blueprint/advisories.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { planCluster } from '../../../src/core/planner/plan-cluster.ts'
import { compareComponents } from '../../../src/review/compare/components.ts'
import { slipway, temporaryRepository } from '../cli/console.ts'
import { example, parse } from '../core/spec/home.ts'

const B = example('b-k3s-gpu-lab')
type Changes = Readonly<Record<string, unknown>>

/** Example B with other values, by dotted path below `spec`. `undefined` removes a field. */
function textWith(changes: Changes): string {
  const document = parseDocument(B.text)
  for (const [dotted, value] of Object.entries(changes)) {
    const path = ['spec', ...dotted.split('.')]
    if (value === undefined) document.deleteIn(path)
    else document.setIn(path, value)
  }
  return String(document)
}

const problemsWith = (changes: Changes) => parse(textWith(changes), B.path).problems.map(({ what }) => what)

function built(changes: Changes = {}) {
  const { spec, problems } = parse(textWith(changes), B.path)
  expect(problems).toEqual([])
  const result = blueprint(spec!)
  const component = (name: string) => result.components.find((one) => one.name === name)
  return { ...result, spec: spec!, component }
}

describe('scheduling', () => {
  const blocking = (changes: Changes) => built(changes).advisories?.flatMap(({ code, what }) => (code ? [what] : []))
  const PROFILE = 'components.jupyterhub.profiles'
  const QUOTA = 'components.quotas.jupyter'

  test('every profile of the example fits', () => {
    expect(blocking({})).toEqual([])
  })

  test.each<[string, Changes]>([
    ['no machine has more than 2', { [`${PROFILE}.1.gpus`]: 4 }],
    ['room for 4 CPUs and 128Gi', { [`${PROFILE}.1.memory`]: '128Gi' }],
    ['room for 16 CPUs', { [`${PROFILE}.0.cpu`]: 16 }],
    ['2 GPUs exceed the quota of 1', { [`${QUOTA}.gpus`]: 1 }],
    ['exceed the quota of 4', { [`${QUOTA}.cpu`]: 4 }],
    ['3 pods exceed', { [`${QUOTA}.pods`]: 2 }],
    ['demands a cpu request', { [`${QUOTA}.defaults`]: undefined }],
    ['hub and proxy cannot start', { [`${QUOTA}.defaults.memory`]: '128Mi' }],
    ['namespace monitoring cannot start', { 'components.quotas.monitoring': { memory: '1Mi' } }],
    // Without the scratch volume the profile stays on the control planes, which have four cores.
    ['room for 4 CPUs and 1Gi', { 'components.jupyterhub.scratch': undefined }],
  ])('reports "%s"', (what, changes) => {
    expect(blocking(changes)?.[0]).toContain(what)
  })

  test('a change is blocked only by the problems that it adds', () => {
    const broken = { [`${PROFILE}.1.gpus`]: 4 }
    const added = (before: Changes, after: Changes) => introducedProblems(built(before).spec, built(after).spec)
    expect(added({}, broken)).toMatchObject([{ code: 'compat.unschedulable' }])
    expect(added(broken, { ...broken, 'components.jupyterhub.cullAfter': '2h' })).toEqual([])
  })

  test('the device plugin gives a pod only one time slice', () => {
    const shared = { 'components.gpu-operator.timeSlicing': 2 }
    const oneGpu = { [PROFILE]: [{ name: 'Shared', image: 'notebook:1', gpus: 1 }] }
    expect(blocking({ ...shared, ...oneGpu })).toEqual([])
    expect(blocking({ ...shared, [`${PROFILE}.1.gpus`]: 2 })?.[0]).toContain('only one slice')
  })

  test('validate rejects a new cluster, and only warns about one that has a bundle', async () => {
    using repository = temporaryRepository()
    const write = (path: string, text: string) => {
      mkdirSync(dirname(join(repository.folder, path)), { recursive: true })
      writeFileSync(join(repository.folder, path), text)
    }
    const validate = async () => (await slipway(repository.folder, ['validate', '--json'])).json
    const text = B.text.replace('gpus: 1,', 'gpus: 4,')
    const line = text.split('\n').findIndex((one) => one.includes('gpus: 4,')) + 1
    write('clusters/b-k3s-gpu-lab/cluster.yaml', text)
    expect(await validate()).toMatchObject([{ clusters: [{ problems: [{ code: 'compat.unschedulable', line }] }] }])
    write('clusters/b-k3s-gpu-lab/gitops/fleet/gitrepo.yaml', '')
    const warnings = expect.arrayContaining([expect.stringContaining('needs 4 GPUs')]) as unknown
    expect(await validate()).toMatchObject([{ clusters: [{ problems: [], warnings }] }])
  })
})

test('a retention of minutes is taken for a slip, because it would erase the metrics', () => {
  const codes = (retention: string) =>
    built({ 'components.monitoring.retention': retention }).advisories?.flatMap(({ code }) => code ?? [])
  expect([codes('6m'), codes('60m')]).toEqual([['compat.components'], []])
})

describe('the review of changed settings', () => {
  const notes = (before: Changes, after: Changes) =>
    compareComponents(built(before).spec, built(after).spec, B.path, new Map()).notes
  const HOME = 'components.jupyterhub.home'
  const stored = { 'components.monitoring.storage': { size: '5Gi' } }

  test.each<[string, Changes, Changes]>([
    ['`jupyterhub.home` names the storage class `longhron`', {}, { [`${HOME}.class`]: 'longhron' }],
    ['Without `jupyterhub.home`', {}, { [HOME]: undefined }],
    ['Without `monitoring.storage`', stored, { 'components.monitoring.storage': undefined }],
    ['4.4.0 is a downgrade', {}, { 'components.jupyterhub.version': '4.4.0' }],
  ])('notes "%s"', (note, before, after) => {
    expect(notes(before, after)).toEqual([expect.stringContaining(note)])
    expect(notes(after, { ...after, 'components.jupyterhub.cullAfter': '2h' })).toEqual([])
  })

  test('notes a class that goes with its component', () => {
    const home = { [`${HOME}.class`]: 'longhorn' }
    const found = notes({ ...home, 'components.longhorn': { default: false } }, home)
    expect(found).toContainEqual(expect.stringContaining('the storage class `longhorn`'))
  })
})

describe('Rancher', () => {
  test('is the only thing that the runner installs for Fleet, and needs no Secret', () => {
    const { spec, engine, ...rest } = built({ 'gitops.values': { debug: true } })
    expect(engine.install).toMatchObject([
      {
        name: 'rancher',
        secrets: [],
        source: { values: { fleet: '{"debug":true}' } },
        creates: [{ name: 'gitrepos.fleet.cattle.io' }, { kind: 'Cluster', name: 'local' }],
      },
    ])
    const ids = planCluster(spec, { engine, ...rest }, noFacts(spec.name)).plan?.steps.map(({ id }) => id)
    expect(ids?.filter((id) => /rancher|fleet/.test(id))).toEqual(['install-engine/fleet', 'point-engine/fleet'])
  })

  test('is installed after the operator that decrypts SOPS files, and its Fleet gets the age identity', () => {
    const result = built()
    const steps = planCluster(result.spec, result, noFacts(result.spec.name)).plan?.steps ?? []
    const step = (id: string) => steps.find((one) => one.id === id)
    expect(step('install-engine/fleet')?.after).toContainEqual(expect.stringMatching(/^apply-component\/sops/))
    expect(step('point-engine/fleet')?.step).toMatchObject({ ageIdentity: true })
  })

  test.each<[string, string, Changes]>([
    ['added to a standalone Fleet', '0.15.6', {}],
    ['removed while it runs Fleet', 'rancher-2.15.2', { 'components.rancher': undefined }],
  ])('cannot be %s', (_, version, changes) => {
    const result = built(changes)
    const facts = { ...noFacts(result.spec.name), gitops: { engine: 'fleet', version, installedDigest: 'a' } } as const
    expect(planCluster(result.spec, result, facts).problems).toMatchObject([
      { what: expect.stringContaining('rancher') },
    ])
  })

  test('rejects settings that have no effect with Fleet', () => {
    const problems = problemsWith({ 'gitops.version': '0.15.6', 'components.rancher.bootstrapSecret': 'mine' })
    expect(problems).toEqual([
      expect.stringMatching(/^version has no effect/),
      expect.stringMatching(/^bootstrapSecret has no/),
    ])
  })

  test('serves a certificate from the CA that its agents pin, unless the issuer is public', () => {
    const { component } = built()
    expect(component('rancher')).toMatchObject({ source: { values: { agentTLSMode: 'strict', tls: 'ingress' } } })
    const ingress = { metadata: { annotations: { 'cert-manager.io/issuer': 'rancher-ca' } } }
    expect(component('rancher-route')).toMatchObject({
      source: { objects: [ingress, { kind: 'Middleware' }, { spec: { ca: { secretName: 'tls-rancher' } } }] },
    })
    const acme = built({
      'components.cert-manager.issuer': { acme: 'letsencrypt' },
      'components.ingress.issuer': undefined,
    })
    expect(acme.component('rancher')).toMatchObject({
      source: { values: { agentTLSMode: 'system-store', tls: 'external' } },
    })
  })
})

describe('storage', () => {
  const LONGHORN = { 'components.longhorn': {}, 'components.snapshots': {} }

  test('Longhorn gets its host prerequisites, runs on the GPU machines and is never pruned', () => {
    const { recipes, component } = built(LONGHORN)
    expect(recipes['gpu-1']?.packages).toContainEqual({ name: 'open-iscsi', hold: false })
    expect(recipes['gpu-1']?.modules).toContain('iscsi_tcp')
    expect(component('longhorn')).toMatchObject({
      stateful: true,
      source: { values: { defaultSettings: { taintToleration: 'nvidia.com/gpu:NoSchedule' } } },
    })
    expect(component('snapshots')?.stateful).toBe(true)
  })

  test('Longhorn needs a machine for each replica, and restarts one at a time', () => {
    const optional = Object.fromEntries([1, 2, 3].map((i) => [`machines.${i}.taints`, ['away:NoSchedule']]))
    const gpuless = Object.fromEntries([1, 2, 3].map((i) => [`machines.${i}.gpus`, undefined]))
    expect(problemsWith({ 'components.longhorn': { replicas: 5 }, ...optional, ...gpuless })).toContainEqual(
      expect.stringContaining('needs 5 machines for the replicas of a volume, and 4'),
    )
    expect(problemsWith({ ...LONGHORN, upgrades: { parallel: 2 } })).toEqual([expect.stringContaining('all replicas')])
  })

  test('Velero copies files, and snapshots Longhorn volumes if it can', () => {
    const schedule = (changes: Changes) => ({ source: { values: { schedules: { volumes: changes } } } })
    const files = built({
      'backup.volumes.schedule': '0 3 * * 7',
      'backup.volumes.values': { upgradeCRDs: false },
    })
    expect(files.component('velero')).toMatchObject(
      schedule({ schedule: '0 3 * * 0', template: { ttl: '720h', defaultVolumesToFsBackup: true } }),
    )
    expect(files.component('velero')).toMatchObject({
      secrets: ['velero-s3', 'velero-repo-credentials'],
      source: { values: { upgradeCRDs: false } },
    })
    expect(files.advisories).toMatchObject([{ what: expect.stringContaining('only while its server runs') }])
    const snapshots = built({ ...LONGHORN, 'components.jupyterhub.home.class': 'longhorn' })
    expect(snapshots.component('velero')).toMatchObject(schedule({ template: { snapshotMoveData: true } }))
    expect(snapshots.advisories).toEqual([])
  })

  test('volume backups need no datastore backup, but a schedule that runs', () => {
    expect(built({ 'backup.etcd': undefined }).component('velero')).toBeDefined()
    expect(problemsWith({ 'backup.volumes.schedule': '0 3 31 2 *' })).toEqual([expect.stringContaining('never runs')])
  })
})

test('no engine waits for the pods of monitoring if a machine is optional', () => {
  const { spec } = built()
  const sleepy = blueprint({
    ...spec,
    machines: spec.machines.map((one) => ({ ...one, optional: one.name === 'gpu-4' })),
  })
  const options = parseYaml(
    sleepy.bundle.get('clusters/b-k3s-gpu-lab/gitops/components/gpu-metrics/fleet.yaml') ?? '',
  ) as unknown
  const dependency = { name: 'slipway-monitoring', acceptedStates: ['Ready', 'NotReady'] }
  expect(options).toMatchObject({ dependsOn: expect.arrayContaining([dependency]) as unknown })
  expect([blueprint(spec), sleepy].map(({ components }) => wavesOf(components).get('nfs')?.gates)).toEqual([
    true,
    false,
  ])
})

describe('JupyterHub with LDAP', () => {
  const DIRECTORY = { url: 'ldaps://ldap.example.org', base: 'ou=people,dc=example,dc=org', users: ['ada'] }
  const ldap = (settings: object) => ({ 'components.jupyterhub.auth': 'ldap', 'components.jupyterhub.ldap': settings })
  const config = (LDAPAuthenticator: object) => ({ source: { values: { hub: { config: { LDAPAuthenticator } } } } })

  test('binds as the user over verified TLS, and then needs no Secret', () => {
    expect(built(ldap(DIRECTORY)).component('jupyterhub')).toMatchObject({
      secrets: [],
      ...config({
        server_port: 636,
        tls_strategy: 'on_connect',
        tls_kwargs: { validate: 2 },
        bind_dn_template: ['uid={username},ou=people,dc=example,dc=org'],
        allowed_users: ['ada'],
      }),
    })
  })

  test("reads the search account's password from a Secret", () => {
    const settings = { ...DIRECTORY, url: 'ldap://dc1:3268', bindDn: 'cn=hub,dc=example,dc=org' }
    expect(built(ldap(settings)).component('jupyterhub')).toMatchObject({
      credentials: [{ secret: 'jupyterhub-ldap', keys: [{ name: 'bind-password', from: 'asked' }] }],
      ...config({ server_address: 'dc1', server_port: 3268, tls_strategy: 'before_bind', lookup_dn: true }),
    })
  })

  test('is rejected without a directory or without users', () => {
    expect(problemsWith({ 'components.jupyterhub.auth': 'ldap' })).toEqual(['`auth: ldap` needs a directory'])
    expect(problemsWith(ldap({ ...DIRECTORY, users: [] }))).toEqual(['no user could sign in'])
  })
})
