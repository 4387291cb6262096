import { describe, expect, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { resolveFromBundle, resolveVersions } from '../../../src/blueprint/versions.ts'
import { knownFault } from '../../../src/core/catalog/known-faults.ts'
import { markedVersion } from '../../../src/core/gitops/bundle-directory.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import { rootAccessChanges } from '../../../src/core/policy/root-access.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import { deployment, REPOSITORY_URL, repositoryOf } from '../../support/manifests.ts'

const FILE = 'clusters/home/cluster.yaml'
const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }
const HEAD = 'apiVersion: slipway.dev/v1alpha1\nkind: Cluster\nmetadata: { name: home }\nspec:\n'

const built = ({
  components = '',
  engine = 'flux',
  kubernetes = 'version: 1.36',
  cni = 'flannel',
  rest = '',
}): string => `${HEAD}
  kubernetes: { distribution: kubeadm, ${kubernetes} }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: ${cni} } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: 4GiB, disk: 40GiB }
    - { name: 'w-{1..2}', role: worker, provider: pve, node: pve1, id: 411.., address: 10.4.0.21../24, cores: 4, memory: 8GiB, disk: 60GiB }
  gitops: { engine: ${engine}, secrets: { sops: true } }
  components: { ${components} }
  ${rest}
`

function parse(text: string): ClusterSpec {
  const { spec, problems } = parseClusterSpec(text, FILE, { repository })
  if (spec === undefined) throw new Error(JSON.stringify(problems))
  return spec
}

const warnings = (spec: ClusterSpec): string =>
  (blueprint(spec).advisories ?? []).map(({ what, remedy }) => `${what}. ${remedy}`).join('\n')

const WEB = `metallb: { addresses: [10.4.0.200-10.4.0.220] }, traefik: {}, cert-manager: { issuer: { selfSigned: true } },
    ingress: { class: traefik, domain: example.org, issuer: self-signed }`

test.each([
  ['longhorn', '1.12.1', '1.12.2'],
  ['longhorn', '1.12.10', undefined],
  ['longhorn', '1.13.0', '1.13.1'],
  ['longhorn', '1.14.0', undefined],
  ['rancher', 'v2.14.6', '2.14.7'],
  ['authentik', '2026.2.4', '2026.5.9'],
  ['traefik', '41.6.0', undefined],
  ['valkey', '8.0.4', '8.1.10'],
  ['valkey', '9.0.4', '9.0.5'],
  ['cilium', '1.20.1', undefined],
  ['constructor', '1.0.0', undefined],
])('the fix for %s %s is %s', (component, version, fix) => {
  expect(knownFault(component, version)?.fix).toBe(fix)
})

test('no raised default has a known fault', () => {
  const backup = 'backup: { volumes: { s3: { endpoint: "https://s3.example.org", bucket: volumes, secret: s3 } } }'
  const components = `${WEB}, longhorn: { default: true }, rancher: { host: r.example.org }, authentik: { host: a.example.org, storage: { size: 5Gi } }, jupyterhub: { auth: dummy }, valkey: {}`
  const { bundle } = blueprint(parse(built({ components, rest: backup })))
  for (const name of ['authentik', 'jupyterhub', 'longhorn', 'rancher', 'traefik', 'valkey', 'velero'])
    expect(knownFault(name, markedVersion(bundle, name) ?? '0')).toBeUndefined()
})

test('a pinned version with a fault gets a warning that names the fix', () => {
  const pinned = parse(built({ components: 'longhorn: { version: 1.12.1 }' }))
  expect(warnings(pinned)).toMatch(/1\.12\.1 can lose acknowledged writes.*to 1\.12\.2\. That restarts/)
  expect(warnings(parse(built({ components: 'longhorn: {}' })))).toBe('')
  expect(warnings(parse(built({ components: 'valkey: { version: 8.1.4 }' })))).toContain('version` to 8.1.10')
})

test.each<[string, string, (version: string) => Parameters<typeof built>[0]]>([
  ['gitops.version', '3.4.10', (version) => ({ engine: `argocd, ${version || 'version: 3.4'}` })],
  ['gitops.version', '0.15.8', (version) => ({ engine: `fleet, ${version || 'version: 0.15'}` })],
  [
    'network.cni.version',
    '1.19.6',
    (version) => ({ kubernetes: 'version: 1.35, runtime: crio', cni: `cilium, ${version || 'version: 1.19'}` }),
  ],
])('a default with a fault gets a warning until `%s` is %s', (setting, fix, settings) => {
  expect(warnings(parse(built(settings(''))))).toContain(`Set \`${setting}\` to ${fix}. That restarts`)
  expect(warnings(parse(built(settings(`version: ${fix}`))))).toBe('')
})

test('the warning about an engine follows the version that runs', () => {
  const spec = parse(built({ engine: 'argocd' }))
  const running = (argocd: string) => warnings(resolveVersions(spec, { ...noFacts('home'), lastVersions: { argocd } }))
  expect(running('3.4.9')).toContain('`argocd` 3.4.9 lets')
  expect(running('3.4.13')).toBe('')
})

test.each([
  ['version: 1.34', /Kubernetes 1\.34 gets no more.*containerd 2\.1 gets no more/s],
  ['version: 1.35', /^containerd 2\.2 gets no more.*Upgrade to Kubernetes 1\.36/],
  ['version: 1.36, runtime: { kind: containerd, version: 2.2.9 }', /Remove `runtime\.version` to use 2\.3/],
  ['version: 1.35, runtime: { kind: crio }', /^$/],
])('warns of what has ended with %s', (kubernetes, expected) => {
  expect(warnings(parse(built({ kubernetes })))).toMatch(expected)
})

test('warns of registry logins with containerd 2.4', () => {
  const kubernetes = 'version: 1.37, runtime: { kind: containerd, version: 2.4.0 }'
  const rest = 'egress: { registryLogins: [hub] }'
  expect(warnings(parse(built({ kubernetes, rest })))).toContain('registry.configs')
  expect(warnings(parse(built({ kubernetes })))).toBe('')
})

test.each(['flux', 'argocd', 'fleet'])(
  'with %s, the review of a raised default gives the reason and the restarts',
  async (engine) => {
    const text = built({ engine, components: 'longhorn: {}' })
    const side = (rendered: string) =>
      repositoryOf({
        ...Object.fromEntries(blueprint(parse(rendered)).bundle),
        [FILE]: text,
        'clusters/home/apps/web.yaml': deployment(),
      })
    const before = side(built({ engine, components: 'longhorn: { version: 1.12.1 }' }))
    expect(await reviewManifests({ before, after: side(text), repository })).toMatchObject([
      {
        losses: [],
        notes: [expect.stringMatching(/`longhorn` is upgraded from 1\.12\.1 to 1\.12\.2, because.*That restarts/)],
      },
    ])
  },
)

describe('a Rancher that provides the engine', () => {
  const withRancher = (settings: string, engine = 'fleet') =>
    parse(built({ engine, components: `${WEB}, rancher: { host: r.example.org, ${settings} }` }))
  const earlier = blueprint(withRancher('version: 2.15.2'))
  const running = (version: string): Facts => ({ ...noFacts('home'), lastVersions: { fleet: version } })

  test('stays on its installed version, with a warning, with and without facts', () => {
    const resolved = resolveVersions(withRancher(''), running('rancher-2.15.2'))
    expect(blueprint(resolved).engine.install).toEqual(earlier.engine.install)
    expect(warnings(resolved)).toContain('Set `components.rancher.version` to 2.15.3')
    expect(resolveVersions(resolved, running('rancher-2.15.2'))).toBe(resolved)
    expect(blueprint(resolveFromBundle(withRancher(''), earlier.bundle)).bundle).toEqual(earlier.bundle)
  })

  test('gets no advice to set `gitops.version`, which it rejects', () => {
    expect(warnings(withRancher(''))).not.toContain('gitops.version')
  })

  test('follows its setting, and is not held with another engine', () => {
    for (const spec of [withRancher('version: 2.15.3'), withRancher('', 'flux')])
      expect(resolveVersions(spec, running('rancher-2.15.2'))).toBe(spec)
  })
})

test("the Kubernetes repository can take a newer minor's key, as a change of what runs as root", () => {
  const spec = parse(built({ kubernetes: 'version: 1.34, signingKeys: { fromMinor: 1.37 }' }))
  expect(blueprint(spec).recipes['cp-1']?.repositories).toContainEqual({
    name: 'kubernetes',
    keyUrl: 'https://pkgs.k8s.io/core:/stable:/v1.37/deb/Release.key',
    line: 'https://pkgs.k8s.io/core:/stable:/v1.34/deb/ /',
  })
  expect(rootAccessChanges(parse(built({ kubernetes: 'version: 1.34' })), spec)).toHaveLength(1)
})

test('only an imported cluster gets Pod Security labels, before the charts that need them', () => {
  const components = 'monitoring: { logs: loki }, longhorn: { default: true }, valkey: {}'
  const imported = parse(`${HEAD}
  imported: { connection: home, caFingerprint: 'sha256:${'a'.repeat(64)}' }
  gitops: { engine: flux, secrets: { sops: true } }
  components: { ${components} }
`)
  const labelled = (spec: ClusterSpec): readonly string[] =>
    blueprint(spec)
      .components.flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
      .filter(({ metadata }) => metadata.labels?.['pod-security.kubernetes.io/enforce'] === 'privileged')
      .map(({ metadata }) => metadata.name)
  expect(labelled(imported)).toEqual(['longhorn-system', 'monitoring'])
  expect(labelled(parse(built({ components })))).toEqual(['kube-flannel'])
  for (const name of ['longhorn', 'monitoring', 'alloy'])
    expect(blueprint(imported).components.find((one) => one.name === name)?.waitsFor).toContain('namespaces')
  expect(warnings(imported)).toContain('kubectl label')
})
