/** A source of cryptographically secure random bytes and IDs. */
export interface Random {
  bytes(length: number): Uint8Array
  /** URL-safe, at least 120 bits. It never starts with `-`, because users pass a job's ID to `slipway logs`. */
  id(): string
}
