import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { ciliumWithEverything, sampleSpec } from '../renderers/sample.ts'

const objectsOf = (settings: object) => {
  const spec: BuiltSpec = {
    ...sampleSpec('flux', ciliumWithEverything),
    components: componentSettings.parse(settings),
  }
  return componentsOf(spec).flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
}

test('a Gateway requests its address from the configured load balancer', () => {
  const gateway = { address: '10.4.0.201' }
  const asked = (objects: ReturnType<typeof objectsOf>) => objects.find(({ kind }) => kind === 'Gateway')?.['spec']
  expect(asked(objectsOf({ gateway }))).toMatchObject({ addresses: [{ type: 'IPAddress', value: '10.4.0.201' }] })
  const byMetallb = asked(objectsOf({ gateway, metallb: { addresses: ['10.4.0.200-10.4.0.220'] } }))
  expect(byMetallb).toMatchObject({ infrastructure: { annotations: { 'metallb.io/loadBalancerIPs': '10.4.0.201' } } })
  // With `addresses`, Cilium would look in its own pool.
  expect(byMetallb).not.toHaveProperty('addresses')
})

test.each([
  ['letsencrypt', 'letsencrypt-prod'],
  ['mine', 'mine'],
  [undefined, 'letsencrypt-prod'],
])('an Ingress with issuer %s is signed by %s', (issuer, name) => {
  const objects = objectsOf({
    'cert-manager': { issuer: { acme: 'letsencrypt' } },
    traefik: {},
    ingress: { class: 'traefik', domain: 'example.org', issuer },
    monitoring: {},
  })
  const ingress = objects.find(({ kind }) => kind === 'Ingress')
  expect(ingress?.metadata.annotations).toEqual({
    'traefik.ingress.kubernetes.io/router.middlewares': 'monitoring-monitoring-redirect@kubernetescrd',
    'cert-manager.io/cluster-issuer': name,
  })
})

test.each([
  [{ traefik: {} }, ['200-220']],
  [{ traefik: { address: '10.4.0.200' } }, ['201-220', '200-200']],
  [{ traefik: { address: '10.4.0.220' } }, ['200-219', '220-220']],
  [{ traefik: { address: '10.4.0.9' } }, ['200-220']],
  [
    { traefik: { address: '10.4.0.205' }, gateway: { address: '10.4.0.200' } },
    ['201-204', '206-220', '205-205', '200-200'],
  ],
])('MetalLB assigns the addresses that components request last: %j', (settings, ranges) => {
  const objects = objectsOf({ ...settings, metallb: { addresses: ['10.4.0.200-10.4.0.220'] } })
  expect(objects.find(({ kind }) => kind === 'IPAddressPool')?.['spec']).toEqual({
    addresses: ranges.map((range) => range.replaceAll(/\d+/g, '10.4.0.$&')),
  })
})
