import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { planWithFacts } from '../../../src/blueprint/versions.ts'
import { missingCredentials, missingCredentialWarnings } from '../../../src/core/gitops/encrypted-secret.ts'
import { bootstrappedByFlux } from '../../../src/core/spec/layout.ts'
import type { Component } from '../../../src/core/model/component.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { describeUnchangedSpec, valuesSection } from '../../../src/core/report/bundle-causes.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { ADDONS } from '../../../src/core/catalog/catalog.ts'
import { addFlags, patchObjects, valuesChanges } from '../../../src/core/gitops/values.ts'
import { componentCharts, componentSettings } from '../../../templates/components/index.ts'
import { homeWith, parse, specWith } from '../core/spec/home.ts'
import { applied } from '../core/plan-spec.ts'

const codes = (sections: string): readonly string[] => parse(homeWith(sections)).problems.map(({ code }) => code)
const sourceOf = (spec: BuiltSpec, name: string): Component['source'] | undefined => {
  const { components, engine } = blueprint(spec)
  return [...components, ...engine.install].find((component) => component.name === name)?.source
}
const documents = (spec: BuiltSpec, file: string): unknown[] =>
  parseAllDocuments(blueprint(spec).bundle.get(`clusters/home/gitops/${file}`) ?? '').map((one): unknown => one.toJS())
const plan = (spec: BuiltSpec) => planWithFacts(spec, noFacts('home'))
const running = (spec: BuiltSpec) => applied(plan(spec).plan!, noFacts('home'))

describe('values', () => {
  test('are merged after the generated ones, and decimals stay numbers', () => {
    const spec = specWith(
      'components: { monitoring: { values: { prometheus: { prometheusSpec: { retention: 1d, ratio: 0.5 } }, kubeEtcd: null } } }',
    )
    expect(sourceOf(spec, 'monitoring')).toMatchObject({
      values: {
        prometheus: { prometheusSpec: { retention: '1d', ratio: 0.5, ruleSelectorNilUsesHelmValues: false } },
        kubeEtcd: null,
      },
    })
  })

  test.each(componentCharts.map(({ name }) => name))('are a setting of %s', (name) => {
    const issues = componentSettings.safeParse({ [name]: { values: { a: 1 } } }).error?.issues ?? []
    expect(issues.filter(({ code }) => code === 'unrecognized_keys')).toEqual([])
  })

  test('reach an operator that several components share', () => {
    const spec = specWith(
      'components: { postgresql: { storage: { class: a, size: 1Gi }, values: { replicaCount: 2 } } }',
    )
    expect(sourceOf(spec, 'cloudnative-pg')).toMatchObject({ values: { replicaCount: 2, crds: { create: true } } })
  })

  test('reach the CNI and the engine, and their steps name them', () => {
    const spec = specWith(`
network: { cni: { kind: cilium, values: { bpf: { masquerade: true } } } }
gitops: { engine: fleet, values: { debug: true } }`)
    expect(sourceOf(spec, 'cilium')).toMatchObject({
      values: { bpf: { masquerade: true }, kubeProxyReplacement: true },
    })
    expect(sourceOf(spec, 'fleet')).toMatchObject({ values: { debug: true } })
    expect(sourceOf(spec, 'fleet-crd')).not.toHaveProperty('values.debug')
    const summaries = plan(spec).plan?.steps.map(({ summary }) => summary)
    expect(summaries?.join('\n')).toMatch(/custom values: bpf[^]*custom values: debug/)
  })

  test("reach Calico's operator chart", () => {
    const spec = specWith('network: { cni: { kind: calico, values: { tolerations: [] } } }')
    expect(sourceOf(spec, 'calico')).toMatchObject({ chart: 'tigera-operator', values: { tolerations: [] } })
  })

  test('patch manifests, merging containers by name', () => {
    const object = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a' } }
    const containers = [{ name: 'x', image: 'x', args: ['1'], tty: true }, { name: 'y' }]
    const patch = { containers: [{ name: 'x', args: ['2'], tty: null }, { name: 'z' }] }
    expect(patchObjects([{ ...object, containers }], { 'Pod/a': patch }, 'test')).toEqual([
      { ...object, containers: [{ name: 'x', image: 'x', args: ['2'] }, { name: 'y' }, { name: 'z' }] },
    ])
  })

  test.each([
    ['components: { local-path: { values: {} } }', 'spec.unknown-field'],
    ['components: { metrics-server: { values: { a: { <<: 1 } } } }', 'spec.yaml-syntax'],
    ['gitops: { engine: flux, values: { replicas: {} } }', 'spec.invalid-name'],
    ['network: { cni: { kind: flannel, values: { DaemonSet/typo: {} } } }', 'source.no-patch-target'],
  ])('rejects %s', (sections, code) => {
    expect(codes(sections)).toContain(code)
  })

  test('the comment shows the values that change, as text', () => {
    const before = specWith('gitops: { engine: fleet, values: { debug: true } }')
    const now = specWith('components: { cert-manager: { values: { note: "``` @team" } } }')
    expect(valuesChanges(now, now)).toEqual([])
    const section = valuesSection(valuesChanges(before, now), true)
    expect(section).toContain('`components.cert-manager.values`, `gitops.values` (removed)')
    expect(section).toContain('````yaml\nnote: "``` @team"\n````')
  })
})

describe('charts', () => {
  const CHARTS = `
charts:
  web: { repository: 'oci://r.example/charts/', chart: app, version: 1.0.0, dependsOn: [db], prune: true, timeout: 20m }
  db: { repository: 'https://c.example', version: 2.0.0, namespace: data, values: { text: '\${A} {{ .B }}' } }`
  const values = { text: '${A} {{ .B }}' }

  test('Flux keeps a release unless it opts in to pruning, and substitutes only in apps', () => {
    const postBuild = { substitute: { A: 'b' } }
    const spec = specWith(`${CHARTS}\ngitops: { engine: flux, postBuild: ${JSON.stringify(postBuild)} }`)
    expect(documents(spec, 'components/db.yaml')).toMatchObject([{ spec: { prune: false } }])
    expect(documents(spec, 'components/db.yaml')).not.toHaveProperty('0.spec.postBuild')
    expect(documents(spec, 'components/apps.yaml')).toMatchObject([{ spec: { postBuild } }])
    expect(documents(spec, 'components/web.yaml')).toMatchObject([
      { spec: { prune: true, timeout: '20m', dependsOn: [{ name: 'db' }] } },
    ])
    expect(documents(spec, 'objects/web/release.yaml')).toMatchObject([
      { spec: { type: 'oci', url: 'oci://r.example/charts' } },
      { spec: { timeout: '20m', chart: { spec: { chart: 'app' } } } },
    ])
    expect(documents(spec, 'objects/db/release.yaml')[1]).toMatchObject({ spec: { targetNamespace: 'data', values } })
  })

  test('Argo CD waits for a dependency, and does not cascade by default', () => {
    const spec = specWith(`${CHARTS}\ngitops: { engine: argocd }`)
    const [db] = documents(spec, 'components/db.yaml')
    expect(db).toMatchObject({ metadata: { annotations: { 'slipway.dev/gates-wave': 'true' } } })
    expect(db).not.toHaveProperty('metadata.finalizers')
    expect(documents(spec, 'components/web.yaml')).toMatchObject([
      {
        metadata: { annotations: { 'argocd.argoproj.io/sync-wave': '1' } },
        spec: { source: { repoURL: 'r.example/charts' } },
      },
    ])
    expect(documents(spec, 'kustomization.yaml')).toMatchObject([
      { resources: expect.arrayContaining(['argocd/health.yaml']) },
    ])
  })

  test.each([
    ['{ limits: { cpu: null }, id: "0X1F" }', { values: 'limits:\n  cpu: null\nid: "0X1F"\n' }],
    ['{ list: [{ a: null }] }', { values: 'list:\n  - a: null\n' }],
    ['{ limits: { cpu: "null" } }', { valuesObject: { limits: { cpu: 'null' } } }],
    ['{ a: { "<<": b } }', { values: 'a:\n  "<<": b\n' }],
    ['{ a: ["b\\Nc"] }', { values: 'a:\n  - "b\\u0085c"\n' }],
    ['{ a: "<<" }', { valuesObject: { a: '<<' } }],
  ])('Argo CD gets the values %s as text only if it would alter the object', (given, helm) => {
    const chart = `{ repository: 'https://c.example', version: 1.0.0, values: ${given} }`
    const [db] = documents(specWith(`charts: { db: ${chart} }\ngitops: { engine: argocd }`), 'components/db.yaml')
    expect(db).toHaveProperty('spec.source.helm', { releaseName: 'db', ...helm })
  })

  test('Fleet keeps the resources and does not template the values', () => {
    const spec = specWith(`${CHARTS}\ngitops: { engine: fleet }`)
    expect(documents(spec, 'components/db/fleet.yaml')).toMatchObject([
      { keepResources: true, helm: { disablePreProcess: true, values } },
    ])
    expect(documents(spec, 'components/web/fleet.yaml')).toMatchObject([
      { helm: { chart: 'oci://r.example/charts/app' }, dependsOn: [{ name: 'slipway-db' }] },
    ])
  })

  const entry = (more = '') => `{ repository: 'https://c.example', version: 1.0.0, ${more} }`
  test.each([
    [`a: ${entry('dependsOn: [b]')}, b: ${entry('dependsOn: [a]')}`, 'spec.dependency-cycle'],
    [`a: ${entry('dependsOn: [a]')}`, 'spec.dependency-cycle'],
    [`a: ${entry('dependsOn: [cert-manager]')}`, 'spec.unknown-dependency'],
    [`apps: ${entry()}`, 'spec.chart-name-taken'],
    [`flannel: ${entry()}`, 'spec.chart-name-taken'],
    ["a: { repository: 'https://u:p@c.example', version: 1.0.0 }", 'spec.invalid-value'],
    ["a: { repository: 'https://c.example', version: 1.x }", 'spec.invalid-value'],
  ])('rejects %s', (charts, code) => {
    expect(codes(`charts: { ${charts} }`)).toEqual([code])
  })

  const wiki = (repository: string) => specWith(`charts: { wiki: { repository: '${repository}', version: 1.0.0 } }`)

  test.each([
    ['oci://r.example/charts/wiki', 'would pull `charts/wiki/wiki`. Remove `/wiki` from it.'],
    ['oci://r.example/charts/docs', 'set `chart: docs`'],
    ['https://github.com/example/charts', 'web page'],
    ['https://github.com/example/charts/blob/main/wiki', 'web page'],
    ['https://ghcr.io/example/charts', 'Start it with `oci://`'],
    ['oci://ghcr.io/Example/charts', 'lower case'],
    ['https://artifacthub.io/packages/helm/example/wiki', 'web page'],
  ])('warns about the repository %s, and leaves it as written', (repository, note) => {
    expect(plan(wiki(repository)).plan?.notes).toContainEqual(expect.stringContaining(note))
    expect(sourceOf(wiki(repository), 'wiki')).toMatchObject({ repository, chart: 'wiki' })
  })

  test.each([
    'oci://r.example/charts/wiki:1.0.0',
    'oci://r.example/charts/wiki@sha256:00',
    'oci://https://r.example/charts',
    'https://c.example/index.yaml',
    'https://c.example/wiki-1.0.0.tgz',
  ])('a new cluster cannot have the repository %s', (repository) => {
    expect(plan(wiki(repository)).problems).toMatchObject([{ code: 'spec.chart-repository' }])
  })

  test.each([
    'oci://r.example/wiki/',
    'oci://r.example:5000',
    'oci://wiki',
    'oci://r.example/helm/charts',
    'https://c.example/wiki',
    'https://github.com/example/charts/raw/gh-pages',
  ])('accepts the repository %s without a warning', (repository) => {
    expect(blueprint(wiki(repository)).advisories).toEqual([])
  })
})

test('every example in the guide to charts and engines is valid and has a plan', () => {
  const text = readFileSync(new URL('../../../docs/how-to/charts-and-values.md', import.meta.url), 'utf8')
  const examples = [...text.matchAll(/```yaml\n([^]*?)```/g)].map(([, example = '']) => example)
  expect(examples.length).toBeGreaterThan(7)
  for (const example of examples) expect(plan(specWith(example)).problems).toEqual([])
})

test.each([
  'kubernetes: { distribution: k3s, version: 1.36, upgradeByController: true }',
  'kubernetes: { distribution: k3s, version: 1.36, disable: [coredns] }',
  'access: { kubeconfig: sealed }',
  'components: { kube-vip: {} }',
  'components: { sealed-secrets: {} }',
  'components: { external-secrets: {} }',
  'components: { traefik: { gatewayApi: true } }',
  'components: { gateway: { class: istio } }',
])('names an alternative to %s', (sections) => {
  expect(codes(sections)).toContain('spec.not-yet-supported')
})

describe('gitops: none', () => {
  test('plans no engine, deploy key or bundle', () => {
    const spec = specWith('gitops: none')
    const kinds = plan(spec).plan?.steps.map(({ step }) => step.kind)
    expect(kinds).toContain('apply-component')
    expect(kinds?.filter((kind) => /engine|deploy-key/.test(kind))).toEqual([])
    expect([...blueprint(spec).bundle, ...blueprint(spec).seed]).toEqual([])
  })

  test('rejects what only an engine installs', () => {
    expect(codes('gitops: none\ncomponents: { cert-manager: {} }')).toEqual(['compat.components'])
  })
})

describe('Argo CD', () => {
  test('is installed unpatched unless a setting needs it', () => {
    expect(sourceOf(specWith('gitops: { engine: argocd, project: lab }'), 'argocd')).not.toHaveProperty('patches')
  })

  test('restarts to pick up its interval', () => {
    const patches = (interval: string) =>
      sourceOf(specWith(`gitops: { engine: argocd, interval: ${interval} }`), 'argocd')
    expect(patches('1m')).toMatchObject({
      patches: [{ 'ConfigMap/argocd-cm': { data: { 'timeout.reconciliation': '1m' } } }],
    })
    const checksum = (interval: string) => /"slipway.dev\/config":"(\w+)"/.exec(JSON.stringify(patches(interval)))?.[1]
    expect(checksum('1m')).not.toBe(checksum('2m'))
  })

  const served = (hosts: string) => `
network: { cni: { kind: cilium, gatewayApi: true, loadBalancer: { addresses: [10.4.0.200-10.4.0.210] } } }
gitops: { engine: argocd, project: lab, domain: cd.example.org }
components: { cert-manager: { issuer: { selfSigned: true } }, gateway: { hosts: [${hosts}] } }`

  test('serves the UI and gRPC through the Gateway, in its project', () => {
    const spec = specWith(served("other.example.net, '*.example.org'"))
    expect(documents(spec, 'argocd/root.yaml')).toMatchObject([
      { metadata: { name: 'lab' } },
      { spec: { project: 'lab' } },
    ])
    expect(documents(spec, 'components/argocd-route.yaml')).toMatchObject([{ spec: { project: 'lab' } }])
    expect(documents(spec, 'objects/argocd-grpc/objects.yaml')).toMatchObject([
      { spec: { ports: [{ appProtocol: 'kubernetes.io/h2c' }] } },
      { spec: { hostnames: ['cd.example.org'], parentRefs: [{ sectionName: 'https-2' }] } },
    ])
    expect(sourceOf(spec, 'cilium')).toMatchObject({ values: { gatewayAPI: { enableAlpn: true } } })
  })

  test('is not served without a certificate', () => {
    expect(codes(served(''))).toEqual(['compat.components'])
  })

  test('no wave waits for a component that needs a Secret from a later one', () => {
    const spec = specWith(`
network: { cni: { kind: cilium, hubble: { metrics: [dns] } } }
gitops: { engine: argocd }
components: { monitoring: {} }`)
    expect(documents(spec, 'components/hubble-metrics.yaml')).toHaveLength(1)
    expect(JSON.stringify(documents(spec, 'components/monitoring.yaml'))).not.toContain('gates-wave')
  })
})

describe('chart versions', () => {
  const withVersion = (version: string) => specWith(`components: { cert-manager: { version: ${version} } }`)

  test('a new cluster rejects one below the minimum', () => {
    expect(plan(withVersion('1.14.7')).problems).toMatchObject([{ code: 'compat.chart-version' }])
  })

  test('a running cluster only gets a warning for it', () => {
    const spec = withVersion('1.14.7')
    expect(planWithFacts(spec, running(withVersion('1.21.1'))).plan).toMatchObject({
      steps: [],
      notes: [expect.stringContaining('older than 1.15.0')],
    })
  })

  test('a newer series is accepted with a warning', () => {
    expect(plan(withVersion('2.0.0')).plan?.notes).toContainEqual(
      expect.stringContaining('cert-manager 2.0.0 is untested'),
    )
  })
})

test('separate Secrets are their own unit, and a file that was not moved is not generated again', () => {
  const spec = specWith(
    'gitops: { engine: flux, secrets: { sops: true, separate: true } }\ncomponents: { monitoring: {} }',
  )
  const { components, seed } = blueprint(spec)
  expect(documents(spec, 'components/secrets.yaml')).toMatchObject([
    { spec: { path: './clusters/home/secrets', prune: false, decryption: { provider: 'sops' } } },
  ])
  expect([...seed.keys()]).toContain('clusters/home/secrets/kustomization.yaml')
  const old = ['clusters/home/apps/monitoring-grafana.sops.yaml']
  expect(missingCredentials(spec, components, new Set(old))).toEqual([])
  expect(missingCredentialWarnings(spec, components, old)).toContain('move to `clusters/home/secrets`')
  expect(
    missingCredentialWarnings(spec, components, ['clusters/home/secrets/monitoring-grafana.sops.yaml']),
  ).toBeUndefined()
})

test('a directory of flux bootstrap is refused unless it already has a bundle', () => {
  const paths = ['clusters/home/flux-system/gotk-sync.yaml']
  expect(bootstrappedByFlux('home', paths)?.code).toBe('repository.flux-bootstrap')
  expect(bootstrappedByFlux('other', paths)).toBeUndefined()
  expect(bootstrappedByFlux('home', [...paths, 'clusters/home/gitops/kustomization.yaml'])).toBeUndefined()
})

test('a bundle change without a spec change is attributed to Slipway only if it removes nothing', () => {
  expect(describeUnchangedSpec([{ path: 'a', change: 'changed' }])).toContain('a newer Slipway')
  expect(describeUnchangedSpec([{ path: 'a', change: 'removed' }])).toContain('may prune')
  expect(describeUnchangedSpec([])).toBe('')
})

test('Cilium is configured for the Tailscale operator, but a running one is not restarted for that', () => {
  const network = 'network: { cni: { kind: cilium } }'
  const spec = specWith(`${network}\ncomponents: { tailscale-operator: {} }`)
  expect(sourceOf(spec, 'cilium')).toMatchObject({ values: { socketLB: { hostNamespaceOnly: true } } })
  const facts = running(specWith(network))
  expect(planWithFacts(spec, facts).plan).toMatchObject({ steps: [], notes: [expect.stringContaining('socketLB')] })
  const optedIn = specWith(
    'network: { cni: { kind: cilium, values: { socketLB: { hostNamespaceOnly: true } } } }\ncomponents: { tailscale-operator: {} }',
  )
  expect(planWithFacts(optedIn, facts).plan?.steps.map(({ id }) => id)).toContain('apply-component/cilium')
})

describe("Flux's gate that cancels health checks", () => {
  const GATE = '--feature-gates=CancelHealthCheckOnNewRevision=true'
  const deployment = (name: string, ...args: readonly string[]) => ({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name },
    spec: { template: { spec: { containers: [{ name: 'manager', image: name, args }, { name: 'sidecar' }] } } },
  })
  const own = '--feature-gates=CancelHealthCheckOnNewRevision=false'
  const upstream = [
    deployment('kustomize-controller', own),
    deployment('helm-controller'),
    deployment('source-controller'),
  ]
  const installed = (gitops: string) => {
    const [{ source } = {}] = blueprint(specWith(`gitops: ${gitops}`)).engine.install
    return source?.from === 'url' ? addFlags(upstream, source.flags) : []
  }

  test("goes to the two controllers that know it, before the user's own flags", () => {
    expect(installed('{ engine: flux }')).toEqual([
      deployment('kustomize-controller', GATE, own),
      deployment('helm-controller', GATE),
      deployment('source-controller'),
    ])
    expect(installed('{ engine: flux, cancelHealthChecks: false }')).toEqual(upstream)
  })

  test('is known to every version that a spec may choose', () => {
    expect(ADDONS.flux.filter(({ version }) => /^2\.[0-7]\./.test(version))).toEqual([])
  })
})
