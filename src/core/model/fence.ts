/**
 * The number of the next lease of a cluster: the seconds since 1970, or one more than before. Hosts refuse a lower one than
 * they have seen and outlive whoever counts, so a count that was lost, or is another one, must not begin below it.
 * @param last - Of the lease before; 0 when nobody knows of one.
 * @param now - Epoch milliseconds.
 */
export function nextFence(last: number, now: number): number {
  return Math.max(last + 1, Math.floor(now / 1_000))
}
