import type { Action } from '../../executor/action.ts'
import { inspectionFailure, outputField, runScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'

const INSPECT_TIMEOUT_MS = 60_000
/** The script waits up to ten minutes for the K3s lock. */
const TIMEOUT_MS = 12 * 60_000

const INSPECT = shellScript('distributions/k3s/scripts/service/inspect.sh')
const START = shellScript('distributions/k3s/scripts/service/start.sh')

export const startStoppedServer: Action<'start-k3s', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check({ target }, lan, { signal }) {
    const stdout = await runScript(lan, target, INSPECT, {
      timeoutMs: INSPECT_TIMEOUT_MS,
      signal,
      failure: inspectionFailure(target.machine),
    })
    return outputField(stdout, 'stopped') === 'no' ? 'done' : 'needed'
  },
  async apply({ target, mark }, lan, { signal }) {
    await runScript(lan, target, START, {
      timeoutMs: TIMEOUT_MS,
      signal,
      mark,
      failure: {
        operation: `starting K3s on ${target.machine}`,
        code: 'k3s.start',
        remedy: `Check \`journalctl -u k3s\` on ${target.machine}.`,
        next: 'apply',
      },
    })
  },
}
