import type { SimHost } from './host.ts'

/** A sample of what the kubelet, kube-proxy, Flannel, K3s's network policy controller and the portmap plugin add. */
export const NODE_RULES = String.raw`*filter
:FLANNEL-FWD - [0:0]
:KUBE-FIREWALL - [0:0]
:KUBE-FORWARD - [0:0]
-A INPUT -j KUBE-FIREWALL
-A FORWARD -m comment --comment "kubernetes forwarding rules" -j KUBE-FORWARD
-A FORWARD -m comment --comment "KUBE-ROUTER rule to explicitly ACCEPT traffic that comply to network policies" -m mark --mark 0x20000/0x20000 -j ACCEPT
-A FORWARD -m comment --comment "flanneld forward" -j FLANNEL-FWD
-A FLANNEL-FWD -s 10.42.0.0/16 -m comment --comment "flanneld forward" -j ACCEPT
-A KUBE-FORWARD -m conntrack --ctstate INVALID -j DROP
COMMIT
*nat
:CNI-DN-0a1b2c3d4e5f60718293a - [0:0]
:CNI-HOSTPORT-DNAT - [0:0]
:FLANNEL-POSTRTG - [0:0]
:KUBE-SERVICES - [0:0]
:KUBE-SVC-NPX46M4PTMTKRN6Y - [0:0]
-A PREROUTING -m comment --comment "kubernetes service portals" -j KUBE-SERVICES
-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT
-A POSTROUTING -m comment --comment "flanneld masq" -j FLANNEL-POSTRTG
-A CNI-DN-0a1b2c3d4e5f60718293a -p tcp -m tcp --dport 80 -j DNAT --to-destination 10.42.0.7:80
-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \"cbr0\" id: \"5d41402a\"" -m multiport --dports 80 -j CNI-DN-0a1b2c3d4e5f60718293a
-A KUBE-SERVICES -d 10.43.0.1/32 -p tcp -m tcp --dport 443 -j KUBE-SVC-NPX46M4PTMTKRN6Y
COMMIT
`

/** What a running node adds to its host. Neither `kubeadm reset` nor stopping K3s removes it. */
export function startNodeNetwork(host: SimHost): void {
  if (!host.netfilter.save().includes(':KUBE-SERVICES ')) host.netfilter.restore(NODE_RULES, { flush: false })
  host.disk.put('/var/lib/cni/networks/cbr0/last_reserved_ip.0', '10.42.0.7', 0o600)
  host.disk.put('/var/lib/cni/results/cbr0-5d41402a-eth0', '{}', 0o600)
}

/** The first control plane wins kube-vip's election. The address stays on the host if the container is killed. */
export function claimVirtualIp(host: SimHost, manifestDirectory: string): void {
  for (const name of host.disk.names(manifestDirectory)) {
    const manifest = host.disk.text(`${manifestDirectory}/${name}`) ?? ''
    const address = /name: address\s+value: "?([\d.]+)/.exec(manifest)?.[1]
    if (address !== undefined && manifest.includes('/kube-vip:')) host.virtualIps.add(address)
  }
}
