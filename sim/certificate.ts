import { X509Certificate, createHash, generateKeyPair, randomBytes, sign, type KeyObject } from 'node:crypto'
import { isIP } from 'node:net'
import { promisify } from 'node:util'

/** An X.509 distinguished name, with attributes in encoding order. */
export type Name = readonly (readonly [attribute: 'CN' | 'O' | 'OU', value: string])[]

/** A certificate's subject or issuer: a name and its ECDSA P-256 key. */
export interface Identity {
  readonly name: Name
  readonly key: KeyObject
}

export interface CertificateRequest {
  /** Milliseconds since the epoch. */
  readonly notBefore: number
  readonly notAfter: number
  readonly usages: 'authority' | readonly ('client' | 'server')[]
  /** Subject alternative names: DNS names and IP addresses. */
  readonly subjects?: readonly string[]
}

/** Creates an identity with a new key pair. */
export async function createIdentity(name: Name): Promise<Identity> {
  const { privateKey } = await promisify(generateKeyPair)('ec', { namedCurve: 'P-256' })
  return { name, key: privateKey }
}

/** Reads the subject of a certificate that this module issued. */
export function subjectOf(pem: string): Name {
  const parts = new X509Certificate(pem).subject.matchAll(/^(CN|O|OU)=(.*)$/gm)
  return [...parts].map(([, attribute, value = '']) => [attribute as Name[number][0], value.replaceAll(/\\(.)/g, '$1')])
}

/**
 * An X.509 certificate of version 3 as PEM, for simulated servers and their clients.
 * @see https://www.rfc-editor.org/rfc/rfc5280#section-4.1
 * @see docs/explanation/architecture.md
 */
export function issueCertificate(subject: Identity, issuer: Identity, request: CertificateRequest): string {
  const algorithm = sequence(oid('ecdsaWithSha256'))
  const signed = sequence(
    der(TAG.version, der(TAG.integer, Buffer.of(2))),
    // The leading byte keeps the serial number positive and minimally encoded.
    der(TAG.integer, Buffer.of(1), randomBytes(7)),
    algorithm,
    distinguished(issuer.name),
    sequence(time(request.notBefore), time(request.notAfter)),
    distinguished(subject.name),
    sequence(sequence(oid('ecPublicKey'), oid('p256')), bits(point(subject))),
    der(TAG.extensions, sequence(...extensions(subject, issuer, request))),
  )
  const text = sequence(signed, algorithm, bits(sign('sha256', signed, issuer.key))).toString('base64')
  return `-----BEGIN CERTIFICATE-----\n${text.replaceAll(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`
}

function extensions(subject: Identity, issuer: Identity, { usages, subjects = [] }: CertificateRequest): Buffer[] {
  const yes = der(TAG.boolean, Buffer.of(0xff))
  const plain = (id: Oid, value: Buffer): Buffer => sequence(oid(id), der(TAG.octets, value))
  const critical = (id: Oid, value: Buffer): Buffer => sequence(oid(id), yes, der(TAG.octets, value))
  const keyId = (whose: Identity): Buffer => createHash('sha1').update(point(whose)).digest()
  const names = subjects.length === 0 ? [] : [plain('subjectAltName', sequence(...subjects.map(generalName)))]
  // KeyUsage bits, from the left: digitalSignature, keyEncipherment, keyCertSign.
  return usages === 'authority'
    ? [
        critical('keyUsage', bits(Buffer.of(0b1010_0100), 2)),
        critical('basicConstraints', sequence(yes)),
        plain('subjectKeyIdentifier', der(TAG.octets, keyId(subject))),
        ...names,
      ]
    : [
        critical('keyUsage', bits(Buffer.of(0b1010_0000), 5)),
        plain('extKeyUsage', sequence(...usages.map(oid))),
        critical('basicConstraints', sequence()),
        plain('authorityKeyIdentifier', sequence(der(TAG.keyIdentifier, keyId(issuer)))),
        ...names,
      ]
}

function distinguished(name: Name): Buffer {
  return sequence(...name.map(([id, value]) => der(TAG.set, sequence(oid(id), der(TAG.utf8, Buffer.from(value))))))
}

/** The public key, uncompressed. */
function point({ key }: Identity): Buffer {
  const { x = '', y = '' } = key.export({ format: 'jwk' })
  return Buffer.concat([Buffer.of(4), Buffer.from(x, 'base64url'), Buffer.from(y, 'base64url')])
}

function generalName(name: string): Buffer {
  if (isIP(name) === 0) return der(TAG.dnsName, Buffer.from(name))
  if (isIP(name) === 4) return der(TAG.address, Buffer.from(name.split('.').map(Number)))
  const [head = '', tail = ''] = name
    .split('::')
    .map((half) => half.replaceAll(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')))
  return der(TAG.address, Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex'))
}

/** RFC 5280 requires UTCTime (two-digit years) through 2049. */
function time(ms: number): Buffer {
  const text = new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, '')
  return text < '2050' ? der(TAG.utcTime, Buffer.from(text.slice(2))) : der(TAG.generalizedTime, Buffer.from(text))
}

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyIdentifier: 0x80,
  dnsName: 0x82,
  address: 0x87,
  version: 0xa0,
  extensions: 0xa3,
}

/** DER-encoded object identifiers. */
const OIDS = {
  CN: '550403',
  O: '55040a',
  OU: '55040b',
  subjectKeyIdentifier: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyIdentifier: '551d23',
  extKeyUsage: '551d25',
  server: '2b06010505070301',
  client: '2b06010505070302',
  ecPublicKey: '2a8648ce3d0201',
  p256: '2a8648ce3d030107',
  ecdsaWithSha256: '2a8648ce3d040302',
}
type Oid = keyof typeof OIDS

const oid = (id: Oid): Buffer => der(TAG.oid, Buffer.from(OIDS[id], 'hex'))
const sequence = (...parts: readonly Buffer[]): Buffer => der(TAG.sequence, ...parts)
const bits = (bytes: Buffer, unused = 0): Buffer => der(TAG.bits, Buffer.of(unused), bytes)

/** Encodes tag, length and content. The content must be under 64 KiB. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const size = parts.reduce((sum, part) => sum + part.length, 0)
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff]
  return Buffer.concat([Buffer.of(tag, ...length), ...parts])
}
