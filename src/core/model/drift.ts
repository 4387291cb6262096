import * as z from 'zod'
import { type Infer, Timestamp } from '../base/stored.ts'

/** One way in which a cluster differs from its applied spec, described as the change that corrects it. */
const Difference = z.object({
  /** Absent for a cluster-wide difference. */
  machine: z.string().exactOptional(),
  summary: z.string(),
  /** How to keep the difference instead, without a final period. */
  keep: z.string().exactOptional(),
})
export type Difference = Infer<typeof Difference>

export const Drift = z.object({
  /** When the first differing facts arrived. It stays the same until the cluster matches its spec again. */
  since: Timestamp,
  differences: z.array(Difference),
})
export type Drift = Infer<typeof Drift>

/** For example `w-1: start the VM`. */
export function describeDifference({ machine, summary, keep }: Difference): string {
  const change = keep === undefined ? summary : `${summary}. ${keep}.`
  return machine === undefined ? change : `${machine}: ${change}`
}
