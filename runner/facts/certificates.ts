import { X509Certificate } from 'node:crypto'

/**
 * Prints the certificates of a node: a line `cert=` for each that is renewed, those that kubeadm made on a control plane or
 * K3s on any node, and a line `ca=` for each authority there, which nothing renews. They are base64 of PEM, as kubeconfigs
 * have them, or of DER. Certificates are public, and a private key in the same file is never printed.
 *
 * They are named: releases of K3s leave files behind that later ones do not use, and so do not renew, and people keep certificates
 * of their own beside those of kubeadm, since its API server sees that folder.
 * @see https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/
 * @see https://github.com/k3s-io/k3s/blob/master/pkg/util/services/services.go
 */
export const CERTIFICATES = `
# first_of NAME FILE: the first certificate of a file, without a program of its own.
first_of() {
  [ -r "$2" ] || return 0
  local IFS=$' \\t\\r\\n' line body
  while read -r line; do
    [ "\${line:0:27}" = '-----BEGIN CERTIFICATE-----' ] || continue
    read -r -d - body || break
    printf %s "$1=" $body $'\\n'
    break
  done < "$2"
}
if [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ]; then
  for name in apiserver apiserver-kubelet-client apiserver-etcd-client front-proxy-client etcd/server etcd/peer \\
    etcd/healthcheck-client; do
    first_of cert "/etc/kubernetes/pki/$name.crt"
  done
  for file in admin controller-manager scheduler super-admin; do
    if [ -e "/etc/kubernetes/$file.conf" ]; then sed -n 's/^ *client-certificate-data: */cert=/p' "/etc/kubernetes/$file.conf"; fi
  done
  for name in ca etcd/ca front-proxy-ca; do first_of ca "/etc/kubernetes/pki/$name.crt"; done
elif [ -e /var/lib/rancher/k3s/agent ]; then
  for name in server-ca client-ca request-header-ca etcd/server-ca etcd/peer-ca; do
    first_of ca "/var/lib/rancher/k3s/server/tls/$name.crt"
  done
  for name in server/tls/client-admin server/tls/client-auth-proxy server/tls/client-controller server/tls/client-kube-apiserver \\
    server/tls/client-scheduler server/tls/client-supervisor server/tls/serving-kube-apiserver server/tls/etcd/client \\
    server/tls/etcd/peer-server-client server/tls/etcd/server-client agent/client-kubelet agent/serving-kubelet; do
    first_of cert "/var/lib/rancher/k3s/$name.crt"
  done
fi
`

/** Day on which the first of them expires, `2027-11-21`. What cannot be read as a certificate is passed over. */
export function earliestCertificateExpiry(stdout: string, kubeconfig?: string): string | undefined {
  const own = /^ *client-certificate-data: *(\S+)$/m.exec(kubeconfig ?? '')?.[1]
  return firstEnd([...printed(stdout, 'cert'), ...(own === undefined ? [] : [own])])
}

/** The same of the authorities. */
export function earliestCaExpiry(stdout: string): string | undefined {
  return firstEnd(printed(stdout, 'ca'))
}

function printed(stdout: string, name: 'cert' | 'ca'): readonly string[] {
  return [...stdout.matchAll(new RegExp(`^${name}=([A-Za-z0-9+/]+=*)$`, 'gm'))].map(([, data = '']) => data)
}

function firstEnd(certificates: readonly string[]): string | undefined {
  const ends = certificates.flatMap((data) => {
    try {
      const end = Date.parse(new X509Certificate(Buffer.from(data, 'base64')).validTo)
      return Number.isNaN(end) ? [] : [end]
    } catch {
      return []
    }
  })
  return ends.length === 0 ? undefined : new Date(Math.min(...ends)).toISOString().slice(0, 10)
}
