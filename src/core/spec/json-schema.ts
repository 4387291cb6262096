import * as z from 'zod'
import { policyDocument } from '../policy/policy.ts'

/** The prefix of the schemas' `$id`. Nothing is downloaded from this URL. */
const ID = 'https://slipway.dev/schema/v1alpha1'

/** The subset of JSON Schema that the documentation generator reads. */
export interface JsonSchema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly deprecated?: boolean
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

/** The JSON schema of `slipway.policy.yaml`. */
export function policyJsonSchema(): JsonSchema {
  return publishSchema('policy', 'Slipway policy', policyDocument)
}

/** True if the text is a schema file written by any release of Slipway. */
export function isSchemaOfOurs(text: string): boolean {
  return text.includes(`"${ID}/`)
}

/** Converts a document schema to JSON Schema (draft 2020-12). */
export function publishSchema(name: string, title: string, document: z.ZodType): JsonSchema {
  const { $schema, ...schema } = z.toJSONSchema(document, { io: 'input', reused: 'inline' })
  return { $schema, $id: `${ID}/${name}.schema.json`, title, ...schema } as JsonSchema
}
