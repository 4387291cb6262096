import * as z from 'zod'
import type { Keystore } from './keystore.ts'
import { readStateDocument } from './state-document.ts'

const ImportRecord = z.object({ connection: z.string(), caFingerprint: z.string() })
/** How to reach an imported cluster without its spec. The credentials stay in the user's kubeconfig. */
export type ImportRecord = z.infer<typeof ImportRecord>

/** The file in a cluster's directory. */
export const IMPORT_RECORD = 'imported.json'

/** @param directory - The cluster's directory in the keystore. */
export function readImportRecord(keys: Keystore, directory: string): ImportRecord | undefined {
  return readStateDocument(keys, `${directory}/${IMPORT_RECORD}`, ImportRecord)
}
