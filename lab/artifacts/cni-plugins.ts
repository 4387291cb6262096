import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

const MODULE = 'github.com/containernetworking/plugins'
const PLUGINS = {
  main: ['bridge', 'dummy', 'host-device', 'ipvlan', 'loopback', 'macvlan', 'ptp', 'tap', 'vlan'],
  ipam: ['dhcp', 'host-local', 'static'],
  meta: ['bandwidth', 'firewall', 'portmap', 'sbr', 'tuning', 'vrf'],
}

/** All plugins of upstream's archive for Linux. */
export const cniPlugins: Supply = {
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
