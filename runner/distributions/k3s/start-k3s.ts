import { yamlDocument } from '../../../src/core/gitops/manifest.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { endpointUrl, withServerUrl } from '../../clients/kubeconfig.ts'
import { KUBE_VIP_IMAGE } from '../../../templates/machines/common/kube-vip.ts'
import type { ActionContext } from '../../executor/action.ts'
import { adminKubeconfigIn } from '../../host/admin-kubeconfig.ts'
import { runScript } from '../../host/run-script.ts'
import type { Lan } from '../../lan/lan.ts'
import type { K3sTokens } from './tokens.ts'
import { shellScript } from '../../host/shell-script.ts'

/** Covers image pulls over a slow connection, joining etcd, and the wait for the API server or kubelet. */
export const START_TIMEOUT_MS = 25 * 60_000

const START_K3S = shellScript('distributions/k3s/scripts/start.sh')

interface StartOptions {
  readonly role: 'server' | 'agent'
  readonly tokens: K3sTokens
  /** Restart K3s even if no file changed. */
  readonly restart: boolean
  readonly restoring?: boolean
}

/**
 * Starts K3s on a host of this cluster.
 * @returns A server's admin kubeconfig, pointing at the cluster endpoint. Empty for an agent.
 */
export async function startK3s(
  { kind, target, mark, config, endpoint, nodeInterface = '' }: Step<'init-k3s' | 'join-k3s'>,
  { role, tokens, restart, restoring = false }: StartOptions,
  lan: Lan,
  context: ActionContext,
): Promise<string> {
  const { machine } = target
  const stdout = await runScript(lan, target, START_K3S, {
    timeoutMs: START_TIMEOUT_MS,
    signal: context.signal,
    mark,
    parameters: {
      ROLE: role,
      FIRST: kind === 'init-k3s' ? 'yes' : 'no',
      CNI: lan.spec.network.cni.kind,
      CONFIG: yamlDocument(config).trimEnd(),
      NODE_INTERFACE: nodeInterface,
      TOKEN: tokens.token,
      AGENT_TOKEN: tokens.agentToken ?? '',
      RESTART: restart ? 'yes' : 'no',
      RESTORING: restoring ? 'yes' : 'no',
      KUBE_VIP: role === 'server' && lan.spec.endpoint.keptBy === 'kube-vip' ? KUBE_VIP_IMAGE : '',
    },
    failure: {
      operation: `starting K3s on ${machine}`,
      code: 'k3s.start',
      remedy: `Fix the reported error and check that ${machine} can reach ${endpoint.host}:${endpoint.port}.`,
      next: 'apply',
    },
  })
  return withServerUrl(adminKubeconfigIn(stdout), endpointUrl(endpoint))
}
