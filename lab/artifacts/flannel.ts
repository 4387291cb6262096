import { goBuild } from './go-build.ts'
import type { Artifact } from './artifact.ts'

const MODULE = 'github.com/flannel-io/flannel'

/** flanneld, whose UDP backend is written in C. The Go module proxy does not serve its CNI plugin. */
export const flannel: Artifact = {
  name: 'flannel',
  version: '0.28.9',
  build: (folder) =>
    goBuild(folder, {
      path: MODULE,
      version: 'v0.28.9',
      programs: { flanneld: '' },
      cgo: 'static',
      // An unused cloud backend requires a version that the proxy does not serve.
      instead: {
        'github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/vpc': 'v1.3.75',
        'github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common': 'v1.3.103',
      },
      stamp: { [`${MODULE}/pkg/version.Version`]: 'v0.28.9' },
    }),
}
