import type { Component, KubeObject } from './model/component.ts'

/** Fields of a StorageClass that Kubernetes takes once. */
const FIXED = ['provisioner', 'parameters', 'reclaimPolicy', 'volumeBindingMode'] as const

/**
 * What a reader should know of storage classes that a change gives other settings, without an end mark: Kubernetes refuses
 * those, and the engine tries for ever.
 */
export function storageClassWarnings(components: {
  readonly before: readonly Component[]
  readonly now: readonly Component[]
}): string | undefined {
  const before = new Map(classesOf(components.before).map((one) => [one.metadata.name, one]))
  const changed = classesOf(components.now).flatMap((now) => {
    const was = before.get(now.metadata.name)
    return was === undefined || fixedOf(was) === fixedOf(now) ? [] : [{ was, now }]
  })
  if (changed.length === 0) return undefined
  const names = changed.map(({ now }) => now.metadata.name)
  const [them, they] = names.length === 1 ? ['it', 'it is'] : ['them', 'they are']
  const moves = changed.some(({ was, now }) => cephOf(was) !== cephOf(now))
  return `Kubernetes changes no storage class: after the merge delete ${them}, and ${they} made anew: \`kubectl delete storageclass ${names.join(' ')}\`; volumes that are there stay as they were made${moves ? ', but those on the former Ceph cluster can no longer be mounted: copy first what is on them' : ''}`
}

function classesOf(components: readonly Component[]): readonly KubeObject[] {
  return components.flatMap(({ source }) =>
    source.from === 'objects' ? source.objects.filter(({ kind }) => kind === 'StorageClass') : [],
  )
}

const fixedOf = (one: KubeObject): string => JSON.stringify(FIXED.map((field) => one[field]))

function cephOf({ parameters }: KubeObject): unknown {
  return (parameters as Readonly<Record<string, string>> | undefined)?.['clusterID']
}
