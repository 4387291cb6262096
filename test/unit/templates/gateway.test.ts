import { expect, test } from 'vitest'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { ciliumWithEverything, sampleSpec } from '../renderers/sample.ts'

const objectsOf = (wanted: object) => {
  const spec: ClusterSpec = { ...sampleSpec('flux', ciliumWithEverything), components: componentSettings.parse(wanted) }
  return componentsOf(spec).flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
}

test('a Gateway asks whoever gives addresses for its own', () => {
  const gateway = { address: '10.4.0.201' }
  const asked = (objects: ReturnType<typeof objectsOf>) => objects.find(({ kind }) => kind === 'Gateway')?.['spec']
  expect(asked(objectsOf({ gateway }))).toMatchObject({ addresses: [{ type: 'IPAddress', value: '10.4.0.201' }] })
  const byMetallb = asked(objectsOf({ gateway, metallb: { addresses: ['10.4.0.200-10.4.0.220'] } }))
  expect(byMetallb).toMatchObject({ infrastructure: { annotations: { 'metallb.io/loadBalancerIPs': '10.4.0.201' } } })
  // Cilium would look for it in a pool of its own.
  expect(byMetallb).not.toHaveProperty('addresses')
})

test.each([
  ['letsencrypt', 'letsencrypt-prod'],
  ['mine', 'mine'],
  [undefined, 'letsencrypt-prod'],
])('an Ingress whose issuer is called %s is signed by %s', (issuer, name) => {
  const objects = objectsOf({
    'cert-manager': { issuer: { acme: 'letsencrypt' } },
    traefik: {},
    ingress: { class: 'traefik', domain: 'example.org', issuer },
    monitoring: {},
  })
  const ingress = objects.find(({ kind }) => kind === 'Ingress')
  expect(ingress?.metadata.annotations).toEqual({ 'cert-manager.io/cluster-issuer': name })
})
