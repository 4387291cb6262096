import { isIPv4 } from 'node:net'
import { STATIC_PODS } from '../../src/core/catalog/static-pods.ts'
import type { GateFlags, HostFacts } from '../../src/core/model/facts.ts'

const MAX_FLAG = 20_000
const MAX_PATH = 253
const MAX_VIRTUAL_IPS = 20

/** Parses the output of feature-gates.sh. The last line for a pod counts. */
export function parseGateFlags(stdout: string): GateFlags {
  const lines = stdout.split('\n')
  return Object.fromEntries(
    STATIC_PODS.flatMap(([component, pod]) => {
      const prefix = `gates.${pod}=`
      const flag = lines.findLast((line) => line.startsWith(prefix))?.slice(prefix.length, MAX_FLAG) ?? ''
      return flag === '' ? [] : [[component, flag] as const]
    }),
  )
}

/** Parses the output of oidc.sh into sorted words. */
export function parseOidcFlags(stdout: string): string {
  return [...stdout.matchAll(/^oidc=(.+)$/gm)]
    .flatMap(([, flag]) => flag ?? [])
    .sort()
    .join(' ')
    .slice(0, MAX_FLAG)
}

/** The feature gates, OIDC flags, virtual IPs and containerd directories in the output of host-facts.sh. */
export function nodeSettings(stdout: string): Pick<HostFacts, 'featureGates' | 'oidc' | 'virtualIps' | 'containerd'> {
  const featureGates = parseGateFlags(stdout)
  const oidc = parseOidcFlags(stdout)
  const virtualIps = (/^virtual-ips=(.*)$/m.exec(stdout)?.[1] ?? '').split(/[^\d.]+/).filter(isIPv4)
  const storageDir = /^containerd\.root=(.+)$/m.exec(stdout)?.[1]?.slice(0, MAX_PATH)
  const stateDir = /^containerd\.state=(.+)$/m.exec(stdout)?.[1]?.slice(0, MAX_PATH)
  const containerd = {
    ...(storageDir === undefined ? {} : { storageDir }),
    ...(stateDir === undefined ? {} : { stateDir }),
    ...(/^containerd\.inherited=yes$/m.test(stdout) ? { inherited: true as const } : {}),
  }
  return {
    ...(Object.keys(featureGates).length === 0 ? {} : { featureGates }),
    ...(oidc === '' ? {} : { oidc }),
    ...(virtualIps.length === 0 ? {} : { virtualIps: virtualIps.slice(0, MAX_VIRTUAL_IPS) }),
    ...(Object.keys(containerd).length === 0 ? {} : { containerd }),
  }
}
