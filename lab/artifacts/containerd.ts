import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'github.com/containerd/containerd/v2'

/** The daemon, its shim and `ctr`, without the snapshotters that need C libraries. */
export function containerd(version: string): Artifact {
  return {
    name: 'containerd',
    version,
    build: (folder) =>
      goBuild(folder, {
        path: MODULE,
        version: `v${version}`,
        programs: {
          containerd: 'cmd/containerd',
          'containerd-shim-runc-v2': 'cmd/containerd-shim-runc-v2',
          ctr: 'cmd/ctr',
        },
        tags: ['no_btrfs', 'no_devmapper', 'no_zfs'],
        stamp: { [`${MODULE}/version.Version`]: `v${version}` },
      }),
  }
}
