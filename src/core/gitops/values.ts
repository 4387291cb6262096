import { canonical } from '../base/canonical.ts'
import { getOwn, isRecord, listAt, textAt } from '../base/records.ts'
import type { Component, KubeObject, UrlSource } from '../model/component.ts'
import { Problem } from '../base/problem.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import type { Values } from '../spec/document/values.ts'

/** Merges like Helm: maps key by key, while a list, a scalar or `null` replaces. Helm then drops a `null` key's default. */
export function mergeValues(base: Values, override: Values): Values {
  const merged = Object.entries(override).map(([key, value]) => {
    const old = getOwn(base, key)
    return [key, isRecord(old) && isRecord(value) ? mergeValues(old, value) : value] as const
  })
  return { ...base, ...Object.fromEntries(merged) }
}

/** Applies the user's `values` last: as Helm values to a chart, and as patches by `Kind/name` to manifests. */
export function withValues(component: Component, values: Values | undefined): Component {
  if (values === undefined || Object.keys(values).length === 0) return component
  const { source } = component
  switch (source.from) {
    case 'chart':
      return { ...component, source: { ...source, values: mergeValues(source.values, values) } }
    case 'url':
      return { ...component, source: { ...source, patches: [...(source.patches ?? []), values] } }
    case 'objects':
      return { ...component, source: { ...source, objects: patchObjects(source.objects, values, component.name) } }
    case 'path':
      return component
    default:
      return source satisfies never
  }
}

const keyOf = ({ kind, metadata }: KubeObject): string => `${kind}/${metadata.name}`

/**
 * Applies patches that are keyed by `Kind/name`.
 * @throws Problem `source.no-patch-target` if a key matches no object.
 */
export function patchObjects(objects: readonly KubeObject[], patches: Values, owner: string): readonly KubeObject[] {
  const keys = objects.map(keyOf)
  const unknown = Object.keys(patches).find((key) => !keys.includes(key))
  if (unknown !== undefined) {
    const sameKind = keys.filter((key) => key.split('/')[0] === unknown.split('/')[0])
    throw new Problem({
      code: 'source.no-patch-target',
      what: `\`values\` patches ${unknown}, which is not in the manifests of ${owner}`,
      remedy: `Use one of: ${(sameKind.length > 0 ? sameKind : keys).slice(0, MAX_SUGGESTIONS).join(', ')}.`,
      retry: 'never',
    })
  }
  return objects.map((object) => {
    const patch = patches[keyOf(object)]
    return patch === undefined ? object : (applyPatch(object, patch) as KubeObject)
  })
}

const MAX_SUGGESTIONS = 20

/** Puts flags before the arguments of each named workload's first container, so that a flag of the user's own wins. */
export function addFlags(objects: readonly KubeObject[], flags: UrlSource['flags'] = {}): readonly KubeObject[] {
  return objects.map((object) => {
    const added = getOwn(flags, keyOf(object))
    const [first] = listAt(object, 'spec', 'template', 'spec', 'containers')
    if (added === undefined || first === undefined) return object
    const containers = [{ name: textAt(first, 'name'), args: [...added, ...listAt(first, 'args')] }]
    return applyPatch(object, { spec: { template: { spec: { containers } } } }) as KubeObject
  })
}

/** The component as it was before it had flags. */
export function withoutFlags(component: Component): Component {
  if (component.source.from !== 'url') return component
  const { flags: _, ...source } = component.source
  return { ...component, source }
}

/** A JSON merge patch, except that lists of named entries, such as containers and variables, are merged by name. */
function applyPatch(base: unknown, patch: unknown): unknown {
  if (isNamedList(base) && isNamedList(patch))
    return [
      ...base.map((item) => applyPatch(item, patch.find(({ name }) => name === item.name) ?? {})),
      ...patch.filter(({ name }) => !base.some((item) => item.name === name)),
    ]
  if (!isRecord(patch)) return patch
  const merged = new Map(Object.entries(isRecord(base) ? base : {}))
  for (const [key, value] of Object.entries(patch))
    if (value === null) merged.delete(key)
    else merged.set(key, applyPatch(merged.get(key), value))
  return Object.fromEntries(merged)
}

function isNamedList(value: unknown): value is readonly { readonly name: string }[] {
  return (
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((item) => isRecord(item) && typeof item['name'] === 'string')
  )
}

/** The `values` of a component's settings. The registry adds that field to every chart's schema. */
export function valuesOf(settings: object | undefined): Values | undefined {
  return isRecord(settings) && isRecord(settings['values']) ? settings['values'] : undefined
}

/** A `values` field that a pull request sets, changes or removes (`undefined`). */
export interface ValuesChange {
  /** Such as `components.traefik.values`. */
  readonly field: string
  readonly values: Values | undefined
}

export function valuesChanges(before: ClusterSpec | undefined, now: ClusterSpec): readonly ValuesChange[] {
  const [old, current] = [before === undefined ? new Map<string, Values>() : allValues(before), allValues(now)]
  return [...new Set([...current.keys(), ...old.keys()])]
    .filter((field) => canonical(old.get(field) ?? {}) !== canonical(current.get(field) ?? {}))
    .map((field) => ({ field, values: current.get(field) }))
}

function allValues({ network, gitops, components, charts = {} }: ClusterSpec): ReadonlyMap<string, Values> {
  const owners: readonly (readonly [string, object | undefined])[] = [
    ['network.cni', network?.cni],
    ['gitops', gitops],
    ...Object.entries<object | undefined>({ ...components }).map(([name, one]) => [`components.${name}`, one] as const),
    ...Object.entries(charts).map(([name, one]) => [`charts.${name}`, one] as const),
  ]
  return new Map(
    owners.flatMap(([owner, settings]) => {
      const values = valuesOf(settings)
      return values === undefined ? [] : [[`${owner}.values`, values] as const]
    }),
  )
}

/** The suffix of a step's summary that names the top-level keys of the user's values. */
export function describeValues(values: Values | undefined): string {
  const keys = Object.keys(values ?? {})
  return keys.length === 0 ? '' : ` (custom values: ${keys.join(', ')})`
}
