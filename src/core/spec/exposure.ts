import { isBundled } from '../distributions/index.ts'
import type { AddressRange, ClusterSpec } from './cluster-spec.ts'
import { parseRange } from './ipv4.ts'

/** What assigns addresses to Services of type LoadBalancer. `undefined` if nothing does. */
export function loadBalancerProvider(
  spec: Pick<ClusterSpec, 'kubernetes' | 'network' | 'components'>,
): 'metallb' | 'cilium' | 'servicelb' | undefined {
  const { cni } = spec.network
  if (spec.components.metallb !== undefined) return 'metallb'
  if (cni.kind === 'cilium' && cni.loadBalancer !== undefined) return 'cilium'
  return isBundled(spec, 'servicelb') ? 'servicelb' : undefined
}

/** The address ranges announced for Services, in spec order. */
export function servicePool({
  network,
  components,
}: Pick<ClusterSpec, 'network' | 'components'>): readonly AddressRange[] {
  const { cni } = network
  if (components.metallb !== undefined)
    return components.metallb.addresses.map(parseRange).filter((range) => range !== undefined)
  return cni.kind === 'cilium' ? (cni.loadBalancer?.addresses ?? []) : []
}
