import { spawn } from 'node:child_process'
import { timingSafeEqual } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import ssh2 from 'ssh2'
import type { AuthContext, Connection, ServerChannel } from 'ssh2'
import { socketOf } from '../ssh-socket.ts'
import { ed25519Key } from './ed25519-key.ts'
import { gitEnvironment } from './git-environment.ts'
import { NO_COMMIT, type GitRepository } from './repository.ts'

/** The identity that a public key authenticates. */
export interface SshPrincipal {
  readonly name: string
}

export interface RefUpdate {
  readonly ref: string
  readonly before: string
  readonly after: string
}

/** Authentication and authorization callbacks from the SSH server to the forge. */
export interface GitAccess<Principal extends SshPrincipal> {
  /** The principal that registered this key blob; `undefined` rejects the login. */
  identify(blob: Buffer): Principal | undefined
  /** Returns the repository's location, or the error message if access is denied. */
  open(
    principal: Principal,
    path: string,
    access: 'read' | 'write',
  ): { readonly repository: GitRepository } | { readonly refused: string }
  /** The message for a login without a command. */
  greeting(principal: Principal): string
  pushed(principal: Principal, path: string, updates: readonly RefUpdate[]): Promise<void>
}

export interface GitSshServer extends AsyncDisposable {
  /** Listen address; `127.0.0.1` for the built-in server. */
  readonly host: string
  readonly port: number
  /** Line for a known_hosts file: `[127.0.0.1]:PORT ssh-ed25519 …`. */
  readonly knownHosts: string
  /** `ssh-ed25519 …` */
  readonly hostKey: string
  close(): Promise<void>
}

/**
 * Serves Git over SSH on loopback as forges do: `git-upload-pack` and `git-receive-pack` with a registered key, no
 * shell.
 * @param port - 0 picks a free port.
 */
export async function gitSshServer<Principal extends SshPrincipal>(
  access: GitAccess<Principal>,
  port = 0,
): Promise<GitSshServer> {
  const hostKey = ed25519Key()
  const clients = new Set<Connection>()
  const server = new ssh2.Server({ hostKeys: [hostKey.privateKey] }, (client) => {
    clients.add(client)
    // Otherwise Nagle's algorithm and delayed ACKs add 40 ms to each response.
    socketOf(client).setNoDelay(true)
    client.on('close', () => clients.delete(client))
    client.on('error', () => client.end())
    let principal: Principal | undefined
    client.on('authentication', (context) => {
      principal = authenticate(context, access)
      if (principal === undefined) context.reject(['publickey'])
      else context.accept()
    })
    client.on('session', (acceptSession) => {
      const session = acceptSession()
      let protocol = ''
      session.on('env', (accept, _reject, { key, val }) => {
        if (key === 'GIT_PROTOCOL' && /^[a-z0-9=:]{1,64}$/.test(val)) protocol = val
        accept?.()
      })
      session.on('shell', (accept) => {
        const channel = accept()
        channel.stderr.write(`${principal === undefined ? '' : access.greeting(principal)}\n`)
        finish(channel, 1)
      })
      session.on('exec', (accept, reject, { command }) => {
        if (principal === undefined) return reject()
        void serveCommand(accept(), command, protocol, principal, access)
      })
    })
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(port, '127.0.0.1', resolve)
  })
  const address = server.address() as AddressInfo
  const close = async () => {
    for (const client of clients) client.end()
    await new Promise<void>((resolve) => server.close(() => resolve()))
  }
  const { publicKey } = hostKey
  return {
    host: '127.0.0.1',
    port: address.port,
    hostKey: publicKey,
    knownHosts: `[127.0.0.1]:${address.port} ${publicKey}`,
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** A client first offers a key without proof. Only a valid signature over this session authenticates it. */
function authenticate<Principal extends SshPrincipal>(
  context: AuthContext,
  access: GitAccess<Principal>,
): Principal | undefined {
  if (context.method !== 'publickey' || context.username !== 'git') return undefined
  const principal = access.identify(context.key.data)
  if (principal === undefined || context.signature === undefined) return principal
  const key = ssh2.utils.parseKey(
    `${context.key.algo.replace(/^rsa-sha2-\d+$/, 'ssh-rsa')} ${context.key.data.toString('base64')}`,
  )
  if (key instanceof Error || context.blob === undefined) return undefined
  if (!timingSafeEqual(key.getPublicSSH(), context.key.data)) return undefined
  // Typed as boolean, but returns an Error for a malformed signature.
  const proved: unknown = key.verify(context.blob, context.signature, context.hashAlgo)
  return proved === true ? principal : undefined
}

async function serveCommand<Principal extends SshPrincipal>(
  channel: ServerChannel,
  command: string,
  protocol: string,
  principal: Principal,
  access: GitAccess<Principal>,
): Promise<void> {
  const asked = gitCommand(command)
  if (asked === undefined) {
    channel.stderr.write(`Invalid command: '${command}'\n`)
    return finish(channel, 1)
  }
  const { service, path } = asked
  const writing = service === 'receive-pack'
  const opened = access.open(principal, path, writing ? 'write' : 'read')
  if ('refused' in opened) {
    channel.stderr.write(`${opened.refused}\n`)
    return finish(channel, 1)
  }
  const { repository } = opened
  const before = writing ? repository.refs('refs/') : new Map<string, string>()
  const exit = await runService(channel, service, protocol, repository)
  if (writing) {
    const updates = refUpdates(before, repository.refs('refs/'))
    if (updates.length > 0) await access.pushed(principal, path, updates)
  }
  finish(channel, exit)
}

/** Parses a Git client's SSH command. The repository path is returned as `owner/name`. */
export function gitCommand(
  command: string,
): { readonly service: 'upload-pack' | 'receive-pack'; readonly path: string } | undefined {
  const match = /^git[- ](upload-pack|receive-pack) '?\/?([A-Za-z0-9._/-]+?)(?:\.git)?\/?'?$/.exec(command)
  const [, service, path] = match ?? []
  if ((service !== 'upload-pack' && service !== 'receive-pack') || path === undefined) return undefined
  return { service, path }
}

function runService(
  channel: ServerChannel,
  service: string,
  protocol: string,
  repository: GitRepository,
): Promise<number> {
  const env = gitEnvironment(protocol === '' ? {} : { GIT_PROTOCOL: protocol })
  const child = spawn('git', [service, repository.directory], { env, stdio: 'pipe' })
  channel.pipe(child.stdin)
  child.stdin.on('error', () => undefined)
  child.stdout.pipe(channel, { end: false })
  child.stderr.pipe(channel.stderr, { end: false })
  channel.on('close', () => child.kill())
  return new Promise((resolve) => {
    child.once('error', () => resolve(1))
    child.once('close', (code) => resolve(code ?? 1))
  })
}

export function refUpdates(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): readonly RefUpdate[] {
  const names = [...new Set([...before.keys(), ...after.keys()])]
  return names
    .map((ref) => ({ ref, before: before.get(ref) ?? NO_COMMIT, after: after.get(ref) ?? NO_COMMIT }))
    .filter((update) => update.before !== update.after)
}

function finish(channel: ServerChannel, exit: number): void {
  if (channel.destroyed) return
  channel.exit(exit)
  channel.end()
}
