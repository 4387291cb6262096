/**
 * The result of a read. `absent` means that the read succeeded and found nothing. `unknown` means that it failed or was
 * never made, so a decision must not treat it as `absent`.
 */
export type Observed<T, Reason = string> =
  | { readonly state: 'present'; readonly value: T }
  | { readonly state: 'absent' }
  | { readonly state: 'unknown'; readonly reason: Reason }
