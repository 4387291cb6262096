import { expect, test } from 'vitest'
import type { Component, KubeObject } from '../../../src/core/model/component.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { sampleSpec } from '../renderers/sample.ts'

const CEPH = { fsid: '8f6b1f7c-2d0e-4f6a-9c55-2f6f2b1f0a11', monitors: ['10.4.0.41', '10.4.0.42'] }

const specOf = (settings: object, workers = 2): BuiltSpec => {
  const spec = sampleSpec('flux')
  return {
    ...spec,
    machines: spec.machines.slice(0, workers + 1),
    components: componentSettings.parse({ cephfs: { ...CEPH, ...settings } }),
  }
}
const driverOf = (spec: BuiltSpec): Component => componentsOf(spec).find(({ name }) => name === 'cephfs')!
const valuesOf = (spec: BuiltSpec): unknown => {
  const { source } = driverOf(spec)
  return source.from === 'chart' ? source.values : undefined
}
const classesOf = (spec: BuiltSpec): readonly KubeObject[] =>
  componentsOf(spec).flatMap(({ source }) =>
    source.from === 'objects' ? source.objects.filter(({ kind }) => kind === 'StorageClass') : [],
  )

test('the storage classes and the driver use the same Ceph cluster and Secret', () => {
  const spec = specOf({ monitorPort: 3300, secret: 'mine' })
  expect(valuesOf(spec)).toMatchObject({
    csiConfig: [{ clusterID: CEPH.fsid, monitors: ['10.4.0.41:3300', '10.4.0.42:3300'] }],
    nodeplugin: { kernelmountoptions: 'ms_mode=prefer-crc' },
  })
  const { namespace, secrets } = driverOf(spec)
  expect(secrets).toEqual(['mine'])
  const classes = classesOf(spec)
  expect(classes.map(({ metadata, reclaimPolicy }) => [metadata.name, reclaimPolicy])).toEqual([
    ['cephfs', 'Delete'],
    ['cephfs-retain', 'Retain'],
  ])
  for (const { parameters } of classes)
    expect(parameters).toMatchObject({
      clusterID: CEPH.fsid,
      'csi.storage.k8s.io/node-stage-secret-name': 'mine',
      'csi.storage.k8s.io/node-stage-secret-namespace': namespace,
    })
})

test.each([
  [1, {}, 1],
  [2, {}, 2],
  [2, { replicas: 3 }, 2],
  [2, { replicas: 1 }, 1],
] as const)(
  'with %i workers and %j there are %i provisioners, at most one per machine',
  (workers, settings, replicaCount) => {
    expect(valuesOf(specOf(settings, workers))).toMatchObject({ provisioner: { replicaCount } })
  },
)

test.each([
  [undefined, ['userID', 'userKey']],
  ['3.14.0', ['userID', 'userKey']],
  ['3.9.0', ['adminID', 'adminKey']],
] as const)('chart %s gets the Secret keys that it expects', (version, keys) => {
  const [credential] = driverOf(specOf(version === undefined ? {} : { version })).credentials ?? []
  expect(credential?.keys.map(({ name }) => name)).toEqual(keys)
})

test('every machine loads the kernel module, with kubeadm', () => {
  const modules = (spec: BuiltSpec) => Object.values(machinesOf(spec).recipes).map((recipe) => recipe.modules)
  for (const list of modules(specOf({}))) expect(list).toContain('ceph')
  for (const list of modules(sampleSpec('flux'))) expect(list).not.toContain('ceph')
})

test('only a class that names its mounter has that immutable parameter', () => {
  const classes = classesOf(specOf({ classes: [{ name: 'old' }, { name: 'new', mounter: 'fuse' }] }))
  expect(classes[0]?.['parameters']).not.toHaveProperty('mounter')
  expect(classes[1]?.['parameters']).toMatchObject({ mounter: 'fuse', fsName: 'cephfs' })
})
