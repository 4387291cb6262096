import { join } from 'node:path'
import { program } from '../command.ts'
import { debianMirror } from '../root-filesystem.ts'
import type { Supply } from './artifact.ts'

/**
 * Programs of Debian 12 with the libraries that they need, unpacked and not installed: iptables and nft for images that
 * set rules, busybox for a shell, runc for containerd's package.
 */
export const debianPrograms: Supply = {
  name: 'debian-programs',
  version: '12',
  async build(folder) {
    await program(
      'nice',
      'mmdebstrap',
      '--variant=extract',
      '--include=iptables,nftables,busybox-static,runc,libseccomp2',
      '--aptopt=Acquire::Languages "none"',
      ...['man', 'locale', 'doc'].map((part) => `--dpkgopt=path-exclude=/usr/share/${part}/*`),
      'bookworm',
      join(folder, 'root'),
      debianMirror(),
    )
  },
}
