import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import * as z from 'zod'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { clusterJsonSchema } from '../../../../../src/blueprint/schemas.ts'
import { noFacts } from '../../../../../src/core/model/facts.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { readSource } from '../../../../../src/core/spec/source-text.ts'
import { parse } from '../home.ts'
import { changed, CLUSTER, editor, HOST_KEY, SAVED_AS } from './files.ts'

const LOGIN = 'host: 10.4.0.31\n      user: ada\n      port: 2222'
const TAINTS = "['batch=true:PreferNoSchedule']"
const LABELS = "{ rack: '1', ssd: 'true' }"

/** Text of the clean file → other ways to write it. The texts do not overlap, so any of them can be combined. */
const SPELLINGS: Readonly<Record<string, readonly string[]>> = {
  apiVersion: ['apiversion', 'api_version', 'APIVersion'],
  'kind: Cluster': ['kind: cluster', 'Kind: CLUSTER', 'kind: Cluster\nx-notes: { owner: ada }'],
  '{ name: home }': [
    '{ name: Home }',
    '{ name: "home " }',
    '{ name: home, labels: { env: lab, tier: 1 } }',
    '{ name: home, annotations: { note: "a, b" } }',
    '{ name: home, labels: }',
  ],
  'distribution: kubeadm': ['distribution: Kubeadm', 'Distribution: KUBEADM'],
  '1.36.1': ['v1.36.1', '"V1.36.1"', '" 1.36.1"'],
  'runtime: containerd': ['runtime: ContainerD', 'runtime: { kind: Containerd }'],
  '[nfs-common, open-iscsi]': [
    'nfs-common, open-iscsi',
    'nfs-common open-iscsi',
    '|\n      nfs-common\n      open-iscsi',
  ],
  'maxPods: 200': ['maxPods: "200"', 'max_pods: 200', 'max-pods: 200.0', 'maxPods: 200\n      featureGates:'],
  'cpu: 500m': ['cpu: 500 m', 'CPU: "500m"'],
  'memory: 1Gi ': ['memory: 1GiB ', 'memory: 1gi ', 'memory: 1 GIB ', 'memory: 1.0Gi '],
  '{ address: api.home.example, port: 6443 }': [
    '{ address: API.Home.Example }',
    '{ address: api.home.example., port: "6443" }',
    '{ address: "api.home.example:6443" }',
    '{ address: "https://api.home.example:6443/", port: 6443 }',
    'api.home.example',
    'https://api.home.example:6443',
    '{ address: api.home.example, certSANs: }',
    '{ address: api.home.example, cert_sans: [] }',
  ],
  'dnsDomain: cluster.local': ['dnsDomain: cluster.local.', 'DNSDomain: Cluster.Local', 'dns_domain: cluster.local'],
  '{ kind: cilium }': [
    'cilium',
    'Cilium',
    '{ kind: CILIUM, encryption: off }',
    '{ kind: cilium, encryption: false, gatewayAPI: no }',
    '{ kind: cilium, hubble: , mtu: }',
  ],
  'kind: proxmox': [
    'kind: Proxmox',
    'kind: PVE',
    '<<: { kind: proxmox, storage: overridden }',
    '<<: [{ kind: proxmox }, { kind: other }]',
  ],
  'debian-13': ['Debian-13', 'debian13', 'Debian 13', 'trixie'],
  'gateway: 10.4.0.1': [
    'gateway: 10.4.0.1/24',
    'gateway: "10.4.0.1 "',
    'gateway: 10.4.0.1\n      vlan:',
    'gateway: 10.4.0.1\n      vlan: ~',
  ],
  '[10.4.0.2, 10.4.0.3]': ['10.4.0.2,10.4.0.3', '10.4.0.2 10.4.0.3', '10.4.0.2; 10.4.0.3', '[10.4.0.2/32, 10.4.0.3]'],
  "'2024'": ['2024'],
  'name: cp-1': ['name: CP-1', 'Name: cp-1'],
  'control-plane': ['master', 'server', 'controlplane', 'ControlPlane', 'control_plane', 'Control Plane', 'controller'],
  'id: 401': ['id: "401"', 'ID: 401', 'id: ["401"]'],
  '10.4.0.11/24': ['10.4.0.11/255.255.255.0', '10.4.0.11 / 24'],
  'cores: 4': [
    'cores: "4"',
    'cores: 4\n      labels:\n      taints:',
    'cores: 4\n      gpus:\n      reserved: null',
    'cores: 4\n      x-note: old',
  ],
  'memory: 4GiB': [
    'memory: 4Gi',
    'memory: 4G',
    'memory: 4GB',
    'memory: 4 GB',
    'memory: 4g',
    'memory: 4gib',
    'memory: 4\u00a0GiB',
    'memory: 4096M',
    'memory: 4096m',
    'memory: 4096 MB',
    'memory: 4194304Ki',
    'memory: 4.0G',
  ],
  'disk: 40GiB': ['disk: 40G', 'disk: 40 gb'],
  'name: w-{1..2}\n      role: worker': [
    'name: W-{1..2}\n      role: agent',
    'name: w-{1..2}\n      role: Worker',
    'name: w-{1..2}\n      role: node',
  ],
  '[pve1, pve2]': ['pve1, pve2'],
  '[411, 412]': ['411, 412', '["411", "412"]'],
  '10.4.0.21../24': ['10.4.0.21/24..', '10.4.0.21/24, 10.4.0.22/24'],
  '4608MiB': ['4.5GiB', '4.5 G', '4608Mi'],
  '1TiB': ['1T', '1tb', '1024G'],
  '[{ storage: tank, size: 100GiB, purpose: data }]': [
    '{ storage: tank, size: 100G, purpose: data }',
    '[{ Storage: tank, Size: 100 GB, Purpose: data }]',
  ],
  [LABELS]: ['{ rack: 1, ssd: true }', '[rack=1, ssd=true]', 'rack=1,ssd=true', '[{ rack: 1 }, { ssd: true }]'],
  [TAINTS]: [
    'batch=true:PreferNoSchedule',
    '["batch=true:prefernoschedule"]',
    '[{ key: batch, value: "true", effect: PreferNoSchedule }]',
    '[{ key: batch, value: true, effect: prefer-no-schedule }]',
    '{ key: batch, value: true, effect: PreferNoSchedule }',
  ],
  [LOGIN]: [
    'host: ada@10.4.0.31:2222',
    'host: ssh://ada@10.4.0.31:2222',
    'host: [ada@10.4.0.31:2222]',
    'host: ada@10.4.0.31\n      port: "2222"',
    'host: 10.4.0.31:2222\n      user: ada',
    'host: ada@10.4.0.31:2222\n      user: ada',
    'host: 10.4.0.31/24\n      user: ada\n      port: 2222',
  ],
  [`hostKey: ${HOST_KEY}`]: [
    `hostKey: ${HOST_KEY} root@nas`,
    `host_key: 10.4.0.31 ${HOST_KEY}`,
    `hostKey: |\n        ${HOST_KEY}`,
  ],
  'optional: true': ['optional: yes', 'optional: On', 'optional: "true"', 'optional: 1', 'optional: Y'],
  "cpu: '0.5'": ['cpu: 0.5', 'cpu: .5', 'cpu: 0.5 cores'],
  '1536Mi': ['1.5Gi', '1.5 GiB', '1536mib'],
  'engine: flux': [
    'engine: Flux',
    'engine: FluxCD',
    'engine: flux\n    secrets:',
    'engine: flux\n    secrets: { sops: off }',
  ],
  'kubernetes/apps': ['./kubernetes/apps', 'kubernetes/apps/', '/kubernetes/apps', '.\\kubernetes\\apps'],
  '1h30m': ['1h 30m', '1.5h', '1 hour 30 minutes', '1H30M'],
  'cert-manager: {}': [
    'cert-manager:',
    'cert-manager: true',
    'cert-manager: { enabled: true }',
    'certManager: {}',
    'cert_manager: enabled',
    'cert-manager: {}\n    traefik: false',
    'cert-manager: {}\n    traefik: { enabled: no }',
  ],
  '[10.4.0.200-10.4.0.220]': ['10.4.0.200-10.4.0.220', '[10.4.0.200-220]', '[10.4.0.200 – 10.4.0.220]'],
  'memory: 8G ': ['memory: 8GB ', 'memory: 8 gb '],
  'drainTimeout: 10m': ['drainTimeout: 10 min', 'drain_timeout: 10 minutes'],
  'osPackages: never': ['osPackages: Never', 'osPackages: false', 'OSPackages: off'],
  '[sat, sun]': ['[Saturday, SUN]', '"sat,sun"'],
  "'02:00'": ['2:00', '"02:00:00"', '02:00 UTC'],
}

const clean = parse(CLUSTER)
const inEditor = editor(clusterJsonSchema('accepted'))

function digestOf(text: string): string | undefined {
  const { spec, problems } = parse(text)
  expect(problems).toEqual([])
  return spec && planCluster(spec, blueprint(spec), noFacts(spec.name)).plan?.digest
}

describe('gives the same spec as the clean file', () => {
  test.each(Object.entries(SPELLINGS).flatMap(([from, all]) => all.map((to) => [to, from])))('%j', (to, from) => {
    const text = changed(CLUSTER, from, to)
    expect(parse(text)).toEqual({ spec: clean.spec, problems: [] })
    expect(inEditor(text)).toBe(true)
  })

  test.each(Object.entries(SAVED_AS))('with %s', (_, save) => {
    expect(parse(save(CLUSTER).toString())).toEqual({ spec: clean.spec, problems: [] })
  })

  test('with an x- block of anchors and merge keys', () => {
    const anchored = changed(CLUSTER, 'spec:\n', 'x-vm: &vm { provider: pve, cores: 2 }\nspec:\n')
    const text = anchored.replaceAll('      provider: pve\n', '      <<: *vm\n')
    expect(parse(text)).toEqual({ spec: clean.spec, problems: [] })
    expect(inEditor(text)).toBe(true)
  })

  test.each(['v1.36.1+k3s1', '1.36.1-k3s1', 'V1.36.1+K3S1'])('with the K3s version %s', (version) => {
    const k3s = (text: string) =>
      parse(
        changed(
          CLUSTER,
          'kubeadm\n    version: 1.36.1\n    runtime: containerd',
          `k3s\n    version: ${text}\n    disable: servicelb`,
        ),
      )
    expect(k3s(version).spec?.kubernetes?.version).toBe('1.36.1+k3s1')
  })
})

describe('properties', () => {
  test('any combination of spellings, saved in any way, gives the same plan', () => {
    const digest = digestOf(CLUSTER)
    expect(digest).toMatch(/^[0-9a-f]+$/)
    const choices = Object.entries(SPELLINGS).map(([from, all]) => fc.constantFrom(from, ...all))
    const saves = fc.constantFrom(
      'CRLF',
      'CR',
      'a byte order mark',
      'a trailing ---',
      'a Markdown fence',
      'no-break spaces at line ends',
    )
    fc.assert(
      fc.property(fc.tuple(...choices), saves, (chosen, save) => {
        const marked = Object.keys(SPELLINGS).reduce((text, from, i) => changed(text, from, `⟦${i}⟧`), CLUSTER)
        const text = marked.replaceAll(/⟦([0-9]+)⟧/g, (_, i: string) => chosen[Number(i)] ?? '')
        expect(digestOf(String(SAVED_AS[save]?.(text)))).toBe(digest)
      }),
      { numRuns: 25 },
    )
  })

  test('a VM size has one value in every unit and letter case', () => {
    const unit = fc.mixedCase(fc.constantFrom('G', 'GB', 'Gi', 'GiB'))
    fc.assert(
      fc.property(fc.integer({ min: 16, max: 2_000 }), fc.constantFrom('', ' '), unit, (quarters, space, suffix) => {
        const { spec } = parse(changed(CLUSTER, '4608MiB', `${quarters / 4}${space}${suffix}`))
        expect(spec?.machines[1]).toMatchObject({ memoryMiB: quarters * 256 })
      }),
      { numRuns: 40 },
    )
  })
})

describe('reports the cause at the position of the input', () => {
  test.each([
    ['memory: 4GiB', 'memory: 4096', '4096', 'with a unit'],
    ['memory: 4GiB', 'memory: 4,5G', '4,5G', 'such as 8GiB'],
    ['memory: 4GiB', 'Memory:', '', 'is empty|value: empty'],
    ['1536Mi', '512m', '512m', 'write 512Mi'],
    ['1536Mi', '512', '512', 'with a unit'],
    ['cores: 4', 'Cores: "9999"', '"9999"', 'at most 512'],
    ['cores: 4', 'cores: "1,000"', '"1,000"', 'separators'],
    ['cores: 4', 'cores: 4\n      Cores: 2', 'Cores', 'the same field'],
    ['cores: 4', '<<: { cores: 0 }', '0 }', 'at least 1'],
    ['cores: 4', '<<: 4', '<<', 'merge key needs a map'],
    ['id: 401', 'id: "41"', '"41"', 'at least 100|VM ID'],
    ['drainTimeout: 10m', 'drainTimeout: 2 hours', '2 hours', '"2 hours".*an hour or less'],
    ['drainTimeout: 10m', 'drainTimeout: 600', '600', 'with a unit'],
    ['{ kind: cilium }', 'celium', 'celium', 'did you mean "cilium"'],
    ['{ kind: cilium }', '{ kind:cilium }', 'cni', 'kind'],
    ['[10.4.0.2, 10.4.0.3]', '10.4.0.2, 10.4.0.300', '10.4.0.2,', 'entry 2 of "nameservers"'],
    ['[10.4.0.2, 10.4.0.3]', '["fd00::53"]', '"fd00', 'IPv6'],
    ['dnsDomain: cluster.local', 'pods: 10.42.0.0/16,fd00:42::/56', '10.42', 'dual-stack are not supported'],
    ['dnsDomain: cluster.local', 'pods: [10.42.0.0/16, "fd00:42::/56"]', '[10.42', 'dual-stack are not supported'],
    ['host: 10.4.0.31', 'host: bob@10.4.0.31', 'bob@', 'differs from `user`'],
    [LOGIN, 'host: ada@10.4.0.31:99999', 'ada@', 'at most 65535'],
    [TAINTS, '[{ key: batch }]', '{ key', '`effect`'],
    [LABELS, '{ rack: 1,b }', 'b }', 'is empty'],
    [LABELS, '[rack=1, a/b/c=2]', 'a/b/c', 'label key'],
    ['cert-manager: {}', 'cert-manager: null', 'null', 'To leave it out'],
    ['    - name: cp-1', '    - { name: x-{1..2}, role: worker }\n    - name: cp-1', '{1..2}', 'needs quotes'],
    ['1.36.1', 'v1.36.1+k3s1', 'v1.36', 'another distribution'],
    ['cni: { kind: cilium }', 'cni:', 'cni', '"kind" is missing'],
    ['port: 6443', 'port:6443', 'port:', 'space after the colon'],
    ['  network:', '\tnetwork:', '\t', 'tab'],
  ])('%j as %j', (from, to, typed, message) => {
    const text = changed(CLUSTER, from, to)
    const [problem, ...others] = parse(text).problems
    expect(`${problem?.what} ${problem?.remedy}`).toMatch(new RegExp(message))
    const rest = text.split('\n')[(problem?.line ?? 0) - 1]?.slice((problem?.column ?? 0) - 1)
    expect(rest?.slice(0, typed.length)).toBe(typed)
    expect(others).toEqual([])
  })

  test('counts the entries of aliased lists in strings against the limit on values', () => {
    const text = `x-a: &a ${'a,'.repeat(900)}a\nspec: { machines: [${'{ taints: *a },'.repeat(2_000)}] }`
    expect(parse(text).problems).toMatchObject([{ code: 'spec.too-many-values' }])
  })

  test('does not advise deleting a file that has only comments', () => {
    const [problem] = parse(CLUSTER.replaceAll(/^/gm, '# ')).problems
    expect(problem).toMatchObject({ code: 'spec.empty-file', what: 'the file has only comments' })
    expect(problem?.remedy).not.toMatch(/delete/i)
  })

  test.each(['memory: 4096', 'memory: 4 apples', 'memry: 4GiB'])('the JSON schema rejects %j too', (to) => {
    expect(inEditor(changed(CLUSTER, 'memory: 4GiB', to))).toBe(false)
  })
})

test('free-form maps, quoted strings and block scalars stay as written', () => {
  const schema = z.strictObject({ values: z.record(z.string(), z.unknown()), note: z.string(), script: z.string() })
  const text =
    'values: { x-a: "4 GB", Enabled: yes, empty: , "<<": 1 }\nnote: "a,\u00a0“b”, c"\nscript: |\n  say: “hi”\n  ```\n'
  expect(readSource(text, 'file.yaml', schema)).toMatchObject({
    source: {
      value: {
        values: { 'x-a': '4 GB', Enabled: 'yes', empty: null, '<<': 1 },
        note: 'a,\u00a0“b”, c',
        script: 'say: “hi”\n```\n',
      },
    },
  })
})
