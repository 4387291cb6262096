import type { TailnetConnection } from '../config.ts'
import { readSecretFile } from './secret-file.ts'

/** What a machine needs to join a tailnet. */
export interface TailnetKey {
  /** Secret. */
  readonly authKey: string
  /** `undefined` for Tailscale's own control server. */
  readonly loginServer: string | undefined
  /** The key's file, named in messages that ask the user to replace it. */
  readonly file: string
}

/** @throws Problem `tailnet.key-file` if the file is unreadable, accessible to other users, or contains no key. */
export function readTailnetKey(name: string, { authKeyFile: file, loginServer }: TailnetConnection): TailnetKey {
  const authKey = readSecretFile(name, file, {
    code: 'tailnet.key-file',
    contents: 'auth key',
    // Tailscale's keys start with `tskey-auth-`. Headscale has used several formats.
    pattern: /^[\w-]{20,500}$/,
    remedies: {
      unreadable: 'Write the auth key to that file, with mode 0600.',
      invalid: 'Write the auth key to that file, on one line.',
    },
  })
  return { authKey, loginServer, file }
}
