import type { HostFile } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import type { HostFixes } from '../host-fixes.ts'

export const POD_RESOLV_CONF = '/run/slipway-resolv.conf'
const SCRIPT = '/etc/slipway/write-pod-resolv-conf.sh'

/**
 * The file that the kubelet reads in place of the host's resolv.conf, or `undefined` if it reads the host's.
 *
 * A VM without `searchDomain` inherits the hypervisor's, and the kubelet appends it to every pod's search list. Pods try that
 * list first (`ndots:5`), so a wildcard record in the domain answers for `github.com` and every other outside name.
 */
export function podResolvConf({ providers }: BuiltSpec, machine: Machine, fixes: HostFixes): string | undefined {
  const inherits = machine.kind === 'vm' && providers[machine.provider]?.searchDomain === undefined
  return inherits && fixes.has('pod-search-domain') ? POD_RESOLV_CONF : undefined
}

/**
 * Writes {@link podResolvConf} whenever `unit` starts. The DNS servers come from the host and not from the spec, so
 * that a change of `nameservers` restarts nothing.
 */
export function podDnsFiles(resolvConf: string | undefined, unit: string): readonly HostFile[] {
  if (resolvConf === undefined) return []
  return [
    {
      path: SCRIPT,
      mode: '0644',
      content: `# With systemd-resolved, /etc/resolv.conf names a loopback address that pods cannot reach.
source=/run/systemd/resolve/resolv.conf
[ -e "$source" ] || source=/etc/resolv.conf
sed -E '/^[[:space:]]*(search|domain)[[:space:]]/d' "$source" > ${resolvConf}
`,
      restarts: [unit],
    },
    {
      path: `/etc/systemd/system/${unit}.d/slipway-dns.conf`,
      mode: '0644',
      content: `[Service]\nExecStartPre=/bin/sh ${SCRIPT}\n`,
      restarts: [unit],
    },
  ]
}
