import { getOwn } from '../../base/records.ts'
import { k3sVersion } from '../../catalog/catalog.ts'
import { bareVersion } from '../../catalog/kubernetes-version.ts'
import { isMember, type MachineView, type PlanContext } from '../../planning/context.ts'
import { needsUpgrade } from '../../planning/needs-upgrade.ts'
import type { K3s } from '../../spec/cluster-spec.ts'
import type { Distribution } from '../distribution.ts'
import { agentTokenNotes } from './agent-token.ts'
import { checkDatastore, checkImmutableSettings } from './immutable-settings.ts'
import { joinStep, nodeInterface } from './join-step.ts'
import {
  checkEndpointStays,
  checkVirtualIpChange,
  k3sEndpoint,
  kubeVipNotes,
  planOutdatedEndpoints,
} from './plan-endpoint.ts'
import { planRepairs } from './plan-repairs.ts'
import { checkNodeAddress, keyExpiryNotes, planTailnet } from './plan-tailnet.ts'
import { k3sSpec } from './spec.ts'

/** @see https://docs.k3s.io/cli/agent (`lb-server-port`) */
const API_PROXY_PORT = 6444
/** @see https://github.com/tailscale/tailscale/issues/246 */
const TAILSCALE_MTU = 1280

export const k3s: Distribution<K3s> = {
  title: 'K3s',
  spec: k3sSpec,
  resolveVersion: k3sVersion,
  matchesKubelet: (version) => version.includes('+k3s'),
  bundles: ({ disable }, addon) => addon === 'flannel' || !disable.includes(addon),
  usesNodeVpn: ({ tailnet }) => tailnet !== undefined,
  environment: ({ tailnet }) => ({
    localApiServer: { host: '127.0.0.1', port: API_PROXY_PORT },
    hasNvidiaRuntimeClass: true,
    ...(tailnet === undefined ? {} : { nodeMtu: TAILSCALE_MTU, vpnRange: tailnet.cidr }),
  }),
  preflight: (context) => [
    ...checkDatastore(context),
    ...checkVirtualIpChange(context),
    ...checkEndpointStays(context),
  ],
  checkImmutableSettings,
  checkNodeAddress,
  notes: (context) => [...keyExpiryNotes(context), ...agentTokenNotes(context), ...kubeVipNotes(context)],
  describePreparation,
  planNodeNetwork(context, draft) {
    planTailnet(context, draft)
    planOutdatedEndpoints(context, draft)
  },
  initStep: (context, view, fields) => ({
    kind: 'init-k3s',
    ...fields,
    config: getOwn(context.blueprint.k3s ?? {}, view.machine.name)?.init ?? {},
    ...nodeInterface(context, view),
  }),
  joinStep,
  // K3s is a single binary, which `prepare-host` replaces and restarts.
  planUpgrade: (_context, _draft, _view, { after }) => after,
  planControlPlane() {
    // kube-vip is part of the servers' host recipe.
  },
  planRepairs,
  endpoint: k3sEndpoint,
  certificates: {
    renewedRoles: ['control-plane', 'worker'],
    renewalStep: (common, role) => ({ ...common, k3s: role === 'control-plane' ? 'server' : 'agent' }),
    describeRenewal: (role) =>
      role === 'control-plane'
        ? 'K3s restarts to renew them; its API server is briefly unavailable, and pods keep running'
        : 'K3s restarts to renew them; pods keep running',
    // A server does not finish starting until it reaches a majority, but it renews its certificates before that.
    recovery: () => 'towards-quorum',
    workerRecovery: "That plan renews the agents' certificates",
    caRotationGuide: 'https://docs.k3s.io/cli/certificate',
  },
  removal: {
    // A running server whose etcd member was removed joins etcd again.
    mustStop: ({ role }) => role === 'control-plane',
    describeNodeReset: (kubernetes) => `K3s is removed from the host${tailnetAfterReset(kubernetes)}`,
    describeHostReset: (kubernetes) =>
      `K3s and Slipway's files are removed; packages and local-path volumes stay${tailnetAfterReset(kubernetes)}`,
  },
}

function describePreparation(context: PlanContext, view: MachineView): string {
  const { version } = context.spec.kubernetes
  if (!isMember(view)) return `K3s ${version} installed, not yet started`
  if (needsUpgrade(context, view)) {
    const from = bareVersion(view.node?.kubeletVersion ?? '')
    return from === version ? `K3s ${version}: interrupted upgrade resumes` : `K3s ${from} → ${version}: it restarts`
  }
  return view.host.state === 'present'
    ? 'host or K3s settings changed: K3s restarts if its own settings differ'
    : 'unreachable at the last refresh: host and K3s settings are checked, and K3s restarts if its own differ'
}

function tailnetAfterReset({ tailnet }: K3s): string {
  if (tailnet === undefined) return ''
  return tailnet.connection === undefined
    ? '; it stays in the tailnet'
    : "; it leaves the tailnet if it joined with the runner's key"
}
