import { X509Certificate, createHash, createPrivateKey, createPublicKey } from 'node:crypto'
import { issueCertificate, createIdentity, subjectOf, type Identity } from '../certificate.ts'

const YEAR_MS = 365 * 24 * 3_600_000
/** kubeadm's defaults: 8760 h for certificates, 87600 h for CAs. */
const CERTIFICATE_MS = YEAR_MS
const AUTHORITY_MS = 10 * YEAR_MS
/** kubeadm backdates certificates by five minutes to tolerate clock skew. */
const BACKDATED_MS = 5 * 60_000

/**
 * The certificates of `kubeadm init`, as with `encryptionAlgorithm: ECDSA-P256`. Generating kubeadm's default RSA-2048
 * keys would cost more than the rest of a simulated cluster.
 */
export interface Leaf {
  readonly pem: string
  readonly keyPem: string
}

export interface CertificateAuthority extends Leaf, Identity {}

/** SEC 1 (`EC PRIVATE KEY`), as Go's tools write it. */
const privatePem = ({ key }: Identity): string => key.export({ type: 'sec1', format: 'pem' }).toString()

export async function createCa(commonName: string, now: number): Promise<CertificateAuthority> {
  const self = await createIdentity([['CN', commonName]])
  const life = { notBefore: now - BACKDATED_MS, notAfter: now + AUTHORITY_MS }
  const pem = issueCertificate(self, self, { ...life, usages: 'authority', subjects: [commonName] })
  return { ...self, pem, keyPem: privatePem(self) }
}

/** Loads an existing CA, as kubeadm does when it finds the files. */
export async function readCa(pem: string, keyPem: string): Promise<CertificateAuthority> {
  return { name: subjectOf(pem), key: createPrivateKey(keyPem), pem, keyPem }
}

export interface LeafRequest {
  readonly commonName: string
  readonly organizations?: readonly string[]
  readonly usages: readonly ('client' | 'server')[]
  /** DNS names and addresses. */
  readonly subjects?: readonly string[]
}

export async function issue(by: CertificateAuthority, request: LeafRequest, now: number): Promise<Leaf> {
  const { commonName, organizations = [], ...wanted } = request
  const subject = await createIdentity([...organizations.map((name) => ['O', name] as const), ['CN', commonName]])
  const pem = issueCertificate(subject, by, {
    ...wanted,
    notBefore: now - BACKDATED_MS,
    notAfter: now + CERTIFICATE_MS,
  })
  return { pem, keyPem: privatePem(subject) }
}

/** A bare key pair: the service account signing key. */
export async function keyPair(): Promise<{ readonly keyPem: string; readonly publicPem: string }> {
  const keyPem = privatePem(await createIdentity([]))
  return { keyPem, publicPem: createPublicKey(keyPem).export({ type: 'spki', format: 'pem' }).toString() }
}

/** `sha256:<hex>` of the certificate's SubjectPublicKeyInfo, the format of `--discovery-token-ca-cert-hash`. */
export function publicKeyHash(pem: string): string {
  const der = new X509Certificate(pem).publicKey.export({ type: 'spki', format: 'der' })
  return `sha256:${createHash('sha256').update(der).digest('hex')}`
}
