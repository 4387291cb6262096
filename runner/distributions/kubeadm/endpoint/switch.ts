import type { Step } from '../../../../src/core/model/step.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'
import { endpointUrl } from '../../../clients/kubeconfig.ts'
import type { Action, ActionContext } from '../../../executor/action.ts'
import { awaitKubelet } from '../../../host/kubelet-alive.ts'
import { outputField, readScript, runScript } from '../../../host/run-script.ts'
import { shellScript } from '../../../host/shell-script.ts'
import type { Lan } from '../../../lan/lan.ts'
import { API_PORT } from '../../../../src/core/model/steps/endpoint.ts'

const TIMEOUT_MS = 10 * 60_000
const INSPECT_TIMEOUT_MS = 60_000
const HEARTBEAT_WITHIN_MS = 3 * 60_000

const INSPECT = shellScript('distributions/kubeadm/scripts/endpoint/inspect-kubeconfigs.sh')
const SWITCH = shellScript('distributions/kubeadm/scripts/endpoint/switch.sh')

type Client = Pick<Step<'switch-endpoint'>, 'target' | 'role' | 'endpoint'>

export const switchEndpoint: Action<'switch-endpoint', Lan> = {
  timeoutMs: TIMEOUT_MS,
  check: async (step, lan, context) => ((await isSwitched(step, lan, context)) ? 'done' : 'needed'),
  async apply(step, lan, context) {
    const { machine } = step.target
    const stdout = await runScript(lan, step.target, SWITCH, {
      timeoutMs: TIMEOUT_MS,
      signal: context.signal,
      mark: step.mark,
      parameters: parameters(step),
      failure: {
        operation: `switching ${machine} to the new endpoint`,
        code: 'kubeadm.endpoint',
        remedy: `Fix the reported error or check \`journalctl -u kubelet\` on ${machine}.`,
        next: 'apply',
      },
    })
    if (outputField(stdout, 'restarted') === 'yes') await awaitKubelet(machine, lan, context, HEARTBEAT_WITHIN_MS)
  },
}

/** True if the node's kubeconfigs name the endpoint, and its kubelet has read its own. */
export async function isSwitched(client: Client, lan: Lan, { signal }: ActionContext): Promise<boolean> {
  const options = { timeoutMs: INSPECT_TIMEOUT_MS, signal, parameters: parameters(client) }
  return outputField(await readScript(lan, client.target, INSPECT, options), 'switched') === 'yes'
}

/** The URL of the API server on a control plane. */
export function ownServer({ address }: SshTarget): string {
  return endpointUrl({ host: address, port: API_PORT })
}

function parameters({ target, role, endpoint }: Client): Readonly<Record<string, string>> {
  return { SERVER: endpointUrl(endpoint), OWN_SERVER: role === 'control-plane' ? ownServer(target) : '' }
}
