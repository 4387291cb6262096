import type { ClusterInit } from './cluster.ts'
import type { CertificateAuthority, Leaf } from './pki.ts'
import { createCa, issue, keyPair, readCa } from './pki.ts'

const FOLDER = '/etc/kubernetes/pki'

/** A control plane's PKI files by path, and the cluster CA. */
export interface ClusterPki {
  readonly root: CertificateAuthority
  readonly files: Map<string, string>
}

/**
 * The `certs` phase of `kubeadm init`, except for the API server's certificate. Existing CAs and service account keys
 * are reused; everything else is reissued.
 */
export async function clusterPki({ node, pki }: Pick<ClusterInit, 'node' | 'pki'>, now: number): Promise<ClusterPki> {
  const present = (name: string): string | undefined => pki?.get(`${FOLDER}/${name}`)
  const root = async (name: string, commonName: string): Promise<CertificateAuthority> => {
    const [pem, keyPem] = [present(`${name}.crt`), present(`${name}.key`)]
    return pem === undefined || keyPem === undefined ? createCa(commonName, now) : readCa(pem, keyPem)
  }
  const [main, etcd, frontProxy] = await Promise.all([
    root('ca', 'kubernetes'),
    root('etcd/ca', 'etcd-ca'),
    root('front-proxy-ca', 'front-proxy-ca'),
  ])
  const [keyPem, publicPem] = [present('sa.key'), present('sa.pub')]
  const serviceAccount = keyPem === undefined || publicPem === undefined ? await keyPair() : { keyPem, publicPem }
  const files = new Map([
    [`${FOLDER}/sa.key`, serviceAccount.keyPem],
    [`${FOLDER}/sa.pub`, serviceAccount.publicPem],
  ])
  storeLeaf(files, 'ca', main)
  storeLeaf(files, 'etcd/ca', etcd)
  storeLeaf(files, 'front-proxy-ca', frontProxy)
  const names = [node.name, 'localhost', node.address, '127.0.0.1', '::1']
  const leaves = await Promise.all([
    issue(
      main,
      { commonName: 'kube-apiserver-kubelet-client', organizations: ['kubeadm:cluster-admins'], usages: ['client'] },
      now,
    ),
    issue(etcd, { commonName: 'kube-apiserver-etcd-client', usages: ['client'] }, now),
    issue(etcd, { commonName: 'kube-etcd-healthcheck-client', usages: ['client'] }, now),
    issue(frontProxy, { commonName: 'front-proxy-client', usages: ['client'] }, now),
    issue(etcd, { commonName: node.name, usages: ['server', 'client'], subjects: names }, now),
    issue(etcd, { commonName: node.name, usages: ['server', 'client'], subjects: names }, now),
  ])
  for (const [at, name] of [
    'apiserver-kubelet-client',
    'apiserver-etcd-client',
    'etcd/healthcheck-client',
    'front-proxy-client',
    'etcd/server',
    'etcd/peer',
  ].entries())
    storeLeaf(files, name, leaves[at]!)
  return { root: main, files }
}

export function storeLeaf(files: Map<string, string>, name: string, { pem, keyPem }: Leaf): void {
  files.set(`${FOLDER}/${name}.crt`, pem)
  files.set(`${FOLDER}/${name}.key`, keyPem)
}
