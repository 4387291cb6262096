/** Machines per name range; a spec allows up to 256. */
const RANGE = 250

/**
 * The spec of a Proxmox cluster with this many machines, one of which is the control plane.
 * @param variant - From 0 to 90. Specs of different variants share no address and no VM ID.
 */
export function clusterText(nodes: number, variant = 0): string {
  const network = `10.${4 + variant}`
  const idOffset = variant * 10_000
  const ranges = Array.from({ length: Math.ceil((nodes - 1) / RANGE) }, (_, i) => {
    const count = Math.min(RANGE, nodes - 1 - i * RANGE)
    return `    - { name: 'w${i}-{1..${count}}', role: worker, provider: pve, node: pve1, id: ${idOffset + 1000 + i * RANGE}.., address: ${network}.${i + 1}.1../16, cores: 4, memory: 8GiB, disk: 60GiB }`
  })
  return `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36 }
  network:
    pods: 10.240.0.0/12
    services: 10.96.0.0/16
    cni: { kind: flannel }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: ${network}.0.1 }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: ${idOffset + 400}, address: ${network}.0.11/16, cores: 4, memory: 8GiB, disk: 40GiB }
${ranges.join('\n')}
  gitops: { engine: flux }
`
}
