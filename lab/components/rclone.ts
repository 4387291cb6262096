import { join } from 'node:path'
import { debianPrograms } from '../artifacts/debian-programs.ts'
import { programs, toolsLayer } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'
import { condaTree } from './trees.ts'

const program = condaTree('rclone', '1.73.3')

/** Uploads and downloads database dumps. Upstream's image is Alpine, so scripts meet busybox there too. */
export const rclone: ImageSet = {
  artifacts: [program, debianPrograms],
  images: async (folderOf) => [
    {
      reference: `docker.io/rclone/rclone:${program.version}`,
      layers: [
        await toolsLayer(folderOf),
        programs('usr/local/bin', join(folderOf(program), 'root/opt/conda/bin/rclone')),
      ],
      entrypoint: ['rclone'],
    },
  ],
}
