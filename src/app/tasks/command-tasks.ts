import * as z from 'zod'
import { StoredRepo } from '../state/document-parts.ts'

/** Runs the commands of a comment that no webhook reported. */
export const RUN_MISSED_COMMAND = {
  name: 'run-missed-command',
  key: z.object({ repo: StoredRepo, number: z.int(), id: z.string(), writtenAt: z.string() }),
}
