import { formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'
import { endpointUrl } from '../../clients/kubeconfig.ts'
import type { Action } from '../../executor/action.ts'
import { awaitKubelet } from '../../host/kubelet-alive.ts'
import { outputField, readScript, runScript } from '../../host/run-script.ts'
import { shellScript } from '../../host/shell-script.ts'
import type { Lan } from '../../lan/lan.ts'
import { AGENT_BACK_WITHIN_MS } from './guard-restart.ts'

const INSPECT_TIMEOUT_MS = 60_000
/** An agent gets ten minutes to restart. */
const SWITCH_TIMEOUT_MS = 12 * 60_000

const INSPECT = shellScript('distributions/k3s/scripts/endpoint/inspect.sh')
const SWITCH = shellScript('distributions/k3s/scripts/endpoint/switch.sh')

export const switchK3sEndpoint: Action<'switch-k3s-endpoint', Lan> = {
  timeoutMs: SWITCH_TIMEOUT_MS + AGENT_BACK_WITHIN_MS,
  async check({ target, endpoint }, lan, { signal }) {
    const stdout = await readScript(lan, target, INSPECT, { timeoutMs: INSPECT_TIMEOUT_MS, signal })
    return ['', formatEndpoint(endpoint)].includes(outputField(stdout, 'server').toLowerCase()) ? 'done' : 'needed'
  },
  async apply({ target, mark, endpoint, restart }, lan, context) {
    const { machine } = target
    const { kubectl } = lan.distribution.nodes
    await runScript(lan, target, SWITCH, {
      timeoutMs: SWITCH_TIMEOUT_MS,
      signal: context.signal,
      mark,
      parameters: { SERVER: endpointUrl(endpoint), KUBECTL: kubectl, RESTART: restart ? 'yes' : 'no' },
      failure: {
        operation: `switching ${machine} to the new endpoint`,
        code: 'k3s.endpoint',
        remedy: `Fix the reported error and check that ${machine} can reach ${formatEndpoint(endpoint)}.`,
        next: 'apply',
      },
    })
    if (restart) await awaitKubelet(machine, lan, context, AGENT_BACK_WITHIN_MS)
  },
}
