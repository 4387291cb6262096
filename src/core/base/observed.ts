/**
 * The result of a read. `absent` means that the read succeeded and found nothing. `unknown` means that it failed or was
 * never made, so a decision must not treat it as `absent`.
 */
export type Observed<T, Reason = string> =
  | { readonly state: 'present'; readonly value: T }
  | { readonly state: 'absent' }
  | { readonly state: 'unknown'; readonly reason: Reason }

/** For a caller that does the same, usually nothing, whether the value is absent or unknown. */
export function ifPresent<T>(observed: Observed<T, unknown>): T | undefined {
  return observed.state === 'present' ? observed.value : undefined
}
