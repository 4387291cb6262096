import { join } from 'node:path'
import { programs, toolsLayer } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'
import { condaTree } from './trees.ts'

/** The `appVersion` of the chart that the component pins. */
const TAG = 'v3.7.13'

const proxy = condaTree('traefik', '3.7.1')

export const traefik: ImageSet = {
  artifacts: [proxy],
  images: async (folderOf) => [
    {
      reference: `docker.io/library/traefik:${TAG}`,
      // The tools bring glibc.
      layers: [
        await toolsLayer(folderOf),
        programs('usr/local/bin', join(folderOf(proxy), 'root/opt/conda/bin/traefik')),
      ],
      entrypoint: ['/usr/local/bin/traefik'],
    },
  ],
}
