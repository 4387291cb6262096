import type { TailnetConnection } from '../config.ts'
import { readSecretFile } from './secret-file.ts'

/** What a machine needs to join a tailnet. */
export interface TailnetKey {
  /** Secret. */
  readonly authKey: string
  /** `undefined`: Tailscale's own. */
  readonly loginServer: string | undefined
  /** Where the key is, for whoever has to replace it. */
  readonly file: string
}

/** @throws Problem `tailnet.key-file` when it cannot be read, can be read by others, or holds no key. */
export function readTailnetKey(name: string, { authKeyFile: file, loginServer }: TailnetConnection): TailnetKey {
  const authKey = readSecretFile(name, file, {
    code: 'tailnet.key-file',
    holds: 'auth key',
    // Those of Tailscale begin with `tskey-auth-`; Headscale has given out several forms.
    form: /^[\w-]{20,500}$/,
    remedies: { unread: 'Write the auth key there, mode 0600.', other: 'Write one there, on one line.' },
  })
  return { authKey, loginServer, file }
}
