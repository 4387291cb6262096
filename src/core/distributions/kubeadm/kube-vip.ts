import { sha256Hex } from '../../canonical.ts'

/** The static pod by which kube-vip keeps the address of a cluster that kubeadm makes. */
export const KUBE_VIP_MANIFEST = '/etc/kubernetes/manifests/kube-vip.yaml'

interface NamedFile {
  readonly path: string
  readonly content: string
}

/** SHA-256 of its manifest among the files of a node, as `sha256sum` prints it; `undefined` where kube-vip does not run. */
export function kubeVipDigest(files: readonly NamedFile[]): string | undefined {
  const manifest = files.find(({ path }) => path === KUBE_VIP_MANIFEST)
  return manifest === undefined ? undefined : sha256Hex(manifest.content)
}
