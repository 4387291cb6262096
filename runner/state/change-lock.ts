// Keeps `slipway detach` and `slipway maintenance` apart from jobs, rotations and local runs, which share this lock. The
// app's lease cannot do that, because these commands work without the app.
import { Problem } from '../../src/core/base/problem.ts'
import type { Keystore } from './keystore.ts'
import { lockFile } from './process-lock.ts'

/** @throws Problem `cluster.detaching` */
export function lockForChange(keys: Keystore, cluster: string): Disposable {
  const lock = lockFile(keys, `locks/${cluster}`, 'shared')
  if (lock !== undefined) return { [Symbol.dispose]: () => lock.isOpen && lock.close() }
  throw new Problem({
    code: 'cluster.detaching',
    what: `\`slipway detach ${cluster}\` is running`,
    remedy: 'If you decline its prompt, try this again.',
    retry: 'later',
  })
}

/** Returns `undefined` while anything else changes the cluster. */
export function lockOutChanges(keys: Keystore, cluster: string): Disposable | undefined {
  const lock = lockFile(keys, `locks/${cluster}`)
  return lock && { [Symbol.dispose]: () => lock.close() }
}

/** @throws Problem `detach.busy` */
export function lockForDetach(keys: Keystore, cluster: string): Disposable {
  const lock = lockOutChanges(keys, cluster)
  if (lock !== undefined) return lock
  throw new Problem({
    code: 'detach.busy',
    what: `a job, a key rotation or another command is changing ${cluster}`,
    remedy: 'Nothing was changed. Run this again when it has finished.',
    retry: 'later',
  })
}
