import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'github.com/distribution/distribution/v3'

/** CNCF Distribution: the registry that serves a site's container images. */
export const registryProgram: Artifact = {
  name: 'registry',
  version: '3.1.1',
  build: (folder) =>
    goBuild(folder, {
      path: MODULE,
      version: 'v3.1.1',
      programs: { registry: 'cmd/registry' },
      stamp: { [`${MODULE}/version.version`]: 'v3.1.1' },
    }),
}
