import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'sigs.k8s.io/cri-tools'

/** `crictl`, which is all that upstream's package contains. */
export const criTools: Artifact = {
  name: 'cri-tools',
  version: '1.36.0',
  build: (folder) =>
    goBuild(folder, {
      path: MODULE,
      version: 'v1.36.0',
      programs: { crictl: 'cmd/crictl' },
      stamp: { [`${MODULE}/pkg/version.Version`]: '1.36.0' },
    }),
}
