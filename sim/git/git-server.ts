import { openGitServer } from '../../lab/git-server.ts'
import {
  gitCommand,
  gitSshServer,
  refUpdates,
  type GitAccess,
  type GitSshServer,
  type SshPrincipal,
} from './ssh-server.ts'

/** The built-in server has no prerequisites. OpenSSH needs Linux and root, and listens on the given address. */
export type GitServerKind =
  | { readonly kind: 'built-in' }
  | { readonly kind: 'openssh'; readonly address: string; readonly onStart?: (server: OpensshControl) => void }

/** Test controls of the OpenSSH server. */
export interface OpensshControl {
  readonly connections: () => number
  /** @returns A function that restores the previous key. */
  changeHostKey(): Promise<() => void>
}

/** Serves a forge's repositories over SSH. */
export async function gitServer<Principal extends SshPrincipal>(
  access: GitAccess<Principal>,
  kind: GitServerKind = { kind: 'built-in' },
): Promise<GitSshServer> {
  if (kind.kind === 'built-in') return gitSshServer(access)
  const before = new Map<string, ReadonlyMap<string, string>>()
  const server = await openGitServer(
    {
      admits: (key) => access.identify(key) !== undefined,
      async decide(key, command) {
        const principal = access.identify(key)
        if (principal === undefined) return { refused: 'Permission denied (publickey).' }
        if (command === '') return { refused: access.greeting(principal) }
        const asked = gitCommand(command)
        if (asked === undefined) return { refused: `Invalid command: '${command}'` }
        const writing = asked.service === 'receive-pack'
        const opened = access.open(principal, asked.path, writing ? 'write' : 'read')
        if ('refused' in opened) return opened
        if (writing) before.set(`${key.toString('base64')} ${command}`, opened.repository.refs('refs/'))
        return { directory: opened.repository.directory, service: asked.service }
      },
      async ended(key, command) {
        const id = `${key.toString('base64')} ${command}`
        const refs = before.get(id)
        const principal = access.identify(key)
        const asked = gitCommand(command)
        if (refs === undefined || principal === undefined || asked === undefined) return
        before.delete(id)
        const opened = access.open(principal, asked.path, 'write')
        if ('refused' in opened) return
        const updates = refUpdates(refs, opened.repository.refs('refs/'))
        if (updates.length > 0) await access.pushed(principal, asked.path, updates)
      },
    },
    kind.address,
  )
  kind.onStart?.(server)
  return {
    host: kind.address,
    port: server.port,
    hostKey: server.hostKey(),
    knownHosts: `[${kind.address}]:${server.port} ${server.hostKey()}`,
    close: async () => server[Symbol.asyncDispose](),
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
}
