import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

export function coredns(version: string): Supply {
  return {
    name: 'coredns',
    version,
    build: (folder) =>
      goBuild(folder, { path: 'github.com/coredns/coredns', version: `v${version}`, programs: { coredns: '' } }),
  }
}
