import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

/** Provisions volumes from directories on the nodes. */
export const localPath: Artifact = {
  name: 'local-path-provisioner',
  version: '0.0.37',
  build: (folder) =>
    goBuild(folder, {
      path: 'github.com/rancher/local-path-provisioner',
      version: 'v0.0.37',
      programs: { 'local-path-provisioner': '' },
    }),
}
