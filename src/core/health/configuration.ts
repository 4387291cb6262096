import { isRecord, text, textAt, valueAt } from '../base/records.ts'
import type { ObjectName } from '../model/rollout.ts'

/** The fields through which a pod template names a ConfigMap or Secret: in a volume, `env` or `envFrom`. */
const REFERENCE = /^(configMap|secret)(?:Ref|KeyRef)?$/
/** What kustomize appends to the name of a generated object. */
const HASH_SUFFIX = /-[2456789bcdfghkmt]{10}$/

/** True for what pods read. A SopsSecret usually delivers a Secret of its own name. */
export function isConfiguration({ kind }: Pick<ObjectName, 'kind'>): boolean {
  return kind === 'ConfigMap' || kind === 'Secret' || kind === 'SopsSecret'
}

/** The ConfigMaps and Secrets that a workload's pods read. */
export function configurationOf(workload: unknown, namespace: string): readonly ObjectName[] {
  const within = (value: unknown): readonly ObjectName[] => {
    if (Array.isArray(value)) return value.flatMap(within)
    return Object.entries(isRecord(value) ? value : {}).flatMap(([field, inner]) => {
      const type = REFERENCE.exec(field)?.[1]
      if (type === undefined) return within(inner)
      const name = textAt(inner, 'name') || text(valueAt(inner, 'secretName'))
      return { kind: type === 'secret' ? 'Secret' : 'ConfigMap', namespace, name }
    })
  }
  return within(valueAt(workload, 'spec', 'template', 'spec'))
}

/** True if an object in Git is one of those that a workload reads. */
export function isAmong({ kind, namespace, name }: ObjectName, used: readonly ObjectName[]): boolean {
  return used.some(
    (one) =>
      one.kind === (kind === 'SopsSecret' ? 'Secret' : kind) &&
      one.namespace === namespace &&
      (one.name === name || one.name.replace(HASH_SUFFIX, '') === name),
  )
}
