import { X509Certificate } from 'node:crypto'

/**
 * The earliest expiry date, such as `2027-11-21`, among the kubeconfig's client certificate and the `cert=` lines of
 * `scripts/certificates.sh`. Unparsable certificates are ignored.
 */
export function earliestCertificateExpiry(stdout: string, kubeconfig?: string): string | undefined {
  const stored = /^ *client-certificate-data: *(\S+)$/m.exec(kubeconfig ?? '')?.[1]
  return earliestExpiry([...printed(stdout, 'cert'), ...(stored === undefined ? [] : [stored])])
}

/** The earliest expiry date among the `ca=` lines. */
export function earliestCaExpiry(stdout: string): string | undefined {
  return earliestExpiry(printed(stdout, 'ca'))
}

function printed(stdout: string, name: 'cert' | 'ca'): readonly string[] {
  return [...stdout.matchAll(new RegExp(`^${name}=([A-Za-z0-9+/]+=*)$`, 'gm'))].map(([, data = '']) => data)
}

/** @param certificates - Base64 of PEM or DER. */
export function earliestExpiry(certificates: readonly string[]): string | undefined {
  const expiries = certificates.flatMap((data) => {
    try {
      const expiry = Date.parse(new X509Certificate(Buffer.from(data, 'base64')).validTo)
      return Number.isNaN(expiry) ? [] : [expiry]
    } catch {
      return []
    }
  })
  return expiries.length === 0 ? undefined : new Date(Math.min(...expiries)).toISOString().slice(0, 10)
}
