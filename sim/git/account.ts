import type { PublicKey } from './public-key.ts'

/** A user, an organization or group, or the app's bot user. */
export interface Account {
  readonly id: number
  readonly login: string
  readonly name: string
  readonly email: string
  readonly kind: 'user' | 'organization' | 'bot'
  readonly token: string
  readonly createdAt: string
  readonly sshKeys: PublicKey[]
}
