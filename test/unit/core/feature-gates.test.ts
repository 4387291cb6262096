import { expect, test } from 'vitest'
import { KUBERNETES } from '../../../src/core/catalog/catalog.ts'
import { invalidGates } from '../../../src/core/catalog/feature-gates.ts'

test("rejects a gate that would stop that minor's kubelet from starting", () => {
  const whats = (minor: string, wanted: Readonly<Record<string, boolean>>) =>
    invalidGates(minor, wanted).map(({ gate, what }) => `${gate}: ${what}`)
  expect(whats('1.34', { InPlacePodVerticalScaling: false })).toEqual([])
  expect(whats('1.34', { KubeProxyIPVS: true })).toHaveLength(1)
  expect(whats('1.37', { KubeProxyIPVS: true })).toEqual([])
  expect(whats('1.35', { MemoryManager: true, MemoryQoS: true })).toEqual([])
  expect(whats('1.36', { MemoryManager: true, MemoryQoS: true })).toEqual([
    'MemoryManager: Kubernetes 1.36 has no feature gate "MemoryManager"',
  ])
  expect(whats('1.36', { InPlacePodVerticalScaling: true })).toEqual([])
  expect(whats('1.36', { InPlacePodVerticalScaling: false })).toEqual([
    'InPlacePodVerticalScaling: feature gate InPlacePodVerticalScaling is always on in Kubernetes 1.36',
  ])
  expect(whats('1.36', { GangScheduling: true })).toEqual([
    'GangScheduling: feature gate GangScheduling is on and needs GenericWorkload, which is off',
  ])
  expect(whats('1.36', { GangScheduling: true, GenericWorkload: true })).toEqual([])
  expect(whats('1.36', { GracefulNodeShutdown: false, GracefulNodeShutdownBasedOnPodPriority: false })).toEqual([
    'GracefulNodeShutdown: feature gate WindowsGracefulNodeShutdown is on and needs GracefulNodeShutdown, which is off',
  ])
  expect(invalidGates('1.36', { GracefulNodeShutdwon: true })[0]?.remedy).toContain('GracefulNodeShutdown')
})

test('lists the gates of every supported minor', () => {
  for (const minor of Object.keys(KUBERNETES))
    expect(invalidGates(minor, { Nonsense: true }).map(({ gate }) => gate)).toEqual(['Nonsense'])
})
