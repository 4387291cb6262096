import { join } from 'node:path'
import { runCommand } from '../command.ts'
import type { ImageSet } from './image-set.ts'
import { debianTree } from './trees.ts'

/** Debian 13 has the minor version that the component pins. base-files links `/bin` and `/lib64` into `/usr`. */
const server = debianTree('valkey', '8.1', ['valkey-server', 'busybox-static', 'base-files'], '13')

/** Valkey, with busybox as its shell and utilities, as in upstream's Alpine image. */
export const valkey: ImageSet = {
  artifacts: [server],
  async images(folderOf) {
    const tree = join(folderOf(server), 'root')
    const applets = (await runCommand(join(tree, 'usr/bin/busybox'), '--list')).trim().split('\n')
    const files = Object.fromEntries(applets.map((name) => [`opt/bin/${name}`, { link: '/usr/bin/busybox' }]))
    return [{ reference: 'docker.io/valkey/valkey:8.1.10-alpine', layers: [{ tree, files, writable: ['tmp'] }] }]
  },
}
