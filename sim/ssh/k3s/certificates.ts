import { X509Certificate } from 'node:crypto'
import type { KubeCluster } from '../../kube/cluster.ts'
import { type CertificateAuthority, issue, readCa } from '../../kube/pki.ts'
import type { SimHost } from '../host.ts'

const DATA = '/var/lib/rancher/k3s'
/**
 * Certificates that expire within this time are reissued at startup (`CertificateRenewDays`). @see
 * https://github.com/k3s-io/k3s/issues/12171
 */
const RENEW_MS = 120 * 24 * 3_600_000

/**
 * Runs at every server start: issues the admin certificate if it is missing or about to expire. The certificates of
 * other components are not simulated. @see https://github.com/k3s-io/k3s/blob/master/pkg/daemons/control/deps/deps.go
 * (createClientCertKey)
 */
export async function serverCertificates(host: SimHost, cluster: KubeCluster): Promise<void> {
  const signer = await signerOf(cluster)
  for (const name of ['server-ca', 'client-ca']) host.disk.put(`${DATA}/server/tls/${name}.crt`, signer.pem, 0o644)
  const path = `${DATA}/server/tls/client-admin`
  if (!lasts(host, `${path}.crt`)) await keep(host, path, signer, 'system:admin', 'system:masters')
}

/**
 * Adds a starting server's `tls-san` to the serving certificate. The servers share its names through a Secret, and never
 * drop one. @see https://github.com/rancher/dynamiclistener/blob/master/factory/gen.go (AddCN, Merge)
 */
export async function servingCertificate(cluster: KubeCluster, configured: readonly string[]): Promise<void> {
  const voters = cluster.etcdMembers().filter(({ learner }) => !learner)
  const servers = voters.map(({ name }) => {
    const { subjectAltName = '' } = new X509Certificate(cluster.serving(name)!.pem)
    return { name, has: subjectAltName.split(', ').map((entry) => entry.slice(entry.indexOf(':') + 1)) }
  })
  const names = [...configured, ...servers.flatMap(({ has }) => has)]
  for (const { name, has } of servers) {
    if (names.every((one) => has.includes(one))) continue
    const { pem, keyPem } = await cluster.issueServing(name, names)
    cluster.reloadServing(name, pem, keyPem)
  }
}

/**
 * Issues the kubelet's certificate, which a server signs again at every start. @see
 * https://github.com/k3s-io/k3s/blob/master/pkg/agent/config/config.go (getKubeletClientCert)
 */
export async function agentCertificate(host: SimHost, cluster: KubeCluster, node: string): Promise<void> {
  await keep(host, `${DATA}/agent/client-kubelet`, await signerOf(cluster), `system:node:${node}`, 'system:nodes')
  host.disk.put(`${DATA}/agent/kubelet.kubeconfig`, cluster.kubeconfig(`node:${node}`, 'https://127.0.0.1:6444'), 0o600)
}

/** Returns the kubeconfig with this server's admin credentials. */
export function withAdmin(host: SimHost, kubeconfig: string): string {
  const data = (end: 'crt' | 'key') =>
    Buffer.from(host.disk.text(`${DATA}/server/tls/client-admin.${end}`)!).toString('base64')
  return kubeconfig
    .replace(/(client-certificate-data: ).*/, `$1${data('crt')}`)
    .replace(/(client-key-data: ).*/, `$1${data('key')}`)
}

function lasts(host: SimHost, path: string): boolean {
  const pem = host.disk.text(path)
  return pem !== undefined && Date.parse(new X509Certificate(pem).validTo) > host.clock.now() + RENEW_MS
}

function signerOf({ pki }: KubeCluster): Promise<CertificateAuthority> {
  return readCa(pki.get('/etc/kubernetes/pki/ca.crt')!, pki.get('/etc/kubernetes/pki/ca.key')!)
}

async function keep(
  host: SimHost,
  path: string,
  signer: CertificateAuthority,
  name: string,
  group: string,
): Promise<void> {
  const request = { commonName: name, organizations: [group], usages: ['client'] as const }
  const { pem, keyPem } = await issue(signer, request, host.clock.now())
  host.disk.put(`${path}.crt`, pem, 0o600)
  host.disk.put(`${path}.key`, keyPem, 0o600)
}
