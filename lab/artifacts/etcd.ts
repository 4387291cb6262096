import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

/** etcd, etcdctl and etcdutl, from three modules with the same version. */
export function etcd(version: string): Artifact {
  return {
    name: 'etcd',
    version,
    async build(folder) {
      for (const [name, module] of [
        ['etcd', 'server'],
        ['etcdctl', 'etcdctl'],
        ['etcdutl', 'etcdutl'],
      ] as const)
        await goBuild(folder, {
          path: `go.etcd.io/etcd/${module}/v3`,
          version: `v${version}`,
          programs: { [name]: '' },
          // Build all three together, with the same dependencies.
          requires: Object.fromEntries(
            ['server', 'etcdctl', 'etcdutl'].map((other) => [`go.etcd.io/etcd/${other}/v3`, `v${version}`]),
          ),
        })
    },
  }
}
