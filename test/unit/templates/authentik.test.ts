import { expect, test } from 'vitest'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

const host = 'auth.example.org'
const componentsFor = (wanted: object) => {
  const spec: ClusterSpec = { ...sampleSpec('flux'), components: componentSettings.parse({ traefik: {}, ...wanted }) }
  return new Map(componentsOf(spec).map((component) => [component.name, component]))
}
const serversOf = (wanted: object) => {
  const source = componentsFor(wanted).get('authentik-postgresql')?.source
  return source?.from === 'objects' ? source.objects[0] : undefined
}

test('Authentik logs in to its own database with what the operator has made, and waits for it', () => {
  const made = componentsFor({ authentik: { host, namespace: 'sso', storage: { size: '5Gi' } } })
  const [chart, servers] = [made.get('authentik')!, made.get('authentik-postgresql')!]
  // A pod reads Secrets of its own namespace only.
  expect([chart.namespace, servers.namespace]).toEqual(['sso', 'sso'])
  expect(chart.waitsFor).toContain(servers.name)
  // Whoever takes Authentik out of the file keeps its users.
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
  // The operator comes without `postgresql` as well.
  expect([made.has('cloudnative-pg'), made.has('postgresql')]).toEqual([true, false])
})

test('its database is kept like that of `postgresql`, unless it says otherwise', () => {
  const postgresql = { instances: 3, storage: { class: 'fast', size: '20Gi' } }
  expect(serversOf({ postgresql, authentik: { host } })?.['spec']).toMatchObject({
    instances: 3,
    storage: { storageClass: 'fast', size: '20Gi' },
  })
  expect(serversOf({ postgresql, authentik: { host, storage: { size: '5Gi' } } })?.['spec']).toMatchObject({
    storage: { size: '5Gi' },
  })
})
