import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { CHANGE_LIMITS, limitChanges, ObjectChanges } from '../../../src/core/model/previews/object-change.ts'
import { compareObjects, unstableFields } from '../../../src/review/compare/fields.ts'

const object = (kind: string, rest: string | object, name = 'web'): object => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, namespace: 'apps' },
  ...(typeof rest === 'string' ? (parse(rest) as object) : rest),
})
const pod = (spec: string): object => object('Pod', `spec: ${spec}`)
const fieldsOf = (before: object, after: object) => compareObjects([before], [after]).flatMap(({ fields }) => fields)
const rows = (before: object, after: object) => fieldsOf(before, after).map((one) => [one.path, one.before, one.after])

describe('comparing objects field by field', () => {
  it('matches list items by name, and lists claims and images first', () => {
    const before = pod(`{ containers: [{ name: a, env: [{ name: TZ, value: UTC }], image: 'a:1' }, { name: b }],
      volumes: [{ name: data, persistentVolumeClaim: { claimName: old } }] }`)
    const after = pod(`{ containers: [{ name: b }, { name: a, env: [{ name: TZ, value: CET }], image: 'a:2' }],
      volumes: [{ name: data, persistentVolumeClaim: { claimName: new } }] }`)
    expect(rows(before, after)).toEqual([
      ['spec.volumes[data].persistentVolumeClaim.claimName', 'old', 'new'],
      ['spec.containers[a].image', 'a:1', 'a:2'],
      ['spec.containers[a].env[TZ].value', 'UTC', 'CET'],
    ])
  })

  it('lists labels after the spec', () => {
    const service = (type: string) =>
      object('Service', `{ metadata: { labels: { a: ${type} } }, spec: { type: ${type} } }`)
    const paths = fieldsOf(service('ClusterIP'), service('LoadBalancer')).map(({ path }) => path)
    expect(paths).toEqual(['spec.type', 'metadata.labels.a'])
  })

  it('reports one inserted argument, and a new order of init containers', () => {
    expect(rows(pod('{ args: [a, b, c] }'), pod('{ args: [x, a, b, c] }'))).toEqual([['spec.args[0]', undefined, 'x']])
    expect(
      rows(
        pod('{ initContainers: [{ name: a }, { name: b }] }'),
        pod('{ initContainers: [{ name: b }, { name: a }] }'),
      ),
    ).toEqual([['spec.initContainers[(order)]', 'a, b', 'b, a']])
  })

  it.each([
    ['{ a: 1, b: 2 }', '{ b: 2, a: 1 }'],
    ['{ limits: { memory: 1Gi, cpu: 1 } }', '{ limits: { memory: "1024Mi", cpu: 1000m } }'],
    ['{ a: 1, resources: {}, b: null }', '{ a: 1 }'],
  ])('takes %s and %s for the same', (before, after) => {
    expect(compareObjects([pod(before)], [pod(after)])).toEqual([])
  })

  it('keeps differences that only look like a respelling', () => {
    expect(rows(pod('{ a: 80 }'), pod('{ a: "80", podSelector: {}, values: { b: null } }'))).toEqual([
      ['spec.a', '80', '"80"'],
      ['spec.podSelector', undefined, '{}'],
      ['spec.values.b', undefined, 'null'],
    ])
  })

  it('ignores version labels, except in selectors and claim templates', () => {
    const at = (version: string): object => {
      const labels = { 'helm.sh/chart': version, chart: version }
      const template = { metadata: { name: 'data', labels } }
      const spec = { selector: { matchLabels: { chart: version } }, template, volumeClaimTemplates: [template] }
      return object('StatefulSet', { metadata: { name: 'web', labels }, spec })
    }
    expect(fieldsOf(at('a'), at('b')).map(({ path }) => path)).toEqual([
      'spec.selector.matchLabels.chart',
      'spec.volumeClaimTemplates[data].metadata.labels["helm.sh/chart"]',
      'spec.volumeClaimTemplates[data].metadata.labels.chart',
    ])
  })

  it('gives text of several lines as a line diff', () => {
    const config = (middle: string) => object('ConfigMap', { data: { conf: `1\n2\n3\n4\n${middle}\n6\n7\n8\n` } })
    expect(fieldsOf(config('old'), config('new'))[0]?.diff).toBe('@@ line 3 @@\n 3\n 4\n-old\n+new\n 6\n 7')
  })

  it('shows the place where two long values differ', () => {
    const [field] = fieldsOf(pod(`{ a: ${'x'.repeat(900)}old }`), pod(`{ a: ${'x'.repeat(900)}new }`))
    expect([field?.before, field?.after]).toEqual([`…${'x'.repeat(40)}old`, `…${'x'.repeat(40)}new`])
  })

  it('puts a deleted claim first', () => {
    const claim = object('PersistentVolumeClaim', 'spec: { resources: { requests: { storage: 5Gi } } }')
    expect(compareObjects([pod('{ image: a }'), claim], [pod('{ image: b }')])).toMatchObject([
      { change: 'deleted', kind: 'PersistentVolumeClaim', fields: [{ label: 'size', before: '5Gi' }] },
      { change: 'changed', kind: 'Pod' },
    ])
  })
})

describe('masking', () => {
  it.each([
    ['Secret', 'data: { a: VALUE }'],
    ['Secret', 'stringdata: { a: VALUE }'],
    ['SopsSecret', 'spec: { secretTemplates: [{ name: a, data: { b: VALUE } }] }'],
    ['SealedSecret', 'spec: { encryptedData: { a: VALUE } }'],
    ['ConfigMap', 'data: { a: "ENC[AES256_GCM,data:VALUE]" }'],
    ['HelmRelease', 'spec: { values: { extraObjects: [{ kind: Secret, data: { a: VALUE } }] } }'],
    ['HelmRelease', 'spec: { values: { extra: "kind: Secret\\ndata:\\n  a: VALUE" } }'],
    ['HelmRelease', 'spec: { values: { adminPassword: VALUE } }'],
    ['HelmRelease', 'spec: { values: { envRenderSecret: { SMTP_LOGIN: VALUE } } }'],
    ['HelmRelease', 'spec: { values: { configs: { secret: { extra: { dex.github: VALUE } } } } }'],
    ['HelmRelease', 'spec: { values: { credentials: [{ name: a, value: VALUE }] } }'],
    ['HelmRelease', 'spec: { values: { s3: { secretKey: VALUE } } }'],
    ['ConfigMap', 'data: { a: "a: b\\nsecretEnv:\\n  first: 1\\n\\n  HOOK: VALUE\\n" }'],
    ['ConfigMap', 'data: { a: "secrets:\\n- file: |\\n    VALUE\\n" }'],
    ['ConfigMap', 'data: { a: "a: b\\nsecretEnv: { HOOK: VALUE }\\n" }'],
    ['Pod', 'spec: { env: [{ name: API_TOKEN, value: VALUE }] }'],
    ['ConfigMap', 'data: { dbPass: VALUE, ROOT_PW: VALUE, APP_KEY: VALUE, SECRET_KEY_BASE: VALUE }'],
    ['ConfigMap', 'data: { a: "<Config>\\n  <ApiKey>VALUE</ApiKey>\\n</Config>" }'],
    ['Pod', 'spec: { header: "Authorization: Bearer VALUE" }'],
    ['Pod', 'spec: { args: [--password=VALUE] }'],
    ['Pod', 'spec: { args: [--password, VALUE] }'],
    ['Pod', 'spec: { url: "postgres://app:VALUE@db/app" }'],
    ['ConfigMap', 'data: { a: "user: x\\npassword: VALUE\\n" }'],
    ['ConfigMap', 'data: { a: "password: |\\n  VALUE\\n" }'],
    ['ConfigMap', 'data: { a: "-----BEGIN PRIVATE KEY-----\\nVALUE\\n" }'],
  ])('hides the value in %s %s', (kind, text) => {
    const [old, now] = ['hunter1', 'hunter2'].map((value) => [object(kind, text.replaceAll('VALUE', value))])
    for (const changes of [compareObjects(old!, now!), compareObjects([], now!), compareObjects(old!, [])]) {
      expect(changes).toHaveLength(1)
      expect(JSON.stringify(changes)).not.toContain('hunter')
    }
  })

  it('shows references to Secrets', () => {
    const release = (name: string) =>
      object(
        'HelmRelease',
        `spec: { valuesFrom: [{ kind: Secret, name: a, valuesKey: ${name} }], existingSecret: ${name} }`,
      )
    expect(fieldsOf(release('a'), release('b')).map(({ after }) => after)).toEqual(['b', 'b'])
  })

  it.each([
    ['ExternalSecret', 'spec: { data: [{ secretKey: VALUE, remoteRef: { key: a } }] }'],
    ['HelmRelease', 'spec: { values: { external-secrets: { logLevel: VALUE } } }'],
    ['HelmRelease', 'spec: { values: { secret: { name: VALUE } } }'],
    ['HelmRelease', 'spec: { values: { env: { A: { secretKeyRef: { key: VALUE } } } } }'],
    ['Pod', 'spec: { secret: { path: VALUE } }'],
    ['ConfigMap', 'data: { a: "secretEnv:\\n  A: b\\nenv:\\n  A: VALUE\\n" }'],
  ])('shows the value in %s %s', (kind, text) => {
    const [old, now] = ['hunter1', 'hunter2'].map((value) => [object(kind, text.replaceAll('VALUE', value))])
    for (const before of [old!, []]) expect(JSON.stringify(compareObjects(before, now!))).toContain('hunter2')
  })

  it("hides a Secret's value that another object repeats, and values that the caller names", () => {
    const after = [object('Secret', { data: { a: btoa('correct-horse') } }), pod('{ a: x-correct-horse, b: staple }')]
    expect(JSON.stringify(compareObjects([], after, { secrets: ['staple'] }))).not.toMatch(/horse|staple/)
  })

  it.each([
    ['b64enc', 'Basic YWRhOmEiw6kgJjxiYw=='],
    ['urlquery', 'a%22%C3%A9+%26%3Cbc'],
    ['toJson', String.raw`"a\"é \u0026\u003cbc"`],
  ])('hides a secret value that a template passed through %s', (_, text) => {
    const after = [object('ConfigMap', { data: { a: text, b: '100%ZZ YWRhOmFkYQ==' } })]
    const [change] = compareObjects([], after, { secrets: ['a"é &<bc'] })
    expect(change?.fields.map(({ masked }) => masked)).toEqual(['secret', undefined])
  })

  it('hides a short secret value only where it is the whole field', () => {
    const [change] = compareObjects([], [pod('{ a: admin, admin: /admin/login }')], { secrets: ['admin'] })
    expect(change?.fields).toMatchObject([{ masked: 'secret' }, { path: 'spec.admin', after: '/admin/login' }])
  })

  it("shows a Secret's value that is part of an object's name", () => {
    const unchangedSecrets = [object('Secret', { stringData: { user: 'paperless' } }, 'paperless-db')]
    const [change] = compareObjects([], [pod('{ claimName: paperless-data }')], { unchangedSecrets })
    expect(change?.fields[0]?.after).toBe('paperless-data')
  })

  it('masks fields that differ between two renders, and leaves out objects with no other change', () => {
    const render = (random: string, image: string) => [
      pod(`{ seed: ${random}, image: ${image} }`),
      object('ConfigMap', `data: { seed: ${random} }`),
    ]
    const unstable = unstableFields(render('r1', 'b'), render('r2', 'b'))
    expect(compareObjects(render('r0', 'a'), render('r1', 'b'), { unstable })).toMatchObject([
      { kind: 'Pod', fields: [{ after: 'b' }, { path: 'spec.seed', after: '(hidden)', masked: 'unstable' }] },
    ])
  })
})

describe('limits', () => {
  it('keeps the image of a large change, and counts what is cut', () => {
    const data = Object.fromEntries(Array.from({ length: 80 }, (_, at) => [`k${at}`, 'line\n'.repeat(2_000)]))
    const many = Array.from({ length: 210 }, (_, at) => object('ConfigMap', at < 3 ? { data } : {}, `c${at}`))
    const limited = limitChanges(compareObjects([], [...many, object('Pod', { data, spec: { image: 'a:2' } })]))
    expect(ObjectChanges.parse(limited).omitted).toBe(11)
    expect(limited.objects[0]?.fields[0]?.after).toBe('a:2')
    expect(limited.objects.slice(0, 2).map(({ fields, omitted }) => fields.length + omitted)).toEqual([81, 80])
    expect(JSON.stringify(limited.objects.flatMap(({ fields }) => fields)).length).toBeLessThan(
      CHANGE_LIMITS.total + 999,
    )
  })

  it('counts the fields of a very wide object, and does not descend into a very deep one', () => {
    const wide = (value: number) => object('A', { spec: Array.from({ length: 6_000 }, () => value) })
    expect(compareObjects([wide(1)], [wide(2)])[0]?.omitted).toBe(6_000 - CHANGE_LIMITS.fields)
    const deep = (value: string) => pod(`${'['.repeat(40)}{ password: ${value} }${']'.repeat(40)}`)
    expect(fieldsOf(deep('a'), deep('b')).map(({ after }) => after)).toEqual(['(nested too deeply)'])
  })

  it('fits the schema for any input', () => {
    fc.assert(
      fc.property(fc.jsonValue(), fc.jsonValue(), (one, other) => {
        const changes = compareObjects([one, object('A', { spec: one })], [other, object('A', { spec: other })])
        expect(ObjectChanges.safeParse(limitChanges(changes)).success).toBe(true)
      }),
    )
  })
})
