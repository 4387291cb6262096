import { X509Certificate } from 'node:crypto'

/** The path of the kubelet's client certificate. */
export const KUBELET_CERTIFICATE = '/var/lib/kubelet/pki/kubelet-client-current.pem'

/** Extracts the client certificate and key from a kubeconfig. */
export function clientPem(kubeconfig: string): string | undefined {
  const parts = ['client-certificate-data', 'client-key-data'].map(
    (part) => new RegExp(`^\\s*${part}:\\s*(\\S+)$`, 'm').exec(kubeconfig)?.[1],
  )
  return parts.includes(undefined) ? undefined : parts.map((part) => Buffer.from(part!, 'base64').toString()).join('')
}

/** True if the certificate has expired. Without a bootstrap token to request a new one, the kubelet then exits. */
export function isExpired(pem: string | undefined, now: number): boolean {
  return pem !== undefined && Date.parse(new X509Certificate(pem).validTo) <= now
}
