import { randomBytes } from 'node:crypto'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { Lan } from '../../lan/lan.ts'

/** Long enough for slow joins, short enough to limit the damage of a leak. */
const TOKEN_TTL_MS = 2 * 3_600_000
const LETTERS = 'abcdefghijklmnopqrstuvwxyz0123456789'

/** A random token in the format `abcdef.0123456789abcdef`. */
export function newBootstrapToken(): string {
  const letters = [...randomBytes(22)].map((byte) => LETTERS[byte % LETTERS.length] ?? 'a').join('')
  return `${letters.slice(0, 6)}.${letters.slice(6)}`
}

/** The key that encrypts uploaded control plane certificates: 32 random bytes in hexadecimal. */
export function newCertificateKey(): string {
  return randomBytes(32).toString('hex')
}

/** The cluster's bootstrap token, created on first use and stored in the runner's keystore. */
export function bootstrapToken(lan: Lan): string {
  const stored = lan.keys.bootstrapToken()
  if (stored !== undefined) return stored
  const token = newBootstrapToken()
  lan.keys.recordBootstrapToken(token)
  return token
}

/** The Secret that registers a bootstrap token with the cluster. */
export function tokenSecret(token: string, nowMs: number): KubeObject {
  const [id = '', secret = ''] = token.split('.')
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: `bootstrap-token-${id}`, namespace: 'kube-system' },
    type: 'bootstrap.kubernetes.io/token',
    stringData: {
      description: 'Slipway: nodes that join',
      'token-id': id,
      'token-secret': secret,
      expiration: new Date(nowMs + TOKEN_TTL_MS).toISOString().replace(/\.\d{3}Z$/, 'Z'),
      'usage-bootstrap-authentication': 'true',
      'usage-bootstrap-signing': 'true',
      'auth-extra-groups': 'system:bootstrappers:kubeadm:default-node-token',
    },
  }
}
