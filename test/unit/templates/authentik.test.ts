import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

const host = 'auth.example.org'
const componentsFor = (settings: object) => {
  const spec: BuiltSpec = { ...sampleSpec('flux'), components: componentSettings.parse({ traefik: {}, ...settings }) }
  return new Map(componentsOf(spec).map((component) => [component.name, component]))
}
const databaseOf = (settings: object) => {
  const source = componentsFor(settings).get('authentik-postgresql')?.source
  return source?.from === 'objects' ? source.objects[0] : undefined
}

test('Authentik waits for its own database and uses the generated credentials', () => {
  const made = componentsFor({ authentik: { host, namespace: 'sso', storage: { size: '5Gi' } } })
  const [chart, servers] = [made.get('authentik')!, made.get('authentik-postgresql')!]
  // A pod can only read Secrets in its own namespace.
  expect([chart.namespace, servers.namespace]).toEqual(['sso', 'sso'])
  expect(chart.waitsFor).toContain(servers.name)
  // Removing Authentik from the spec does not delete its users.
  expect([chart.stateful, servers.stateful]).toEqual([false, true])
  expect(chart.source).toMatchObject({
    values: {
      global: {
        env: expect.arrayContaining([
          { name: 'AUTHENTIK_POSTGRESQL__HOST', value: 'authentik-postgresql-rw' },
          {
            name: 'AUTHENTIK_POSTGRESQL__PASSWORD',
            valueFrom: { secretKeyRef: { name: 'authentik-postgresql-app', key: 'password' } },
          },
        ]),
      },
    },
  })
  // The operator is installed even without `postgresql`.
  expect([made.has('cloudnative-pg'), made.has('postgresql')]).toEqual([true, false])
})

test('its database defaults to the settings of `postgresql`', () => {
  const postgresql = { instances: 3, storage: { class: 'fast', size: '20Gi' } }
  expect(databaseOf({ postgresql, authentik: { host } })?.['spec']).toMatchObject({
    instances: 3,
    storage: { storageClass: 'fast', size: '20Gi' },
  })
  expect(databaseOf({ postgresql, authentik: { host, storage: { size: '5Gi' } } })?.['spec']).toMatchObject({
    storage: { size: '5Gi' },
  })
})
