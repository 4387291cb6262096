/**
 * K3s's names for the backends of its embedded Flannel.
 * @see https://docs.k3s.io/networking/basic-network-options
 */
export const K3S_BACKENDS = { vxlan: 'vxlan', 'host-gw': 'host-gw', wireguard: 'wireguard-native' } as const
