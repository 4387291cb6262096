import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

test('Rancher reads its initial password from the Secret, has at most one replica per machine, and is stateful', () => {
  const spec: BuiltSpec = {
    ...sampleSpec('flux'),
    components: componentSettings.parse({ traefik: {}, rancher: { host: 'rancher.example.org' } }),
  }
  const of = (machines: number) =>
    componentsOf({ ...spec, machines: spec.machines.slice(0, machines) }).filter(({ name }) =>
      name.startsWith('rancher'),
    )
  const [chart, route] = of(3)
  expect(chart).toMatchObject({ source: { values: { replicas: 3 } } })
  expect(of(1)[0]).toMatchObject({ source: { values: { replicas: 1 } } })
  const [credential] = chart?.credentials ?? []
  const secretKeyRef = { name: credential?.secret, key: credential?.keys[0]?.name }
  expect(chart).toMatchObject({
    source: { values: { extraEnv: [{ name: 'CATTLE_BOOTSTRAP_PASSWORD', valueFrom: { secretKeyRef } }] } },
  })
  expect([chart?.stateful, route?.name, route?.stateful]).toEqual([true, 'rancher-route', true])
})
