import { join } from 'node:path'
import { runCommand } from '../command.ts'
import { debianMirror } from '../root-filesystem.ts'
import type { Artifact } from './artifact.ts'

/**
 * Unpacked Debian 12 binaries and their libraries: iptables and nft for images that set firewall rules, busybox for a
 * shell, and runc for the containerd package.
 */
export const debianPrograms: Artifact = {
  name: 'debian-programs',
  version: '12',
  async build(folder) {
    await runCommand(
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
