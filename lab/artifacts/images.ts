import { basename, join } from 'node:path'
import type { FolderOf } from '../components/image-set.ts'
import type { ImageFile, ImageLayer, ImageRecipe } from '../oci-image.ts'
import { runCommand } from '../command.ts'
import type { Release } from './release.ts'
import { debianPrograms } from './debian-programs.ts'
import { flannel } from './flannel.ts'
import { flannelCni } from './flannel-cni.ts'

/** For tests, and for manifests that use the newer tag: a shell, `wget`, `nc` and a small web server. */
const BUSYBOX_IMAGES = ['1.35.0', '1.37.0'].map((version) => `docker.io/library/busybox:${version}`)

/** The images of one release, with the names that its kubeadm expects. */
export async function kubernetesImages(release: Release, folderOf: FolderOf): Promise<readonly ImageRecipe[]> {
  const from = folderOf(release.kubernetes)
  const list = await runCommand(
    join(from, 'kubeadm'),
    'config',
    'images',
    'list',
    `--kubernetes-version=v${release.kubernetes.version}`,
  )
  const tools = await toolsLayer(folderOf)
  return list
    .trim()
    .split('\n')
    .map((reference): ImageRecipe => {
      const name = basename(reference).replace(/:.*/, '')
      switch (name) {
        case 'pause':
          return {
            reference,
            layers: [programs('', join(folderOf(release.pause), 'pause'))],
            entrypoint: ['/pause'],
          }
        case 'coredns':
          return {
            reference,
            layers: [programs('', join(folderOf(release.coredns), 'coredns'))],
            entrypoint: ['/coredns'],
          }
        case 'etcd':
          return {
            reference,
            layers: [
              programs(
                'usr/local/bin',
                ...['etcd', 'etcdctl', 'etcdutl'].map((one) => join(folderOf(release.etcd), one)),
              ),
            ],
          }
        case 'kube-proxy':
          return { reference, layers: [tools, programs('usr/local/bin', join(from, name))] }
        default:
          return { reference, layers: [programs('usr/local/bin', join(from, name))] }
      }
    })
}

/** Flannel's two images, with the names in its manifest, and busybox. */
export async function nodeImages(folderOf: FolderOf): Promise<readonly ImageRecipe[]> {
  const tools = await toolsLayer(folderOf)
  return [
    {
      reference: `ghcr.io/flannel-io/flannel:v${flannel.version}`,
      layers: [tools, programs('opt/bin', join(folderOf(flannel), 'flanneld'))],
      entrypoint: ['/opt/bin/flanneld'],
    },
    {
      reference: `ghcr.io/flannel-io/flannel-cni-plugin:v${flannelCni.version}`,
      layers: [tools, programs('', join(folderOf(flannelCni), 'flannel'))],
    },
    ...BUSYBOX_IMAGES.map((reference) => ({ reference, layers: [tools] })),
  ]
}

/** An image with a single controller binary. It runs as `nobody` by default, because GitOps engine pods reject root. */
export function controllerImage(reference: string, path: string, user: 'root' | 'nobody' = 'nobody'): ImageRecipe {
  return {
    reference,
    layers: [programs('usr/local/bin', path)],
    entrypoint: [`/usr/local/bin/${basename(path)}`],
    ...(user === 'root' ? {} : { user: '65534:65534' }),
  }
}

/** A layer with these binaries in one directory. */
export function programs(folder: string, ...paths: readonly string[]): ImageLayer {
  return {
    files: {
      ...Object.fromEntries(paths.map((path) => [join(folder, basename(path)), { copy: path }])),
      // Even a single binary needs a writable directory and a name for its user.
      'etc/passwd': { text: PASSWD },
    },
    writable: ['tmp'],
  }
}

/** Debian's iptables and nft with their libraries, and busybox for everything else. */
export async function toolsLayer(folderOf: FolderOf): Promise<ImageLayer> {
  const tree = join(folderOf(debianPrograms), 'root')
  const applets = (await runCommand(join(tree, 'bin/busybox'), '--list')).trim().split('\n')
  const links = (paths: readonly string[], link: string): readonly (readonly [string, ImageFile])[] =>
    paths.map((path) => [path, { link }] as const)
  return {
    tree,
    files: {
      ...Object.fromEntries([
        ...links(
          ['iptables', 'ip6tables'].flatMap((name) => ['', '-save', '-restore'].map((end) => `usr/sbin/${name}${end}`)),
          'xtables-nft-multi',
        ),
        ...links(
          applets.filter((name) => name !== 'busybox').map((name) => `bin/${name}`),
          'busybox',
        ),
      ]),
      'etc/passwd': { text: PASSWD },
    },
    writable: ['tmp'],
  }
}

const PASSWD = 'root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/sbin/nologin\n'
