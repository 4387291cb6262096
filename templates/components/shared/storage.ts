import type { KubeObject } from '../../../src/core/model/component.ts'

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
