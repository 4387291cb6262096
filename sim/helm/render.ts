import { parse } from 'yaml'
import type { Chart } from './chart.ts'

export interface Release {
  readonly name: string
  readonly namespace: string
}

type Values = Readonly<Record<string, unknown>>

/** Helm's install order. Unlisted kinds come last. */
const ORDER = [
  'Namespace',
  'NetworkPolicy',
  'ResourceQuota',
  'PodDisruptionBudget',
  'ServiceAccount',
  'Secret',
  'ConfigMap',
  'StorageClass',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'CustomResourceDefinition',
  'ClusterRole',
  'ClusterRoleBinding',
  'Role',
  'RoleBinding',
  'Service',
  'DaemonSet',
  'Deployment',
  'StatefulSet',
  'Job',
  'CronJob',
]

/** `helm template`: CRDs first if requested, then the templates' documents in Helm's install order. */
export function render(chart: Chart, release: Release, values: readonly Values[], includeCrds: boolean): string {
  const all = values.reduce<Values>((under, over) => merge(under, over), chart.values)
  const documents = [...chart.templates].flatMap(([path, template]) => {
    const text = fill(template, `${chart.name}/${path}`, { chart, release, values: all })
    return documentsOf(text).map((document) => ({ path, document, kind: kindOf(document, `${chart.name}/${path}`) }))
  })
  const place = (kind: string) => (ORDER.includes(kind) ? ORDER.indexOf(kind) : ORDER.length)
  const sorted = documents.toSorted((a, b) => place(a.kind) - place(b.kind))
  const crds = includeCrds
    ? [...chart.crds].flatMap(([path, text]) => documentsOf(text).map((document) => ({ path, document })))
    : []
  return [...crds, ...sorted]
    .map(({ path, document }) => `---\n# Source: ${chart.name}/${path}\n${document}\n`)
    .join('')
}

/** Maps are merged, other values are replaced, and null removes a default. */
function merge(under: Values, over: Values): Values {
  const merged: Record<string, unknown> = { ...under }
  for (const [key, value] of Object.entries(over)) {
    const below = merged[key]
    if (value === null) delete merged[key]
    else merged[key] = isMap(value) && isMap(below) ? merge(below, value) : value
  }
  return merged
}

const isMap = (value: unknown): value is Values => typeof value === 'object' && value !== null && !Array.isArray(value)

interface Scope {
  readonly chart: Chart
  readonly release: Release
  readonly values: Values
}

/** An `if` block on a single value, with its delimiters on their own lines. Nesting is not supported. */
const CONDITION = /^\{\{- if \.Values((?:\.[A-Za-z]\w*)+) \}\}\n(.*?)^\{\{- end \}\}\n/gms

function fill(template: string, path: string, scope: Scope): string {
  const chosen = template.replace(CONDITION, (_, keys: string, part: string) => {
    const value = lookUp('Values', keys.slice(1).split('.'), scope, `${path}: if .Values${keys}`)
    if (typeof value !== 'boolean') throw new Error(`${path}: .Values${keys} is neither true nor false`)
    return value ? part : ''
  })
  return chosen.replace(/\{\{(.*?)\}\}/gs, (action, inside: string) => {
    const expression = inside.replace(/^-\s|\s-$/g, '').trim()
    const known = /^\.(Values|Release|Chart)((?:\.[A-Za-z]\w*)+)$/.exec(expression)
    if (known === null || inside !== inside.replace(/^-\s|\s-$/g, '')) {
      throw new Error(
        `${path}: ${action} is not supported by the Helm simulator; use plain values or "if" on one value`,
      )
    }
    return print(
      lookUp(known[1] ?? '', (known[2] ?? '').slice(1).split('.'), scope, `${path}: ${action}`),
      `${path}: ${action}`,
    )
  })
}

function lookUp(root: string, keys: readonly string[], { chart, release, values }: Scope, where: string): unknown {
  const [key = ''] = keys
  if (root === 'Release' && keys.length === 1 && key === 'Name') return release.name
  if (root === 'Release' && keys.length === 1 && key === 'Namespace') return release.namespace
  if (root === 'Release' && keys.length === 1 && key === 'Service') return 'Helm'
  if (root === 'Chart' && keys.length === 1 && key === 'Version') return chart.version
  if (root === 'Chart' && keys.length === 1 && key === 'AppVersion') return chart.appVersion
  if (root === 'Chart' && keys.length === 1 && key === 'Name') return chart.name
  if (root !== 'Values') throw new Error(`${where} is not supported by the Helm simulator`)
  let at: unknown = values
  for (const step of keys) {
    if (!isMap(at)) throw new Error(`${where}: nil pointer evaluating interface {}.${step}`)
    at = at[step]
  }
  return at
}

/** Formats a value as Go templates do. A missing value prints nothing. */
function print(value: unknown, where: string): string {
  if (value === undefined || value === null) return ''
  if (typeof value === 'string') return value
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  throw new Error(`${where} is a map or a list, which the Helm simulator cannot print`)
}

function documentsOf(text: string): readonly string[] {
  return text
    .split(/^---\s*$/m)
    .map((document) => document.trim())
    .filter((document) => document.split('\n').some((line) => line.trim() !== '' && !line.startsWith('#')))
}

function kindOf(document: string, path: string): string {
  try {
    const { kind } = parse(document) as { readonly kind?: string }
    return kind ?? ''
  } catch (cause) {
    throw new Error(`YAML parse error on ${path}: ${(cause as Error).message}`, { cause })
  }
}
