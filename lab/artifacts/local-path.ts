import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

/** Makes volumes on directories of the nodes. */
export const localPath: Supply = {
  name: 'local-path-provisioner',
  version: '0.0.37',
  build: (folder) =>
    goBuild(folder, {
      path: 'github.com/rancher/local-path-provisioner',
      version: 'v0.0.37',
      programs: { 'local-path-provisioner': '' },
    }),
}
