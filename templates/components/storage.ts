import type { Component, KubeObject } from '../../src/core/model/component.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { engineChart, engineObjects } from './engine-component.ts'

type Components = ClusterSpec['components']

/** Volumes on an NFS export: the CSI driver, which needs nothing on the hosts, and a class. */
export function nfs(spec: ClusterSpec, wanted: NonNullable<Components['nfs']>): readonly Component[] {
  const driver = engineChart(spec, 'csi-driver-nfs', {
    name: 'nfs',
    namespace: 'kube-system',
    version: wanted.version,
    values: {},
  })
  const object = storageClass({
    name: wanted.class,
    provisioner: 'nfs.csi.k8s.io',
    default: wanted.default,
    // The directory of a volume that is deleted stays, under another name.
    parameters: { server: wanted.server, share: wanted.path, onDelete: 'archive' },
  })
  const options = wanted.mountOptions.length === 0 ? ['nfsvers=4.1'] : wanted.mountOptions
  return [
    driver,
    engineObjects({
      name: 'nfs-class',
      namespace: 'kube-system',
      version: '1',
      objects: [{ ...object, allowVolumeExpansion: true, mountOptions: options }],
      waitsFor: [driver.name],
    }),
  ]
}

/** Storage classes of a spec, whoever makes their volumes. */
export function storageClasses(wanted: NonNullable<Components['storage-classes']>): readonly Component[] {
  if (wanted.length === 0) return []
  return [
    engineObjects({
      name: 'storage-classes',
      namespace: 'kube-system',
      version: '1',
      objects: wanted.map(storageClass),
    }),
  ]
}

interface ClassSettings {
  readonly name: string
  readonly provisioner: string
  readonly default: boolean
  readonly reclaim?: 'Delete' | 'Retain'
  readonly parameters: Readonly<Record<string, string>>
}

/** A volume is made once a pod wants it: only then is it known from where it has to be reached. */
export function storageClass({
  name,
  provisioner,
  reclaim = 'Delete',
  parameters,
  ...more
}: ClassSettings): KubeObject {
  return {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: {
      name,
      annotations: { 'storageclass.kubernetes.io/is-default-class': String(more.default) },
    },
    provisioner,
    reclaimPolicy: reclaim,
    volumeBindingMode: 'WaitForFirstConsumer',
    ...(Object.keys(parameters).length === 0 ? {} : { parameters }),
  }
}

/** What a volume for one pod has to be. */
export function claim({
  class: storageClassName,
  size,
}: {
  readonly class?: string | undefined
  readonly size: string
}) {
  return {
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: size } },
    ...(storageClassName === undefined ? {} : { storageClassName }),
  }
}
