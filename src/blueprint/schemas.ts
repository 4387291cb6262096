import { componentRegistry } from '../../templates/components/index.ts'
import { CLUSTER_SCHEMA_FILE, POLICY_SCHEMA_FILE } from '../core/layout.ts'
import { clusterDocument } from '../core/spec/cluster-document.ts'
import { type JsonSchema, policyJsonSchema, publishSchema } from '../core/spec/json-schema.ts'
import type { Path } from '../core/spec/source-text.ts'
import { supportIn, supportTable, type Verdict } from '../core/spec/support.ts'

const SUPPORT = supportTable(componentRegistry.support)

/** Whether this release supports a value at a path of `cluster.yaml`. Use `*` for list indices and map keys. */
export function supportOf(path: Path, value: unknown): Verdict {
  return supportIn(SUPPORT, path, value)
}

/** The JSON schema of `cluster.yaml`, for editors and the reference page. */
export function clusterJsonSchema(): JsonSchema {
  return publishSchema('cluster', 'Slipway cluster', clusterDocument(componentRegistry.schema))
}

/** The cluster and policy schema files, by repository path. */
export function schemaFiles(): ReadonlyMap<string, string> {
  const text = (schema: JsonSchema): string => `${JSON.stringify(schema, null, 1)}\n`
  return new Map([
    [CLUSTER_SCHEMA_FILE, text(clusterJsonSchema())],
    [POLICY_SCHEMA_FILE, text(policyJsonSchema())],
  ])
}
