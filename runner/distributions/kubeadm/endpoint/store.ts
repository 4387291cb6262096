import { listNames } from '../../../../src/core/base/name-list.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import { isRecord, textAt, valueAt } from '../../../../src/core/base/records.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import type { KubeApi, ObjectRef } from '../../../clients/kube-api.ts'
import { endpointUrl, withServerUrl } from '../../../clients/kubeconfig.ts'
import { waitFor } from '../../../clients/wait-for.ts'
import { NOT_FOUND, pendingRollout, rolloutFaults } from '../../../cluster/gitops/installed-workloads.ts'
import { endpointPatch, KUBEADM_CONFIG } from '../../../cluster/kubeadm-config.ts'
import type { Action, ActionContext } from '../../../executor/action.ts'
import type { Lan } from '../../../lan/lan.ts'
import { isSwitched } from './switch.ts'

const CLUSTER_INFO = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'kube-public', name: 'cluster-info' }
const PROXY_CONFIG = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'kube-system', name: 'kube-proxy' }
const PROXY = { ...PROXY_CONFIG, apiVersion: 'apps/v1', kind: 'DaemonSet' }
/** Set on kube-proxy's ConfigMap together with its server. The pods restart when their template gets the same value. */
const ANNOTATION = 'slipway.dev/endpoint'

type Store = Step<'store-endpoint'>
type Patch = Readonly<Record<string, unknown>>

/** The objects that name the endpoint, in the order in which they change. A patch is `undefined` if it is not needed. */
const OBJECTS: readonly (readonly [ObjectRef, (kube: KubeApi, step: Store) => Promise<Patch | undefined>])[] = [
  [KUBEADM_CONFIG, (kube, { endpoint, names }) => endpointPatch(kube, endpoint, names)],
  [CLUSTER_INFO, clusterInfoPatch],
  [PROXY_CONFIG, proxyConfigPatch],
  [PROXY, proxyRestartPatch],
]

export const storeEndpoint: Action<'store-endpoint', Lan> = {
  timeoutMs: 15 * 60_000,
  async check(step, lan, context) {
    const kube = await lan.kube()
    for (const [, patchOf] of OBJECTS) if ((await patchOf(kube, step)) !== undefined) return 'needed'
    if ((await unswitchedNodes(step, lan, context)).length > 0) return 'needed'
    return (await proxyRollout(lan)) === undefined ? 'done' : 'needed'
  },
  async apply(step, lan, context) {
    // The run skips the steps of an optional machine that goes offline.
    const unswitched = await unswitchedNodes(step, lan, context)
    if (unswitched.length > 0)
      throw new Problem({
        code: 'kubeadm.endpoint',
        what: `the old endpoint is still in use on ${listNames(unswitched)}`,
        remedy: 'Keep every node online until the move has finished.',
        next: 'apply',
        retry: 'later',
      })
    const kube = await lan.kube()
    for (const [ref, patchOf] of OBJECTS) {
      const patch = await patchOf(kube, step)
      if (patch !== undefined) await kube.patch(ref, patch)
    }
    await waitFor(lan.clock, context, () => proxyRollout(lan))
  },
}

async function unswitchedNodes({ nodes, endpoint }: Store, lan: Lan, context: ActionContext): Promise<string[]> {
  const switched = await Promise.all(nodes.map((node) => isSwitched({ ...node, endpoint }, lan, context)))
  return nodes.filter((_, index) => switched[index] !== true).map(({ target }) => target.machine)
}

/**
 * A joining node reads its server here. The signatures of the old text are removed with it, so that a join waits for the
 * controller manager to sign the new one.
 */
async function clusterInfoPatch(kube: KubeApi, { endpoint }: Store): Promise<Patch | undefined> {
  const data = valueAt(await kube.get(CLUSTER_INFO), 'data')
  const current = textAt(data, 'kubeconfig')
  const kubeconfig = withServerUrl(current, endpointUrl(endpoint))
  if (!isRecord(data) || kubeconfig === current) return undefined
  const signatures = Object.keys(data).filter((key) => key.startsWith('jws-kubeconfig-'))
  return { data: { ...Object.fromEntries(signatures.map((key) => [key, null])), kubeconfig } }
}

async function proxyConfigPatch(kube: KubeApi, { endpoint }: Store): Promise<Patch | undefined> {
  const server = endpointUrl(endpoint)
  const current = textAt(await kube.get(PROXY_CONFIG), 'data', 'kubeconfig.conf')
  const kubeconfig = withServerUrl(current, server)
  if (kubeconfig === current) return undefined
  return { metadata: { annotations: { [ANNOTATION]: server } }, data: { 'kubeconfig.conf': kubeconfig } }
}

async function proxyRestartPatch(kube: KubeApi): Promise<Patch | undefined> {
  const server = (await kube.get(PROXY_CONFIG))?.metadata.annotations?.[ANNOTATION]
  const proxy = await kube.get(PROXY)
  const running = valueAt(proxy, 'spec', 'template', 'metadata', 'annotations', ANNOTATION)
  if (proxy === undefined || server === undefined || server === running) return undefined
  return { spec: { template: { metadata: { annotations: { [ANNOTATION]: server } } } } }
}

/** Returns `undefined` once kube-proxy has rolled out, or if Cilium replaces it. */
async function proxyRollout(lan: Lan): Promise<ReturnType<typeof pendingRollout> | undefined> {
  const nodes = await (await lan.kube()).list('v1', 'Node')
  const faults = (await rolloutFaults([PROXY], nodes, 'none', lan)).filter(({ reason }) => reason !== NOT_FOUND)
  return faults.length === 0 ? undefined : pendingRollout(faults, nodes)
}
