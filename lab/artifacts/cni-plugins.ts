import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'github.com/containernetworking/plugins'
const PLUGINS = {
  main: ['bridge', 'dummy', 'host-device', 'ipvlan', 'loopback', 'macvlan', 'ptp', 'tap', 'vlan'],
  ipam: ['dhcp', 'host-local', 'static'],
  meta: ['bandwidth', 'firewall', 'portmap', 'sbr', 'tuning', 'vrf'],
}

/** All plugins in upstream's Linux archive. */
export const cniPlugins: Artifact = {
  name: 'cni-plugins',
  version: '1.9.1',
  build: (folder) =>
    goBuild(folder, {
      path: MODULE,
      version: 'v1.9.1',
      programs: Object.fromEntries(
        Object.entries(PLUGINS).flatMap(([family, names]) => names.map((name) => [name, `plugins/${family}/${name}`])),
      ),
      stamp: { [`${MODULE}/pkg/utils/buildversion.BuildVersion`]: 'v1.9.1' },
    }),
}
