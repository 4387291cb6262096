import type { KeyType } from '../core/key-type.ts'
import { badSshKey, readOpenSshKey } from './openssh-key-file.ts'
import { newSshKey, readSshKey, type SshKeyPair } from './ssh-key.ts'
import { newRsaSshKey, readRsaSshKey } from './ssh-rsa-key.ts'

/** Makes a new pair of a kind with Web Crypto's randomness; RSA takes up to some seconds. */
export function newSshKeyOfType(type: KeyType, comment: string): Promise<SshKeyPair> {
  switch (type) {
    case 'ed25519':
      return newSshKey(comment)
    case 'rsa-4096':
      return newRsaSshKey(comment)
    default:
      return type satisfies never
  }
}

/**
 * Reads an unencrypted OpenSSH private key file of either kind, checking everything that the format repeats.
 * @throws Problem `secrets.ssh-key` when it is anything else; the text itself is never quoted.
 */
export function readAnySshKey(file: string): Promise<SshKeyPair & { readonly comment: string }> {
  const bad = badSshKey('Use an Ed25519 or RSA key without a passphrase, as `ssh-keygen -N ""` creates.')
  return readOpenSshKey(file, bad).type === 'ssh-rsa' ? readRsaSshKey(file) : readSshKey(file)
}
