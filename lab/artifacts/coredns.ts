import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

export function coredns(version: string): Artifact {
  return {
    name: 'coredns',
    version,
    build: (folder) =>
      goBuild(folder, { path: 'github.com/coredns/coredns', version: `v${version}`, programs: { coredns: '' } }),
  }
}
