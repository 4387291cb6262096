import { createPrivateKey, X509Certificate } from 'node:crypto'

export function isRsaKey(pem: string): boolean {
  try {
    // Octokit also accepts a key on one line with escaped newlines.
    return createPrivateKey(pem.replaceAll(String.raw`\n`, '\n')).asymmetricKeyType === 'rsa'
  } catch {
    return false
  }
}

/** The certificates in a PEM file, without anything else that it holds. `undefined` if it has none or a damaged one. */
export function certificatesIn(pem: string): string | undefined {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
  try {
    return blocks?.map((block) => new X509Certificate(block).toString()).join('')
  } catch {
    return undefined
  }
}
