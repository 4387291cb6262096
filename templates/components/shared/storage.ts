import type { KubeObject } from '../../../src/core/model/component.ts'

interface ClassSettings {
  readonly name: string
  readonly provisioner: string
  readonly default: boolean
  readonly reclaim?: 'Delete' | 'Retain'
  readonly annotations?: Readonly<Record<string, string>>
  readonly parameters: Readonly<Record<string, string>>
}

/** Uses `WaitForFirstConsumer`, because a volume's location depends on where its pod is scheduled. */
export function storageClass({
  name,
  provisioner,
  reclaim = 'Delete',
  parameters,
  annotations,
  default: isDefault,
}: ClassSettings): KubeObject {
  return {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: {
      name,
      annotations: { 'storageclass.kubernetes.io/is-default-class': String(isDefault), ...annotations },
    },
    provisioner,
    reclaimPolicy: reclaim,
    volumeBindingMode: 'WaitForFirstConsumer',
    ...(Object.keys(parameters).length === 0 ? {} : { parameters }),
  }
}

/** The spec of a ReadWriteOnce PersistentVolumeClaim. */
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
