import { describe, expect, test } from 'vitest'
import { checkAdvisories, introducedProblems } from '../../../../src/blueprint/advisories.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import { noFacts } from '../../../../src/core/model/facts.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import { machinesOf } from '../../../../templates/machines/index.ts'
import { applied } from '../plan-spec.ts'
import { FILE, home, parse } from './home.ts'
import { builtSpec } from '../../../../src/core/spec/built-spec.ts'

type Change = readonly [from: string, to: string]

const worker = (fields: string): Change => ['role: worker,', `role: worker, ${fields},`]
const provider = (line: string): Change => ['bridge: vmbr0', line]
const section = (text: string): Change => ['  gitops:', `  ${text}\n  gitops:`]
const metallb = (addresses: string): Change => section(`components: { metallb: { addresses: [${addresses}] } }`)
const KNOWN_HOST = 'git.example.org ssh-ed25519 AAAA'
const branch = (name: string): Change => [
  'engine: flux',
  `engine: flux, repository: { url: 'git@git.example.org:me/apps.git', branch: '${name}', knownHosts: ${KNOWN_HOST} }`,
]
const bucket = (name: string): Change =>
  section(
    `backup: { etcd: { recipients: [age1${'q'.repeat(58)}], s3: { endpoint: 'https://s3.example.org', bucket: '${name}', secret: s3.keys } } }`,
  )

function specWith(...changes: readonly Change[]) {
  const { spec, problems } = parse(home(...changes))
  expect(problems).toEqual([])
  if (spec === undefined) throw new Error('no spec')
  return spec
}

const planOf = (...changes: readonly Change[]) => {
  const spec = specWith(...changes)
  return planCluster(spec, blueprint(spec), noFacts(spec.name)).plan
}

describe('names that upstream allows reach the plan or the bundle', () => {
  test.each<readonly [string, (name: string) => Change]>([
    ...[
      'topology.kubernetes.io/zone',
      'topology.kubernetes.io/region',
      'node.kubernetes.io/instance-type',
      'node.kubernetes.io/exclude-from-external-load-balancers',
      'node-restriction.kubernetes.io/trusted',
      'node-role.kubernetes.io/GPU_worker',
      'kubernetes.io/role',
      'accelerator',
    ].map((name) => [name, (key: string) => worker(`labels: { ${key}: a }`)] as const),
    ['vmbr_lan', (name) => provider(`bridge: ${name}`)],
    ['vmbr0.20', (name) => provider(`bridge: ${name}`)],
    ['infra/K8s_prod', (name) => provider(`pool: ${name}`)],
    ['Ada.Lovelace', (name) => provider(`user: ${name}`)],
    ['Tank_1.ssd', (name) => ['local-lvm', name]],
    ['PVE-01', (name) => ['pve1', name]],
    ['*.home.example', (name) => section(`endpoint: { address: 10.4.0.11, certSANs: ['${name}'] }`)],
    ['nas.media', (name) => section(`components: { nfs: { server: 10.4.0.5, path: /media, class: ${name} } }`)],
    ['release/v1.2+home', branch],
  ])('%s', (name, change) => {
    const plan = planOf(change(name))
    expect(JSON.stringify([plan?.steps, [...blueprint(specWith(change(name))).bundle]])).toContain(name)
  })

  test('a bucket with dots and a Secret with a dot', () => {
    expect(specWith(bucket('home.etcd')).backup?.etcd.s3).toMatchObject({ bucket: 'home.etcd', secret: 's3.keys' })
  })
})

describe('reports what upstream would reject', () => {
  test.each<readonly [string, Change]>([
    ['tenth address', ['10.96.0.0/16', '10.96.0.0/29']],
    ['larger than the /12', ['10.96.0.0/16', '10.96.0.0/11']],
    ['larger than the /8', ['10.244.0.0/16', '12.0.0.0/7']],
    ['link-local', ['10.244.0.0/16', '169.254.0.0/16']],
    ['not a DNS name', worker('labels: { a..b/c: d }')],
    ['not a DNS name', worker("taints: ['a.-b/c:PreferNoSchedule']")],
    ['as a control plane', worker("labels: { node-role.kubernetes.io/control-plane: '' }")],
    ['overlaps entry 1', metallb('10.4.0.200-10.4.0.220, 10.4.0.220')],
    ['broadcast', metallb('10.4.0.255')],
    [
      'not a regular expression',
      ['kind: flannel', "kind: cilium, loadBalancer: { addresses: [10.4.0.200], interfaces: ['eth[0'] }"],
    ],
    ['name of a branch', branch('release/*')],
    ['S3 bucket', bucket('s3://home/etcd')],
  ])('%s', (what, change) => {
    const spec = specWith(change)
    const problem = { code: 'compat.upstream', what: expect.stringContaining(what) }
    const validate = (isNew: boolean) =>
      checkAdvisories({ cluster: 'home', file: FILE, text: home(change), spec }, isNew)
    expect(validate(true).problems).toMatchObject([{ ...problem, line: spec.incompatible?.[0]?.line }])
    expect(planCluster(spec, blueprint(spec), noFacts('home')).problems).toMatchObject([problem])
    expect(introducedProblems(specWith(), spec)).toMatchObject([problem])
    expect(validate(false)).toEqual({ problems: [], warnings: [expect.stringContaining(what)] })
    expect(introducedProblems(spec, spec)).toEqual([])
  })

  test('a node name with dots, by naming the cause', () => {
    expect(parse(home(['name: cp-1', 'name: cp-1.home.arpa'])).problems).toMatchObject([
      { remedy: expect.stringContaining('short host name') },
    ])
  })

  test('an invalid node name, which no running cluster can have', () => {
    expect(parse(home(['w-{1..2}', 'w-{1..2}-'])).problems).toMatchObject([{ code: 'compat.node-name' }])
  })

  test('as a note in the plan of a running cluster that has the setting', () => {
    const spec = specWith(metallb('10.4.0.200-10.4.0.220, 10.4.0.220'))
    const { plan } = planCluster(spec, blueprint(spec), applied(planOf()!, noFacts('home')))
    expect(plan?.notes).toContainEqual(expect.stringContaining('overlaps entry 1'))
  })

  test('but not in a file that has been applied, so that its backups continue', () => {
    const { repository } = specWith()
    expect(parseClusterSpec(home(branch('a b')), FILE, { repository, applied: true }).problems).toEqual([])
  })
})

test.each<readonly [string, Change, string]>([
  ['MetalLB', metallb('10.4.0.224/27'), '10.4.0.224-10.4.0.254'],
  ['Cilium', ['kind: flannel', 'kind: cilium, loadBalancer: { addresses: [10.4.0.224/27] }'], 'stop: 10.4.0.254'],
])("%s never assigns the LAN's broadcast address", (_, change, range) => {
  const text = [...blueprint(specWith(change)).bundle.values()].join('')
  expect(text).toContain(range)
  expect(text).not.toContain('10.4.0.255')
})

test('containerd uses the path of a registry mirror as written', () => {
  const plan = planOf(section("mirrors: { containerImages: { docker.io: 'https://harbor.home.example/v2/hub' } }"))
  expect(JSON.stringify(plan?.steps)).toMatch(/harbor\.home\.example\/v2\/hub[^}]*override_path = true/)
})

test('the plan warns of a Docker Hub mirror under a name that no runtime uses', () => {
  const plan = planOf(section("mirrors: { containerImages: { index.docker.io: 'https://mirror.home.example' } }"))
  expect(plan?.notes).toContainEqual(expect.stringContaining('Rename it to `docker.io`'))
})

test('a control plane that lists its own taint registers with it once', () => {
  const taint = 'node-role.kubernetes.io/control-plane'
  const spec = specWith(['role: control-plane,', `role: control-plane, taints: ['${taint}:NoSchedule'],`])
  expect(machinesOf(builtSpec(spec)).kubeadm['cp-1']?.config[0]).toMatchObject({
    nodeRegistration: { taints: [{ key: taint }] },
  })
})
