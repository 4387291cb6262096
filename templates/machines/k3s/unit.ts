import { NODE_ADDRESS_FILE } from '../../../src/core/distributions/k3s/tailnet.ts'
import type { HostFixes } from '../host-fixes.ts'

/**
 * The unit of K3s as upstream's installer writes it. Everything is said in `config.yaml`: an option on the command line
 * would replace whole lists of the file.
 * @see https://github.com/k3s-io/k3s/blob/master/install.sh (create_systemd_service_file)
 */
export function k3sUnit(role: 'server' | 'agent', fixes: HostFixes): string {
  const name = role === 'server' ? 'k3s' : 'k3s-agent'
  return `[Unit]
Description=Lightweight Kubernetes
Documentation=https://k3s.io
Wants=network-online.target
After=network-online.target

[Install]
WantedBy=multi-user.target

[Service]
Type=${role === 'server' || fixes.has('k3s-agent-notify') ? 'notify' : 'exec'}
EnvironmentFile=-/etc/default/%N
EnvironmentFile=-/etc/sysconfig/%N
EnvironmentFile=-/etc/systemd/system/${name}.service.env
KillMode=process
Delegate=yes
User=root
LimitNOFILE=1048576
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
TimeoutStartSec=0
Restart=always
RestartSec=5s
ExecStartPre=-/sbin/modprobe br_netfilter
ExecStartPre=-/sbin/modprobe overlay
ExecStart=/usr/local/bin/k3s ${role}
`
}

/** Looks, two seconds apart, before a start without the address of the tailnet fails and systemd tries anew. */
const LOOKS = 60

/**
 * Over a tailnet K3s starts after Tailscale has its address, and starts anew with Tailscale: a restart of that makes its
 * interface anew, and Flannel's is lost with it (k3s#14142).
 * @param address - `undefined`: the one that was found when the machine came to the cluster.
 */
export function tailnetDropIn(address: string | undefined, interfaceName: string): string {
  const wanted = address === undefined ? `$$(sed -n "s/^node-ip: //p" ${NODE_ADDRESS_FILE})` : address
  const has = `ip -4 -o address show dev ${interfaceName} | grep -qF " ${wanted}/"`
  return `[Unit]
After=tailscaled.service
PartOf=tailscaled.service

[Service]
ExecStartPre=/bin/sh -c 'for look in $$(seq ${LOOKS}); do ${has} && exit 0; sleep 2; done; exit 1'
`
}
