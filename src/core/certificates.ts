/**
 * Certificates of kubeadm and K3s last a year and every upgrade renews them. A month before their end there is time for
 * several tries, and for somebody who is on holiday. K3s renews at a start what has less than 120 days left, 90 in older
 * releases, so that a restart then is never in vain.
 * @see https://docs.k3s.io/cli/certificate
 */
export const RENEW_BEFORE_DAYS = 30

/** Authorities last ten years and nothing renews them: what they sign from then on would outlive them. */
export const CA_EXPIRY_WARNING_DAYS = 365

const DAY_MS = 86_400_000

/** Whole days from a moment to the beginning of a day. @param day - `2026-12-10` @param now - Epoch milliseconds. */
export function daysUntil(day: string, now: number): number {
  return Math.floor((Date.parse(`${day}T00:00:00.000Z`) - now) / DAY_MS)
}
