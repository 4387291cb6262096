import type { HostRecipe } from '../../../src/core/model/steps/host.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { osPackages } from './packages.ts'

/** multipathd, which Ubuntu Server runs, would claim Longhorn's devices and make their mounts fail. */
const MULTIPATH_BLACKLIST = `blacklist {
  device {
    vendor "IET"
    product "VIRTUAL-DISK"
  }
}
`

/**
 * Adds Longhorn's prerequisites: iSCSI for all volumes, NFS for shared ones and dm-crypt for encrypted ones.
 * @see https://longhorn.io/docs/1.12.1/deploy/install/#installation-requirements
 */
export function withLonghorn({ components }: BuiltSpec, recipe: HostRecipe): HostRecipe {
  if (components.longhorn === undefined) return recipe
  const missing = osPackages('cryptsetup', 'dmsetup', 'nfs-common', 'open-iscsi').filter(
    ({ name }) => !recipe.packages.some((other) => other.name === name),
  )
  return {
    ...recipe,
    packages: [...missing, ...recipe.packages],
    modules: [...recipe.modules, 'dm_crypt', 'iscsi_tcp'],
    files: [
      ...recipe.files,
      { path: '/etc/multipath/conf.d/slipway-longhorn.conf', mode: '0644', content: MULTIPATH_BLACKLIST, restarts: [] },
    ],
    services: [...recipe.services, { unit: 'iscsid.service', state: 'enabled' }],
  }
}
