/** The kubelet's default `maxPods`. */
export const KUBELET_PODS = 110
