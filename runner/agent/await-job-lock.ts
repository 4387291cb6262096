import type { Clock } from '../../src/ports/clock.ts'
import type { Log } from '../../src/ports/log.ts'
import { pending, waitFor } from '../clients/wait-for.ts'
import { tryLockForJob } from '../state/job-lock.ts'
import type { Keystore } from '../state/keystore.ts'

/** Covers a drain and a slow boot, but not a prompt that was left open. */
const WITHIN_MS = 30 * 60_000

/**
 * Waits for a `slipway node reboot` on this machine to end, and keeps the next one from starting.
 * @throws Problem `apply.busy`
 */
export function awaitJobLock(
  { keys, clock, log }: { readonly keys: Keystore; readonly clock: Clock; readonly log: Log },
  cluster: string,
  signal: AbortSignal,
): Promise<Disposable> {
  const progress = (text: string): void => log.info(text, { cluster })
  return waitFor(
    clock,
    { signal, progress, withinMs: WITHIN_MS },
    async () =>
      tryLockForJob(keys, cluster) ??
      pending('the job waits for `slipway node reboot`', {
        code: 'apply.busy',
        what: `\`slipway node reboot\` has held ${cluster} for ${WITHIN_MS / 60_000} minutes`,
        remedy: "Let it finish on the runner's machine, or stop it with Ctrl-C.",
        next: 'apply',
      }),
  )
}
