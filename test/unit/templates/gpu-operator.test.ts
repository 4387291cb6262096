import { expect, test } from 'vitest'
import { parse as parseYaml } from 'yaml'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { host } from '../core/plan-spec.ts'
import { sampleSpec } from '../renderers/sample.ts'

type Gpus = NonNullable<BuiltSpec['machines'][number]['gpus']>
const GPUS: Gpus = { vendor: 'nvidia', count: 'all', driver: 'operator', driverBranch: 'second-latest' }

function valuesOf(settings: object, ...gpus: readonly Partial<Gpus>[]) {
  const machines = gpus.map((change, at) => host(`gpu-${at}`, { gpus: { ...GPUS, ...change } }))
  const spec: BuiltSpec = { ...sampleSpec('flux'), machines, components: componentSettings.parse(settings) }
  const operator = componentsOf(spec).find(({ name }) => name === 'gpu-operator')
  return operator?.source.from === 'chart' ? operator.source.values : undefined
}

test('installs a driver only where a machine asks for one', () => {
  expect(valuesOf({ 'gpu-operator': {} }, {})).toMatchObject({ driver: { enabled: true, version: '595.91.07' } })
  expect(valuesOf({ 'gpu-operator': {} }, { driver: 'none' }, { driverBranch: '580' })).toMatchObject({
    driver: { enabled: true, version: '580.173.02' },
  })
  expect(valuesOf({ 'gpu-operator': {} }, { driver: 'none' })).toMatchObject({ driver: { enabled: false } })
})

test('runs the MIG manager only with a MIG strategy', () => {
  expect(valuesOf({ 'gpu-operator': {} }, {})).toMatchObject({ migManager: { enabled: false } })
  expect(valuesOf({ 'gpu-operator': { mig: 'mixed' } }, {})).toMatchObject({
    mig: { strategy: 'mixed' },
    migManager: { enabled: true },
  })
})

test('renders valid device plugin configurations for time slicing', () => {
  const values = valuesOf({ 'gpu-operator': { timeSlicing: 2 } }, { sharing: { timeSlicing: 4 } })
  expect(values).toMatchObject({ devicePlugin: { config: { create: true, default: 'shared-by-2' } } })
  const { data } = (values!['devicePlugin'] as { readonly config: { readonly data: Record<string, string> } }).config
  expect(Object.keys(data)).toEqual(['whole', 'shared-by-2', 'shared-by-4'])
  expect(parseYaml(data['shared-by-4']!)).toMatchObject({
    version: 'v1',
    sharing: { timeSlicing: { resources: [{ name: 'nvidia.com/gpu', replicas: 4 }] } },
  })
  expect(valuesOf({ 'gpu-operator': {} }, {})).not.toHaveProperty('devicePlugin')
})
