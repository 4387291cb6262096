import { isProblem, Problem } from '../../../src/core/base/problem.ts'
import { formatEndpoint } from '../../../src/core/model/steps/endpoint.ts'
import { endpointOf, endpointUrl, withServerUrl } from '../../clients/kubeconfig.ts'
import type { Action } from '../../executor/action.ts'
import { awaitKubelet } from '../../host/kubelet-alive.ts'
import { assertVipFree } from '../../host/virtual-ip.ts'
import type { Lan } from '../../lan/lan.ts'
import { readRecord, writeRecord } from '../gitops/record.ts'
import { apiErrorAt } from './await-endpoint.ts'

/** The entry in Slipway's record that exists during a move. It lists the old endpoints and the new one. */
const MOVE_RECORD = 'endpoint.move'
const HEARTBEAT_WITHIN_MS = 3 * 60_000

/** The endpoints of an unfinished move, as `host:port`. */
export function recordedEndpoints(record: ReadonlyMap<string, string>): readonly string[] {
  return record.get(MOVE_RECORD)?.split(' ') ?? []
}

export const beginEndpointMove: Action<'begin-endpoint-move', Lan> = {
  timeoutMs: 5 * 60_000,
  async check({ from, endpoint }, lan) {
    const recorded = recordedEndpoints(await readRecord(await lan.kube()))
    return [...from, formatEndpoint(endpoint)].every((one) => recorded.includes(one)) ? 'done' : 'needed'
  },
  async apply({ from, endpoint, virtualIp }, lan) {
    if (virtualIp !== undefined) await assertVipFreeOrOurs(lan)
    await writeRecord(await lan.kube(), { [MOVE_RECORD]: [...from, formatEndpoint(endpoint)].join(' ') })
  },
}

/**
 * The cluster itself has the address after a restore, or if another runner has made the move.
 * @throws Problem `host.address-in-use`
 */
export async function assertVipFreeOrOurs(lan: Lan): Promise<void> {
  try {
    await assertVipFree(lan)
  } catch (error) {
    if (!isProblem(error, 'host.address-in-use') || (await apiErrorAt(lan.spec.endpoint, lan)) !== undefined)
      throw error
  }
}

export const finishEndpointMove: Action<'finish-endpoint-move', Lan> = {
  timeoutMs: 10 * 60_000,
  async check({ endpoint }, lan) {
    const isSwitched = formatEndpoint(endpointOf(storedKubeconfig(lan))) === formatEndpoint(endpoint)
    return isSwitched && recordedEndpoints(await readRecord(await lan.kube())).length === 0 ? 'done' : 'needed'
  },
  async apply({ cluster, endpoint, nodes }, lan, context) {
    await Promise.all(nodes.map((node) => awaitKubelet(node, lan, context, HEARTBEAT_WITHIN_MS)))
    const server = endpointUrl(endpoint)
    // The runner never gives up a server that responds for one that does not.
    await (await lan.kube(server)).version()
    lan.keys.recordKubeconfig(withServerUrl(storedKubeconfig(lan), server))
    context.warn?.(
      `The API endpoint is now ${formatEndpoint(endpoint)}. Fetch your kubeconfig again: \`slipway kubeconfig ${cluster}\``,
    )
    await writeRecord(await lan.kube(), { [MOVE_RECORD]: null })
  },
}

function storedKubeconfig({ keys }: Lan): string {
  const kubeconfig = keys.kubeconfig()
  if (kubeconfig !== undefined) return kubeconfig
  throw new Problem({ code: 'kube.no-credentials', what: 'the runner has no admin kubeconfig', retry: 'later' })
}
