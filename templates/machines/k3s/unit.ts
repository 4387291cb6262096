import { NODE_ADDRESS_FILE } from '../../../src/core/distributions/k3s/tailnet.ts'
import type { HostFixes } from '../host-fixes.ts'
import { FIND_INTERFACE, FLANNEL_ENVIRONMENT } from './flannel-interface.ts'

/**
 * The K3s unit as upstream's installer writes it. All settings are in `config.yaml`, because a command-line flag would
 * replace a whole list from the file.
 * @see https://github.com/k3s-io/k3s/blob/master/install.sh (create_systemd_service_file)
 * @param findsInterface - Adds the only flag: Flannel's interface. systemd reads an `EnvironmentFile` before each command.
 */
export function k3sUnit(role: 'server' | 'agent', fixes: HostFixes, findsInterface: boolean): string {
  const start = `ExecStart=/usr/local/bin/k3s ${role}`
  const lookup = `ExecStartPre=/bin/sh ${FIND_INTERFACE}\nEnvironmentFile=-${FLANNEL_ENVIRONMENT}`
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
${findsInterface ? `${lookup}\n${start} $FLANNEL_ARGS` : start}
`
}

/** How often the unit checks for the tailnet address, two seconds apart, before it fails and systemd retries. */
const ADDRESS_ATTEMPTS = 60

/**
 * On a tailnet, K3s starts once Tailscale has its address and restarts with Tailscale. A Tailscale restart recreates
 * its interface, which deletes Flannel's (k3s#14142).
 * @param address - If `undefined`, the address that was recorded when the machine joined the cluster.
 */
export function tailnetDropIn(address: string | undefined, interfaceName: string): string {
  const expected = address === undefined ? `$$(sed -n "s/^node-ip: //p" ${NODE_ADDRESS_FILE})` : address
  const hasAddress = `ip -4 -o address show dev ${interfaceName} | grep -qF " ${expected}/"`
  return `[Unit]
After=tailscaled.service
PartOf=tailscaled.service

[Service]
ExecStartPre=/bin/sh -c 'for look in $$(seq ${ADDRESS_ATTEMPTS}); do ${hasAddress} && exit 0; sleep 2; done; exit 1'
`
}
