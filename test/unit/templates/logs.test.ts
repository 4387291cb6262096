import { expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

const componentsWith = (monitoring: object) => {
  const spec: BuiltSpec = { ...sampleSpec('flux'), components: componentSettings.parse({ monitoring }) }
  return new Map(componentsOf(spec).map((component) => [component.name, component]))
}

test('logs are written to and read from the same Loki, with the retention of metrics', () => {
  const made = componentsWith({ logs: 'loki', retention: '48h' })
  const loki = made.get('loki')!
  const url = 'http://loki:3100'
  expect(loki.source).toMatchObject({
    objects: expect.arrayContaining([
      expect.objectContaining({
        kind: 'Service',
        metadata: expect.objectContaining({ name: 'loki' }),
        spec: expect.objectContaining({ ports: [expect.objectContaining({ port: 3100 })] }),
      }),
    ]),
  })
  // The short name resolves to a Service in the same namespace.
  expect([made.get('alloy')?.namespace, made.get('monitoring')?.namespace]).toEqual([loki.namespace, loki.namespace])
  expect(made.get('monitoring')?.source).toMatchObject({ values: { grafana: { additionalDataSources: [{ url }] } } })
  expect(JSON.stringify(made.get('alloy')?.source)).toContain(`${url}/loki/api/v1/push`)
  expect(JSON.stringify(loki.source)).toContain('-store.retention=48h')
  // Without a volume, a size limit keeps logs from filling the node's disk.
  expect(JSON.stringify(loki.source)).toContain('sizeLimit')
  expect([...componentsWith({}).keys()]).not.toContain('loki')
})
