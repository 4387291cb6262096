import { debianTree } from '../components/trees.ts'
import type { Artifact } from './artifact.ts'

/**
 * Unpacked Debian 12 binaries and their libraries: iptables and nft for images that set firewall rules, busybox for a
 * shell, and runc for the containerd package.
 */
export const debianPrograms: Artifact = debianTree('debian-programs', '12', [
  'iptables',
  'nftables',
  'busybox-static',
  'runc',
  'libseccomp2',
])
