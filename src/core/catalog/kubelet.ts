/** The kubelet's default `maxPods`. */
export const KUBELET_PODS = 110

/** The controller manager's default prefix length of a node's IPv4 pod CIDR. */
export const NODE_PREFIX = 24

/** The kubelet's unauthenticated port, if the spec opens it. */
export const READ_ONLY_PORT = 10_255

/** The link-local address of NodeLocal DNSCache. It is the one that Kubespray uses. */
export const NODE_LOCAL_DNS = '169.254.25.10'

/** Tells the container runtime, and through it the kubelet, that the node has Flannel's pod network. */
export const FLANNEL_CNI_FILE = '/etc/cni/net.d/10-flannel.conflist'
