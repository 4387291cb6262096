import { randomBytes } from 'node:crypto'
import type { KubeObject } from '../../../src/core/model/component.ts'
import type { Lan } from '../../clients/lan.ts'

/** Life of a bootstrap token in the cluster: long enough for slow joins, short enough to be worth little. */
const TOKEN_TTL_MS = 2 * 3_600_000
const LETTERS = 'abcdefghijklmnopqrstuvwxyz0123456789'

/** `abcdef.0123456789abcdef` of unpredictable characters. */
export function newBootstrapToken(): string {
  const letters = [...randomBytes(22)].map((byte) => LETTERS[byte % LETTERS.length] ?? 'a').join('')
  return `${letters.slice(0, 6)}.${letters.slice(6)}`
}

/** 32 bytes as hexadecimal digits, as kubeadm wants the key that control plane certificates are uploaded under. */
export function newCertificateKey(): string {
  return randomBytes(32).toString('hex')
}

/** The cluster's token, made and kept on the LAN; the same for all joins of a run. */
export function bootstrapToken(lan: Lan): string {
  const known = lan.keys.bootstrapToken()
  if (known !== undefined) return known
  const token = newBootstrapToken()
  lan.keys.recordBootstrapToken(token)
  return token
}

/** The Secret by which the cluster knows a token. */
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
