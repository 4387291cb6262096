import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

/** The server and its two tools, of three modules with one version. */
export function etcd(version: string): Supply {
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
          // The three of one build, with the same dependencies.
          requires: Object.fromEntries(
            ['server', 'etcdctl', 'etcdutl'].map((other) => [`go.etcd.io/etcd/${other}/v3`, `v${version}`]),
          ),
        })
    },
  }
}
