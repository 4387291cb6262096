import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { Lan } from '../lan/lan.ts'
import type { ActionContext } from '../executor/action.ts'
import { inspectionFailure, runScript } from './run-script.ts'

const PROBE_TIMEOUT_MS = 60_000
const PROBE = '[ -e /var/lib/slipway/joined ] && echo joined=yes || echo joined=no\n'

/** Whether the host has the marker of a completed join. */
export async function isJoined(target: SshTarget, lan: Lan, context: ActionContext): Promise<boolean> {
  const stdout = await runScript(lan, target, PROBE, {
    timeoutMs: PROBE_TIMEOUT_MS,
    signal: context.signal,
    failure: inspectionFailure(target.machine),
    lastLine: /^joined=/m,
  })
  return stdout.includes('joined=yes')
}
