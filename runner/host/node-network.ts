import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { shellScript } from './shell-script.ts'

export const CLEAN_NODE_NETWORK = shellScript('host/scripts/clean-node-network.sh')

/** The address that kube-vip may have added to a host, or an empty string. */
export function virtualIp({ endpoint }: ClusterSpec): string {
  return endpoint.keptBy === 'kube-vip' ? endpoint.host : ''
}
