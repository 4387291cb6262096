import type { HostFile } from '../../../src/core/model/steps/host.ts'
import { pauseImage } from '../../../src/core/catalog/catalog.ts'
import { mirrorPrefix } from '../../../src/core/registry-mirror.ts'
import type { HostFixes } from '../host-fixes.ts'

/** As kubeadm spells it; `/run` is the same place. */
export const CRIO_SOCKET = 'unix:///var/run/crio/crio.sock'

/**
 * CRI-O's settings as drop-ins, so that the packaged files stay as they are. Names without a registry are looked up at
 * Docker Hub, as containerd does: CRI-O by itself refuses them.
 * @param registries - Registry host → endpoint to ask first; upstream stays as the fallback.
 * @see https://github.com/cri-o/cri-o/blob/main/docs/crio.conf.d.5.md and containers-registries.conf(5)
 */
export function crioFiles(
  kubernetesVersion: string,
  registries: Readonly<Record<string, string>>,
  fixes: HostFixes,
): readonly HostFile[] {
  return [
    {
      path: '/etc/crio/crio.conf.d/50-slipway.conf',
      mode: '0644',
      content: `[crio.image]
pause_image = ${toml(pauseImage(kubernetesVersion))}

[crio.runtime]
cgroup_manager = "systemd"
`,
      restarts: ['crio.service'],
    },
    {
      path: '/etc/containers/registries.conf.d/50-slipway.conf',
      mode: '0644',
      content: registriesConf(registries, fixes),
      restarts: ['crio.service'],
    },
    {
      path: '/etc/crictl.yaml',
      mode: '0644',
      content: `runtime-endpoint: ${CRIO_SOCKET}\nimage-endpoint: ${CRIO_SOCKET}\ntimeout: 10\n`,
      restarts: [],
    },
  ]
}

function registriesConf(registries: Readonly<Record<string, string>>, fixes: HostFixes): string {
  const mirrors = Object.entries(registries)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([host, endpoint]) => {
      const { protocol, host: at, pathname } = new URL(endpoint)
      // A mirror is named as part of an image's name: without scheme, `/v2` or trailing slash.
      const prefix = fixes.has('mirror-path') ? mirrorPrefix(endpoint) : undefined
      const location = `${at}${prefix ?? pathname.replace(/\/$/, '')}`
      return `
[[registry]]
prefix = ${toml(host)}
location = ${toml(host)}

[[registry.mirror]]
location = ${toml(location)}
insecure = ${protocol === 'http:'}
`
    })
  return `unqualified-search-registries = ["docker.io"]\n${mirrors.join('')}`
}

/** A TOML basic string; JSON's escapes are a subset of TOML's. */
function toml(text: string): string {
  return JSON.stringify(text)
}
