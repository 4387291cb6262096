import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { goBuild } from '../artifacts/go-build.ts'
import { programs } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'

/** The `appVersion` of the chart that the component pins. */
const TAG = 'v0.16.1'

const binaries: Artifact = {
  name: 'metallb',
  version: '0.16.2',
  build: (folder) =>
    goBuild(folder, {
      path: 'go.universe.tf/metallb',
      version: `v${binaries.version}`,
      programs: { controller: 'controller', speaker: 'speaker' },
    }),
}

/** MetalLB for L2 mode, without FRR. */
export const metallb: ImageSet = {
  artifacts: [binaries],
  images: (folderOf) =>
    ['controller', 'speaker'].map((name) => ({
      reference: `quay.io/metallb/${name}:${TAG}`,
      layers: [programs('', join(folderOf(binaries), name))],
      entrypoint: [`/${name}`],
    })),
}
