import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec, K3s, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

export const FIND_INTERFACE = '/etc/slipway/find-flannel-interface.sh'
/** Sets `FLANNEL_ARGS`. It is in /run, so that no interface name outlives a reboot or this setting. */
export const FLANNEL_ENVIRONMENT = '/run/slipway-flannel.env'
/** DHCP may assign the address after `network-online.target`, which waits for only one interface. */
const ADDRESS_WAIT_S = 30

/**
 * The embedded Flannel ignores `node-ip` and takes the interface of the default route. `flannel-iface` accepts only a
 * name, which differs by machine, so the unit looks it up. A VM has one interface.
 * @see https://github.com/k3s-io/k3s/issues/1365
 */
export function findsFlannelInterface(
  { network: { cni } }: BuiltSpec,
  { tailnet }: K3s,
  machine: Machine,
  fixes: HostFixes,
): boolean {
  const isUnset = cni.kind === 'flannel' && cni.interface === undefined && tailnet === undefined
  return isUnset && machine.kind === 'host' && fixes.has('k3s-flannel-interface')
}

export function flannelInterfaceScript({ address }: Machine, unit: string): HostFile {
  return {
    path: FIND_INTERFACE,
    mode: '0644',
    content: `: > ${FLANNEL_ENVIRONMENT}
# A flag would override the interface that was set by hand.
grep -qs '^flannel-iface:' /etc/rancher/k3s/config.yaml.d/*.yaml && exit 0
for _ in $(seq ${ADDRESS_WAIT_S}); do
  device=$(ip -4 -o address show | grep -F ' inet ${address}/' | cut -d ' ' -f 2 | head -n 1)
  [ "$device" = lo ] && exit 0
  if [ -n "$device" ]; then echo "FLANNEL_ARGS=--flannel-iface=$device" > ${FLANNEL_ENVIRONMENT}; exit 0; fi
  sleep 1
done
echo 'No interface has the address ${address}, so Flannel uses that of the default route.' >&2
`,
    restarts: [unit],
  }
}
