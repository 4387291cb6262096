import { X509Certificate } from 'node:crypto'
import { issueCertificate, createIdentity } from '../certificate.ts'

/**
 * Maximum lifetimes of `pveproxy` certificates and of the cluster CA:
 * https://pve.proxmox.com/wiki/Certificate_Management
 */
const LEAF_LIFE_MS = 730 * 24 * 3_600_000
const CA_LIFE_MS = 3_650 * 24 * 3_600_000

export interface Pki {
  /** The cluster's own CA (`/etc/pve/pve-root-ca.pem`). */
  readonly caPem: string
  readonly certPem: string
  readonly keyPem: string
  /** SHA-256 of the leaf, upper-case hexadecimal pairs with colons. */
  readonly fingerprint: string
}

/** Creates a CA and a server certificate. Validity uses the real clock, because TLS clients check against it. */
export async function createPki(names: readonly string[], addresses: readonly string[]): Promise<Pki> {
  const now = Date.now()
  const notBefore = now - 60_000
  const ca = await createIdentity([
    ['CN', 'Proxmox Virtual Environment'],
    ['OU', 'simulated'],
    ['O', 'PVE Cluster Manager CA'],
  ])
  const leaf = await createIdentity([
    ['CN', names[0] ?? 'pve'],
    ['OU', 'PVE Cluster Node'],
    ['O', 'Proxmox Virtual Environment'],
  ])
  const subjects = [...names, ...addresses]
  const certPem = issueCertificate(leaf, ca, { notBefore, notAfter: now + LEAF_LIFE_MS, usages: ['server'], subjects })
  return {
    caPem: issueCertificate(ca, ca, { notBefore, notAfter: now + CA_LIFE_MS, usages: 'authority' }),
    certPem,
    keyPem: leaf.key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    fingerprint: new X509Certificate(certPem).fingerprint256,
  }
}
