/** What K3s calls the back ends of the Flannel that it has inside. @see https://docs.k3s.io/networking/basic-network-options */
export const K3S_BACKENDS = { vxlan: 'vxlan', 'host-gw': 'host-gw', wireguard: 'wireguard-native' } as const
