import { Problem } from '../../src/core/base/problem.ts'
import type { Keystore } from './keystore.ts'
import { mayBePresent } from './presence.ts'

/** A file of this name in the state directory stops the runner before its next step, whatever the app requests. */
const STOP_FILE = 'stop'
const POLL_INTERVAL_MS = 1_000

/** The problem to report if the stop file exists. */
export function emergencyStop(keys: Keystore): Problem | undefined {
  const file = keys.path(STOP_FILE)
  if (!mayBePresent(file)) return undefined
  return new Problem({
    code: 'runner.emergency-stop',
    what: `the stop file ${file} exists`,
    remedy: 'Remove it to let this runner work again.',
    retry: 'later',
  })
}

/** Watches for the stop file until disposed. The signal aborts with the problem, immediately if the file exists. */
export function watchEmergencyStop(keys: Keystore): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController()
  const check = (): void => {
    const problem = emergencyStop(keys)
    if (problem !== undefined) controller.abort(problem)
  }
  check()
  const timer = setInterval(check, POLL_INTERVAL_MS)
  return { signal: controller.signal, [Symbol.dispose]: () => clearInterval(timer) }
}
