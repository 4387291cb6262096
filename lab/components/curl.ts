import { join } from 'node:path'
import { debianPrograms } from '../artifacts/debian-programs.ts'
import { toolsLayer } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'
import { condaTree } from './trees.ts'

const client = condaTree('curl', '8')

/** curl, with busybox as its shell and utilities, as in upstream's Alpine image. */
export const curl: ImageSet = {
  artifacts: [client, debianPrograms],
  images: async (folderOf) => [
    {
      reference: 'docker.io/curlimages/curl:8.16.0',
      layers: [
        await toolsLayer(folderOf),
        { tree: join(folderOf(client), 'root'), files: { 'usr/bin/curl': { link: '/opt/conda/bin/curl' } } },
      ],
      user: '100:101',
    },
  ],
}
