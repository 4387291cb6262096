import { goBuild } from './go-build.ts'
import type { Supply } from './artifact.ts'

const MODULE = 'github.com/flannel-io/flannel'

/** flanneld; its udp backend is written in C. Its CNI plugin is a module that the proxy refuses. */
export const flannel: Supply = {
  name: 'flannel',
  version: '0.28.9',
  build: (folder) =>
    goBuild(folder, {
      path: MODULE,
      version: 'v0.28.9',
      programs: { flanneld: '' },
      cgo: true,
      // Its back end for one cloud, which nobody here uses, asks for a version that the proxy refuses.
      instead: {
        'github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/vpc': 'v1.3.75',
        'github.com/tencentcloud/tencentcloud-sdk-go/tencentcloud/common': 'v1.3.103',
      },
      stamp: { [`${MODULE}/pkg/version.Version`]: 'v0.28.9' },
    }),
}
