import { existsSync, readFileSync } from 'node:fs'
import { Ajv, type ValidateFunction } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import formats from 'ajv-formats'
import { describe, expect, test } from 'vitest'
import { parseAllDocuments, type YAMLMap } from 'yaml'
import { argocd } from '../../../argocd/index.ts'
import { fleet } from '../../../fleet/index.ts'
import { flux } from '../../../flux/index.ts'
import type { KubeObject } from '../../../src/core/model/component.ts'
import { componentsOf } from '../../../templates/components/index.ts'
import { CHECK_ONCE } from '../../support/check-once.ts'
import { CLUSTERS } from '../../unit/renderers/sample.ts'
import { upstream } from '../upstream.ts'

const SCHEMAS = upstream('schemas')
const VECTORS = upstream('vectors/gitops')

describe('official schemas', () => {
  const ajv = new Ajv({ ...CHECK_ONCE, allErrors: true, logger: false })
  const ajv2020 = new Ajv2020({ ...CHECK_ONCE, logger: false })
  formats.default(ajv)
  formats.default(ajv2020)
  const validators = new Map<string, ValidateFunction>()
  const validatorOf = (object: KubeObject): ValidateFunction | undefined => {
    const [group, version] = object.apiVersion.includes('/') ? object.apiVersion.split('/') : ['', object.apiVersion]
    const core = `${SCHEMAS}/kubernetes/v1.36-standalone-strict/${[object.kind, ...(group === '' ? [] : [group!.split('.')[0]!]), version].join('-').toLowerCase()}.json`
    const custom = `${SCHEMAS}/crds-jsonschema/${group}/${object.kind.toLowerCase()}_${version}.json`
    const file = existsSync(custom) ? custom : core
    if (!existsSync(file)) return undefined
    if (!validators.has(file)) validators.set(file, ajv.compile(JSON.parse(readFileSync(file, 'utf8')) as object))
    return validators.get(file)
  }
  test.each([flux, argocd, fleet].flatMap((engine) => CLUSTERS.map((cluster) => ({ engine, ...cluster }))))(
    '$engine.name with $cluster: every object is valid',
    ({ engine, specFor }) => {
      const spec = specFor(engine.name)
      const components = componentsOf(spec)
      const keys = { deployKey: { privateKey: 'k\n', publicKey: 'ssh-ed25519 AAAA' }, ageIdentity: 'AGE-SECRET-KEY-1X' }
      const rendered = [...engine.render(spec, components)]
        .filter(([path]) => !/\/(kustomization|fleet)\.yaml$/.test(path))
        .flatMap(([, text]) => parseAllDocuments(text).map((doc) => doc.toJS() as KubeObject))
      const objects = [...rendered, ...engine.point(spec, components), ...engine.credentials(spec, keys)]
      expect(objects.length).toBeGreaterThan(4)
      for (const object of objects) {
        const validate = validatorOf(object)
        expect(validate, `a schema for ${object.apiVersion} ${object.kind}`).toBeDefined()
        expect(validate!(object) ? [] : validate!.errors, `${object.kind}/${object.metadata.name}`).toEqual([])
      }
    },
  )
  test('CRD defaults inside lists are explicit, so that Argo CD reports no permanent difference', () => {
    const filling = new Ajv({ ...CHECK_ONCE, logger: false, useDefaults: true })
    formats.default(filling)
    const custom = componentsOf(CLUSTERS[2].specFor('argocd'))
      .flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
      .map((object) => {
        const [group = '', version = ''] = object.apiVersion.split('/')
        return { object, file: `${SCHEMAS}/crds-jsonschema/${group}/${object.kind.toLowerCase()}_${version}.json` }
      })
      .filter(({ file }) => existsSync(file))
    expect(custom.map(({ object }) => object.kind)).toEqual(expect.arrayContaining(['Gateway', 'HTTPRoute']))
    for (const { object, file } of custom) {
      const filled = structuredClone(object)
      filling.validate(JSON.parse(readFileSync(file, 'utf8')) as object, filled)
      expect(listsIn(filled['spec'])).toEqual(listsIn(object['spec']))
    }
  })
  test.each(CLUSTERS)('fleet.yaml with $cluster is valid', ({ specFor }) => {
    const validate = ajv.compile(JSON.parse(readFileSync(`${SCHEMAS}/fleet/fleet-yaml.schema.json`, 'utf8')) as object)
    const spec = specFor('fleet')
    const files = [...fleet.render(spec, componentsOf(spec))].filter(([path]) => path.endsWith('/fleet.yaml'))
    expect(files.length).toBeGreaterThan(1)
    const wrong = files.flatMap(([path, text]) =>
      validate(parseAllDocuments(text)[0]!.toJS()) ? [] : [{ path, errors: validate.errors }],
    )
    expect(wrong).toEqual([])
  })
  const charts = componentsOf(CLUSTERS[2].specFor('fleet')).flatMap(({ name, source }) =>
    // The upstream vectors have no values for these charts.
    source.from === 'chart' && !['alloy', 'csi-driver-nfs'].includes(source.chart) ? [{ name, ...source }] : [],
  )
  test.each(charts)('the chart of $name defines every value that it is given', ({ chart, values }) => {
    const folder = `${SCHEMAS}/charts/${chart}`
    const schema = `${folder}/values.schema.json`
    const text = existsSync(schema) ? readFileSync(schema, 'utf8') : '{}'
    const validate = (text.includes('draft/2020-12') ? ajv2020 : ajv).compile(JSON.parse(text) as object)
    const defaults = readFileSync(`${folder}/values.yaml`, 'utf8')
    const known = parseAllDocuments(defaults)[0]!
    // Merge with the defaults as Helm does, because some schemas require values that only the defaults set.
    expect(validate(merged(known.toJS(), values)) ? [] : validate.errors).toEqual([])
    const section = (key: string) => defaults.split(/^(?=\w)/m).find((part) => part.startsWith(`${key}:`)) ?? ''
    // A value without a default appears only as a comment in the chart's values.
    const isOptional = ([key = '', inner = '']: readonly string[]) =>
      known.has(key)
        ? !known.hasIn([key, inner]) && section(key).includes(`\n  # ${inner}:`)
        : defaults.includes(`\n# ${key}:`)
    // An empty map accepts any key, as do Traefik's entry points and JupyterHub's own settings.
    const isOpen = (path: readonly string[]) =>
      path[0] === 'ports' || path.join('.') === 'hub.config' || (known.getIn(path) as YAMLMap).items?.length === 0
    const unknown = leaves(values).filter(
      (path) =>
        !known.hasIn(path) &&
        !isOptional(path) &&
        !path.some((_key, i) => known.hasIn(path.slice(0, i + 1)) && isOpen(path.slice(0, i + 1))),
    )
    expect(unknown).toEqual([])
  })
})

/** Merges values over a chart's defaults. Maps are merged and everything else is replaced. */
function merged(under: unknown, over: unknown): unknown {
  if (!isMap(under) || !isMap(over)) return over
  return {
    ...under,
    ...Object.fromEntries(Object.entries(over).map(([key, value]) => [key, merged(under[key], value)])),
  }
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function listsIn(value: unknown): readonly unknown[] {
  if (typeof value !== 'object' || value === null) return []
  return Array.isArray(value) ? [value] : Object.values(value).flatMap(listsIn)
}

function leaves(value: unknown, path: readonly string[] = []): readonly string[][] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [[...path]]
  return Object.entries(value).flatMap(([key, member]) => leaves(member, [...path, key]))
}

test.each([
  ['flux-ready', 'fetched'],
  ['flux-wrong-deploy-key', 'failed'],
])('reads the recorded fetch %s, which another client requested, as %s', (name, state) => {
  const { items } = JSON.parse(readFileSync(`${VECTORS}/${name}.json`, 'utf8')) as { items: KubeObject[] }
  expect(flux.readFetch(items, '2026-11-21T12:00:00.123Z').state).toBe(state)
})
