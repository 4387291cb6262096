import { X509Certificate } from 'node:crypto'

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
