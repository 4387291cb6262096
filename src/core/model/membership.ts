// Which cluster a host's Kubernetes files belong to, for every distribution. Facts are stored, hashed and exchanged
// between releases as they are, so the field keeps its original name, `kubeadm`. Read it only through these functions.

export type Membership = 'none' | 'this-cluster' | 'another'

type Host<M extends Membership = Membership> = { readonly kubeadm: M; readonly joining?: boolean }

/** True if the host has this cluster's Kubernetes files, even from an unfinished join. */
export function isInThisCluster<H extends Host>(host: H | undefined): host is H & Host<'this-cluster'> {
  return host?.kubeadm === 'this-cluster'
}

/** True if the host has another cluster's Kubernetes files or ownership marker. */
export function isInAnotherCluster(host: Host | undefined): boolean {
  return host?.kubeadm === 'another'
}

/** True if the host has no Kubernetes files, or is unreachable. */
export function isInNoCluster(host: Host): boolean {
  return host.kubeadm === 'none'
}

/** True if the host has finished joining this cluster. */
export function hasJoined(host: Host | undefined): boolean {
  return isInThisCluster(host) && host.joining !== true
}
