import { formatEndpoint, parseEndpoint } from '../../model/steps/endpoint.ts'
import type { BuiltSpec, Kubeadm } from '../../spec/cluster-spec.ts'
import type { EndpointRules } from '../distribution.ts'
import { planKubeVipDuringMove } from './plan-kube-vip.ts'

/**
 * kubeadm has no command for a new endpoint, so these steps change each place in which it wrote the old one.
 * @see https://github.com/kubernetes/kubeadm/issues/1955
 */
export const kubeadmEndpoint: EndpointRules<Kubeadm> = {
  planServing(context, draft, move) {
    const { spec } = context
    for (const { name, role, target, mark } of move.nodes)
      if (role === 'control-plane')
        draft.add({
          id: `certify-endpoint/${name}`,
          step: { kind: 'certify-endpoint', target, mark, cluster: spec.name, host: move.to.host, names: names(spec) },
          after: draft.ids('certify-endpoint').slice(-1),
          machine: name,
          impact: 'live',
          summary: `${move.to.host} is added to the API server's certificate, without a restart`,
        })
    planKubeVipDuringMove(context, draft, move)
  },
  planClients({ spec }, draft, { from, to: endpoint, nodes }) {
    const to = formatEndpoint(endpoint)
    for (const { name, role, target, mark } of nodes) {
      // A control plane's kubelet stays with its own API server.
      const restarts = role === 'worker' || from.some((one) => parseEndpoint(one).host !== target.address)
      const kubelet = restarts ? '; the kubelet restarts if it used the old endpoint' : ''
      draft.add({
        id: `switch-endpoint/${name}`,
        step: { kind: 'switch-endpoint', target, mark, cluster: spec.name, role, endpoint },
        after: draft.ids('switch-endpoint').slice(-1),
        machine: name,
        impact: restarts ? 'restart' : 'live',
        summary:
          role === 'worker'
            ? `the kubelet restarts to use ${to}; pods keep running`
            : `admin.conf uses ${to}${kubelet}`,
      })
    }
    draft.add({
      id: `store-endpoint/${spec.name}`,
      step: {
        kind: 'store-endpoint',
        cluster: spec.name,
        endpoint,
        names: names(spec),
        nodes: nodes.map(({ role, target }) => ({ role, target })),
      },
      after: draft.leaves,
      impact: 'live',
      summary: `joins, upgrades and kube-proxy use ${to}`,
    })
  },
}

function names({ endpoint }: BuiltSpec): readonly string[] {
  return [...new Set([endpoint.host, ...endpoint.certSANs])]
}
