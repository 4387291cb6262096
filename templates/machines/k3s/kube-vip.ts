import { manifest } from '../../../src/core/gitops/manifest.ts'
import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { kubeVipDaemonSet } from '../common/kube-vip.ts'
import type { HostFixes } from '../host-fixes.ts'

const FIND_INTERFACE = '/etc/slipway/find-kube-vip-interface.sh'
/** In /run, so that no interface name outlives a reboot. The runner's `kube-vip.sh` knows this path too. */
const NODE_SETTINGS = '/run/slipway-kube-vip.yaml'
/** DHCP may assign the address after `network-online.target`, which waits for only one interface. */
const ADDRESS_WAIT_S = 30

/**
 * A server's files for kube-vip. By itself, kube-vip takes the interface of the default route, and its ARP announcements
 * may then reach no client. All servers share one DaemonSet, so each names its own interface in a file. A VM has only one.
 */
export function kubeVipFiles({ endpoint, machines }: BuiltSpec, unit: string, fixes: HostFixes): readonly HostFile[] {
  if (endpoint.keptBy !== 'kube-vip') return []
  const findsInterface =
    fixes.has('k3s-vip-interface') && machines.some(({ role, kind }) => role === 'control-plane' && kind === 'host')
  const daemonSet: HostFile = {
    // K3s applies the manifests in this directory, and reapplies them when they change.
    path: '/var/lib/rancher/k3s/server/manifests/slipway-kube-vip.yaml',
    mode: '0600',
    content: manifest([kubeVipDaemonSet(endpoint, findsInterface ? NODE_SETTINGS : undefined)]),
    restarts: [],
  }
  if (!findsInterface) return [daemonSet]
  return [
    daemonSet,
    { path: FIND_INTERFACE, mode: '0644', content: findInterface(endpoint.host), restarts: [unit] },
    {
      path: `/etc/systemd/system/${unit}.d/slipway-kube-vip.conf`,
      mode: '0644',
      content: `[Service]\nExecStartPre=/bin/sh ${FIND_INTERFACE}\n`,
      restarts: [unit],
    },
  ]
}

/** Names the interface of the virtual IP's subnet. The file stays empty if kube-vip's own choice is right. */
function findInterface(address: string): string {
  return String.raw`for _ in $(seq ${ADDRESS_WAIT_S}); do
  devices=$(ip -4 route show match ${address} | sed -n 's/^[0-9][^ ]* dev \([A-Za-z0-9._-]*\) proto kernel .*/\1/p')
  [ -z "$devices" ] || break
  sleep 1
done
device=$(echo "$devices" | head -n 1)
default=$(ip -4 route show default | sed -n 's/.* dev \([^ ]*\).*/\1/p' | sort -u)
for one in $devices; do [ "$one" != "$default" ] || device=; done
if [ -n "$device" ]; then echo "interface: '$device'"; fi > ${NODE_SETTINGS}
`
}
