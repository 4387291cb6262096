import * as z from 'zod'
import { CLUSTER_SCHEMA_FILE, POLICY_SCHEMA_FILE } from '../layout.ts'
import { policyDocument } from '../policy/policy.ts'
import { clusterDocument } from './cluster-document.ts'

/** Names the schemas; nothing is fetched from there. */
const ID = 'https://slipway.dev/schema/v1alpha1'

/** A JSON schema as far as the generator and the reference read it. */
export interface JsonSchema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly default?: unknown
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly pattern?: string
  readonly minimum?: number
  readonly maximum?: number
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly required?: readonly string[]
  readonly additionalProperties?: boolean | JsonSchema
  readonly propertyNames?: JsonSchema
  readonly items?: JsonSchema
  readonly anyOf?: readonly JsonSchema[]
  readonly oneOf?: readonly JsonSchema[]
}

/** The JSON schema (draft 2020-12) of what a person writes in `cluster.yaml`: for editors, and for the reference page. */
export function clusterJsonSchema(): JsonSchema {
  return published('cluster', 'Slipway cluster', clusterDocument)
}

/** Likewise of `slipway.policy.yaml`. */
export function policyJsonSchema(): JsonSchema {
  return published('policy', 'Slipway policy', policyDocument)
}

/** Both as files, by their path in a repository. */
export function schemaFiles(): ReadonlyMap<string, string> {
  const text = (schema: JsonSchema): string => `${JSON.stringify(schema, null, 1)}\n`
  return new Map([
    [CLUSTER_SCHEMA_FILE, text(clusterJsonSchema())],
    [POLICY_SCHEMA_FILE, text(policyJsonSchema())],
  ])
}

/** Whether a text is one of {@link schemaFiles}, of whichever release. */
export function isSchemaOfOurs(text: string): boolean {
  return text.includes(`"${ID}/`)
}

function published(name: string, title: string, document: z.ZodType): JsonSchema {
  const { $schema, ...schema } = z.toJSONSchema(document, { io: 'input', reused: 'inline' })
  return { $schema, $id: `${ID}/${name}.schema.json`, title, ...schema } as JsonSchema
}
