// Keeps a job and `slipway node reboot` apart, so that they never take two nodes down at once. The app's lease cannot do
// that, because the command works without the app.
import { Problem } from '../../src/core/base/problem.ts'
import type { Keystore } from './keystore.ts'
import { lockFile } from './process-lock.ts'

/** `undefined` while a command holds the cluster. */
export function tryLockForJob(keys: Keystore, cluster: string): Disposable | undefined {
  const lock = lockFile(keys, `locks/${cluster}.job`, 'shared')
  return lock && { [Symbol.dispose]: () => lock.close() }
}

/** Makes this machine's runner wait with the cluster's next job. @throws Problem `apply.busy` if it is running one. */
export function lockOutJobs(keys: Keystore, cluster: string): Disposable {
  const lock = lockFile(keys, `locks/${cluster}.job`)
  if (lock !== undefined) return { [Symbol.dispose]: () => lock.close() }
  throw new Problem({
    code: 'apply.busy',
    what: `the runner is running a job for ${cluster}`,
    remedy: 'Nothing was changed. Run this again when the job has finished.',
    retry: 'later',
  })
}
