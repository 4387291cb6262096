import type { Lan } from '../lan/lan.ts'
import type { Action } from '../executor/action.ts'

/** Covers the renewal itself, ten minutes for the host's lock, and the wait for etcd afterwards. */
const TIMEOUT_MS = 25 * 60_000

export const renewCertificates: Action<'renew-certificates', Lan> = {
  timeoutMs: TIMEOUT_MS,
  check: (step, lan, context) => lan.distribution.renewCertificates.check(step, lan, context),
  apply: (step, lan, context) => lan.distribution.renewCertificates.apply(step, lan, context),
}
