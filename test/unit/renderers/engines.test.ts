import { describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { flux } from '../../../flux/index.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { newSshKeyOfType } from '../../../src/secrets/ssh-key-of-type.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import { readArgocdBundle } from './readers/argocd.ts'
import { readFleetBundle } from './readers/fleet.ts'
import { readFluxBundle } from './readers/flux.ts'
import type { ParsedComponent } from './readers/read.ts'
import { ciliumWithEverything, CLUSTERS, sampleSpec } from './sample.ts'

const ENGINES = [
  { engine: flux, read: readFluxBundle },
  { engine: argocd, read: readArgocdBundle },
  { engine: fleet, read: readFleetBundle },
] as const

/** What a reader should find in the bundle, derived from the components. */
function expected(spec: BuiltSpec): readonly ParsedComponent[] {
  const components = componentsOf(spec)
  const owned = new Set(
    components.filter((component) => component.owner === 'engine').map((component) => component.name),
  )
  return components.map(({ name, source, namespace, waitsFor, owner }): ParsedComponent => {
    const waits = owner === 'engine' ? waitsFor.filter((other) => owned.has(other)) : []
    switch (source.from) {
      case 'chart':
        return {
          name,
          what: 'chart',
          from: `${source.repository} ${source.chart}`,
          version: source.version,
          values: source.values,
          namespace,
          waitsFor: waits,
          owner,
        }
      case 'url':
        return {
          name,
          what: 'manifests',
          from: source.url,
          version: source.version,
          values: null,
          namespace: '',
          waitsFor: waits,
          owner,
        }
      case 'objects':
        return {
          name,
          what: 'manifests',
          from: source.objects.map((object) => `${object.kind}/${object.metadata.name}`).join(' '),
          version: source.version,
          values: null,
          namespace: '',
          waitsFor: waits,
          owner,
        }
      case 'path':
        return {
          name,
          what: 'directory',
          from: source.path,
          version: 'repository',
          values: null,
          namespace: '',
          waitsFor: waits,
          owner,
        }
      default:
        return source satisfies never
    }
  })
}

const withoutOrder = (parsed: ParsedComponent): ParsedComponent => ({ ...parsed, waitsFor: [] })
/** Dependencies that the first list has and the second lacks. */
const notIn = (list: readonly ParsedComponent[], others: readonly ParsedComponent[]): readonly string[] =>
  list.flatMap(({ name, waitsFor }) =>
    waitsFor
      .filter((other) => others.find((one) => one.name === name)?.waitsFor.includes(other) !== true)
      .map((other) => `${name} for ${other}`),
  )
const byName = (list: readonly ParsedComponent[]): readonly ParsedComponent[] =>
  [...list].sort((a, b) => (a.name < b.name ? -1 : 1))

describe.each(ENGINES)('$engine.name', ({ engine, read }) => {
  test.each(CLUSTERS)('renders a bundle with $cluster that parses back to its components', ({ specFor }) => {
    const spec = specFor(engine.name)
    const bundle = engine.render(spec, componentsOf(spec))
    const parsed = byName(read(bundle, 'clusters/home/gitops'))
    const desired = byName(expected(spec))
    expect(parsed.map(withoutOrder)).toEqual(desired.map(withoutOrder))
    expect(notIn(desired, parsed)).toEqual([])
    // Argo CD's waves and Flux's root Kustomization imply additional dependencies.
    const implied = { flux: / for namespaces$/, argocd: /./, fleet: /^$/ }[engine.name]
    expect(notIn(parsed, desired).filter((pair) => !implied.test(pair))).toEqual([])
  })

  // The first two clusters cover the differences between engines.
  test.each(engine === flux ? CLUSTERS : CLUSTERS.slice(0, 2))(
    'matches the golden bundle with $cluster',
    async ({ cluster, specFor }) => {
      const spec = specFor(engine.name)
      const text = [...engine.render(spec, componentsOf(spec))]
        .map(([path, content]) => `=== ${path}\n${content}`)
        .join('')
      await expect(text).toMatchFileSnapshot(`../../golden/bundles/${engine.name}-${cluster.replace(' ', '-')}.txt`)
    },
  )

  test('marks namespaces and volumes as not to be pruned', () => {
    const spec: BuiltSpec = {
      ...sampleSpec(engine.name),
      components: { valkey: { namespace: 'shop', storage: { size: '2Gi' } } },
    }
    const retained = [...engine.render(spec, componentsOf(spec))]
      .filter(([path]) => /(?:namespaces|valkey)\/objects\.yaml$/.test(path))
      .flatMap(([, text]) => parseAllDocuments(text).map((doc) => doc.toJS() as KubeObject))
      .filter(({ kind }) => ['Namespace', 'PersistentVolumeClaim'].includes(kind))
    const mark = {
      flux: { 'kustomize.toolkit.fluxcd.io/prune': 'disabled' },
      argocd: { 'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false' },
      fleet: { 'helm.sh/resource-policy': 'keep' },
    }[engine.name]
    expect(retained).toHaveLength(2)
    for (const { metadata } of retained) expect(metadata.annotations).toMatchObject(mark)
    // With this annotation Flux would never apply a volume expansion.
    const [volume] = retained.filter(({ kind }) => kind === 'PersistentVolumeClaim')
    expect(volume?.metadata.annotations).not.toHaveProperty(['kustomize.toolkit.fluxcd.io/ssa'])
  })

  test('renders the same bytes for the same spec', () => {
    const render = (): string =>
      JSON.stringify([...engine.render(sampleSpec(engine.name), componentsOf(sampleSpec(engine.name)))])
    expect(render()).toBe(render())
  })

  test('puts key material only in Secrets', () => {
    const spec = sampleSpec(engine.name)
    const keys = {
      deployKey: { privateKey: 'PRIVATE-CANARY\n', publicKey: 'ssh-ed25519 AAAA' },
      ageIdentity: 'AGE-CANARY',
    }
    const others = engine.credentials(spec, keys).filter((object) => object.kind !== 'Secret')
    expect(JSON.stringify(others)).not.toMatch(/CANARY/)
    expect(JSON.stringify(engine.credentials(spec, keys))).toMatch(/PRIVATE-CANARY\\n"/)
    expect(
      JSON.stringify([...engine.render(spec, componentsOf(spec)), engine.point(spec, componentsOf(spec))]),
    ).not.toMatch(/CANARY/)
  })
})

test('every engine receives an RSA deploy key in OpenSSH format', async () => {
  const deployKey = await newSshKeyOfType('rsa-4096', 'slipway-home')
  for (const { engine } of ENGINES) {
    const [secret] = engine
      .credentials(sampleSpec(engine.name), { deployKey })
      .filter((object) => JSON.stringify(object).includes('OPENSSH PRIVATE KEY'))
    const data = Object.values(secret?.['stringData'] as Readonly<Record<string, string>>)
    expect(data).toContain(deployKey.privateKey)
    // Only Flux also needs the public key.
    expect(data.filter((value) => value.startsWith('ssh-'))).toEqual(
      engine.name === 'flux' ? [`${deployKey.publicKey}\n`] : [],
    )
  }
})

test('the engines differ only in how secrets are delivered', () => {
  const keys = { deployKey: { privateKey: 'k\n', publicKey: 'ssh-ed25519 AAAA' }, ageIdentity: 'AGE-SECRET-KEY-1X' }
  const delivered = ENGINES.map(({ engine, read }) => {
    const spec = sampleSpec(engine.name, undefined, true)
    const components = componentsOf(spec)
    const bundle = engine.render(spec, components)
    const identity = engine.credentials(spec, keys).find((object) => JSON.stringify(object).includes('AGE-SECRET'))
    return {
      engine: engine.name,
      decryptsItself: JSON.stringify([...bundle]).includes('decryption'),
      implied: read(bundle, 'clusters/home/gitops')
        .map(({ name }) => name)
        .filter((name) => !['flannel', 'apps'].includes(name)),
      identity: `${identity?.metadata.namespace}/${identity?.metadata.name}`,
    }
  })
  const operator = {
    decryptsItself: false,
    implied: ['sops-secrets-operator'],
    identity: 'sops-secrets-operator/sops-age',
  }
  expect(delivered).toEqual([
    { engine: 'flux', decryptsItself: true, implied: [], identity: 'flux-system/sops-age' },
    { engine: 'argocd', ...operator },
    { engine: 'fleet', ...operator },
  ])
  const parsed = ENGINES.map(({ engine, read }) =>
    byName(
      read(
        engine.render(
          sampleSpec(engine.name, ciliumWithEverything),
          componentsOf(sampleSpec(engine.name, ciliumWithEverything)),
        ),
        'clusters/home/gitops',
      ),
    ),
  )
  expect(parsed[1]).toEqual(parsed[0])
  expect(parsed[2]).toEqual(parsed[0])
})

test('deleting an Application cascades, except for runner-owned components and user manifests', () => {
  const spec: BuiltSpec = {
    ...sampleSpec('argocd', ciliumWithEverything),
    components: { valkey: {} },
  }
  const applications = [...argocd.render(spec, componentsOf(spec)).values()]
    .flatMap((text) => parseAllDocuments(text).map((doc) => doc.toJS() as KubeObject))
    .filter(({ kind }) => kind === 'Application')
  const cascading = applications.filter(({ metadata }) => metadata.finalizers !== undefined)
  expect(applications.map(({ metadata }) => metadata.name)).toContain('cilium')
  expect(cascading.map(({ metadata }) => metadata.name)).toEqual(['cilium-load-balancer', 'valkey'])
})

test.each([argocd, fleet])('with $name the operator reads the identity from where it is delivered', (engine) => {
  const spec = sampleSpec(engine.name, undefined, true)
  const source = componentsOf(spec).find(({ name }) => name === 'sops-secrets-operator')?.source
  if (source?.from !== 'chart') throw new Error('the operator is a chart')
  const { secretsAsFiles, extraEnv } = source.values as {
    readonly secretsAsFiles: readonly { readonly mountPath: string; readonly secretName: string }[]
    readonly extraEnv: readonly { readonly value: string }[]
  }
  const identities = 'AGE-SECRET-KEY-1NEW\nAGE-SECRET-KEY-1OLD'
  const keys = { deployKey: { privateKey: 'k\n', publicKey: 'ssh-ed25519 AAAA' }, ageIdentity: identities }
  const secret = engine
    .credentials(spec, keys)
    .find(({ kind, metadata }) => kind === 'Secret' && metadata.name === secretsAsFiles[0]?.secretName)
  const [file, text] = Object.entries(secret?.['stringData'] as Readonly<Record<string, string>>)[0]!
  expect(text).toBe(`${identities}\n`)
  expect(extraEnv[0]?.value).toBe(`${secretsAsFiles[0]?.mountPath}/${file}`)
  // If the spec disables SOPS, no identity is delivered even if the runner has one.
  expect(JSON.stringify(engine.credentials(sampleSpec(engine.name), keys))).not.toContain('AGE-SECRET-KEY')
})
