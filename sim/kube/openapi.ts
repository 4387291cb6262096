import { readFileSync } from 'node:fs'

/** The parts of OpenAPI that structural schemas and Kubernetes' own document use. */
export interface Schema {
  readonly $ref?: string
  readonly type?: string
  readonly format?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly additionalProperties?: Schema | boolean
  readonly enum?: readonly unknown[]
  readonly default?: unknown
  readonly nullable?: boolean
  readonly pattern?: string
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly minItems?: number
  readonly maxItems?: number
  readonly 'x-kubernetes-list-type'?: 'atomic' | 'set' | 'map'
  readonly 'x-kubernetes-list-map-keys'?: readonly string[]
  readonly 'x-kubernetes-map-type'?: 'atomic' | 'granular'
  readonly 'x-kubernetes-patch-merge-key'?: string
  readonly 'x-kubernetes-patch-strategy'?: string
  readonly 'x-kubernetes-preserve-unknown-fields'?: boolean
  readonly 'x-kubernetes-embedded-resource'?: boolean
  readonly 'x-kubernetes-int-or-string'?: boolean
}

interface OpenApiSubset {
  readonly resources: readonly {
    readonly group: string
    readonly version: string
    readonly kind: string
    readonly plural: string
    readonly namespaced: boolean
    readonly status: boolean
    readonly definition: string
  }[]
  readonly definitions: Readonly<Record<string, Schema>>
}

let subset: OpenApiSubset | undefined

/** The official kinds and schemas, loaded once per process; see `schema/cut.ts`. */
export function officialApi(): OpenApiSubset {
  subset ??= JSON.parse(readFileSync(new URL('schema/kubernetes-v1.36.json', import.meta.url), 'utf8')) as OpenApiSubset
  return subset
}

export const definition = (name: string): Schema | undefined => officialApi().definitions[name]
