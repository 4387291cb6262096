import { spawn, type ChildProcess } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer, type IncomingMessage } from 'node:http'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { runCommand } from './command.ts'

/** OpenSSH only runs an AuthorizedKeysCommand whose whole path is writable by root alone. */
const PLACE = '/run'
/** A request contains only a key and a command. */
const MAX_REQUEST_BYTES = 64 * 1024

/** What a login may do. */
export type GitDecision =
  | { readonly directory: string; readonly service: 'upload-pack' | 'receive-pack' }
  /** The error message for the client. */
  | { readonly refused: string }

/** Authorizes keys and commands. It is called for every connection, so changes apply immediately. */
export interface GitGate {
  /** @param key - The blob of the public key that the client offers. */
  admits(key: Buffer): boolean
  /** @param command - As the client sent it; empty for a shell request. */
  decide(key: Buffer, command: string): Promise<GitDecision>
  /** Called after the command has exited and before the client is notified. */
  ended(key: Buffer, command: string): Promise<void>
}

export interface GitServer extends AsyncDisposable {
  readonly port: number
  /** `ssh-ed25519 AAAA…` */
  readonly hostKey: () => string
  /** The number of connections so far. */
  readonly connections: () => number
  /**
   * Uses a new host key for later connections, as after a reinstall.
   * @returns A function that restores the previous key.
   */
  changeHostKey(): Promise<() => void>
}

const HOST_KEY = ['host', 'host.pub'] as const

/** Describes the missing prerequisites of the Git server in one line. */
export function missingForGitServer(): string | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'a Git server needs Linux and root'
  for (const [name, from] of [
    ['/usr/sbin/sshd', 'openssh-server'],
    ['/usr/bin/git-shell', 'git'],
    ['/usr/bin/curl', 'curl'],
  ] as const)
    if (!existsSync(name)) return `a Git server needs the package ${from}`
  return undefined
}

/**
 * Serves bare repositories with OpenSSH as forges do: the user `git`, no shell, registered keys only. Each connection
 * gets its own sshd process, so sshd opens no port and leaves no daemon behind.
 * @param port - 0 picks a free port.
 */
export async function openGitServer(gate: GitGate, address = '127.0.0.1', port = 0): Promise<GitServer> {
  const folder = mkdtempSync(join(PLACE, 'lab-git-'))
  const children = new Set<ChildProcess>()
  let connections = 0
  // sshd's privilege separation directory, which its service normally creates at boot.
  mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
  const questions = createHttpServer((request, response) => {
    answer(gate, request).then(
      ({ status, text }) => response.writeHead(status).end(text),
      (error: unknown) => response.writeHead(500).end(`${String(error)}\n`),
    )
  })
  const socket = join(folder, 'gate')
  await new Promise<void>((resolve) => questions.listen(socket, resolve))
  const hostKey = (): string => readFileSync(join(folder, 'host.pub'), 'utf8').split(' ').slice(0, 2).join(' ')
  const newHostKey = async (): Promise<void> => {
    for (const name of HOST_KEY) rmSync(join(folder, name), { force: true })
    await runCommand('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', join(folder, 'host'))
  }
  await newHostKey()
  writeFileSync(join(folder, 'serve'), serve(socket))
  chmodSync(join(folder, 'serve'), 0o755)
  writeFileSync(join(folder, 'keys'), keys(socket, join(folder, 'serve')))
  chmodSync(join(folder, 'keys'), 0o755)
  // `git` gets this process's uid, so the repositories keep their owner.
  const users = readFileSync('/etc/passwd', 'utf8').replace(/^git:.*\n/m, '')
  writeFileSync(join(folder, 'passwd'), `${users.trimEnd()}\ngit:x:0:0:git:${folder}:/bin/sh\n`)
  writeFileSync(join(folder, 'sshd_config'), settings(folder))

  const server = createServer({ noDelay: true }, (client) => {
    connections += 1
    const child = spawn(
      'setpriv',
      ['--pdeathsig', 'KILL', 'unshare', '--mount', '--propagation', 'private', 'sh', '-c', CONNECTION, folder],
      { stdio: ['pipe', 'pipe', 'ignore'], env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' } },
    )
    children.add(child)
    client.pipe(child.stdin)
    child.stdout.pipe(client)
    client.on('error', () => child.kill())
    client.on('close', () => child.kill())
    child.stdin.on('error', () => client.destroy())
    child.once('error', () => client.destroy())
    child.once('exit', () => children.delete(child))
  })
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(port, address, resolve))
  return {
    port: (server.address() as AddressInfo).port,
    hostKey,
    connections: () => connections,
    async changeHostKey() {
      const before = HOST_KEY.map((name) => readFileSync(join(folder, name)))
      await newHostKey()
      return () => HOST_KEY.forEach((name, index) => writeFileSync(join(folder, name), before[index]!, { mode: 0o600 }))
    },
    async [Symbol.asyncDispose]() {
      const closed = new Promise((resolve) => server.close(resolve))
      for (const child of children) child.kill('SIGKILL')
      await closed
      questions.closeAllConnections()
      await new Promise((resolve) => questions.close(resolve))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

async function answer(
  gate: GitGate,
  request: IncomingMessage,
): Promise<{ readonly status: number; readonly text: string }> {
  let text = ''
  for await (const part of request as AsyncIterable<Buffer>) {
    text += part.toString('utf8')
    if (text.length > MAX_REQUEST_BYTES) return { status: 413, text: '' }
  }
  const form = new URLSearchParams(text)
  const key = Buffer.from(form.get('key') ?? '', 'base64')
  const command = form.get('command') ?? ''
  switch (request.url ?? '') {
    case '/admits':
      return { status: gate.admits(key) ? 200 : 403, text: '' }
    case '/decide': {
      const decision = await gate.decide(key, command)
      return 'refused' in decision
        ? { status: 403, text: `${decision.refused}\n` }
        : { status: 200, text: `git-${decision.service} '${decision.directory}'` }
    }
    case '/ended':
      await gate.ended(key, command)
      return { status: 200, text: '' }
    default:
      return { status: 404, text: '' }
  }
}

function settings(folder: string): string {
  return [
    `HostKey ${folder}/host`,
    'AuthorizedKeysFile none',
    `AuthorizedKeysCommand ${folder}/keys %t %k`,
    'AuthorizedKeysCommandUser root',
    'AllowUsers git',
    'PermitRootLogin forced-commands-only',
    'PasswordAuthentication no',
    'KbdInteractiveAuthentication no',
    'AcceptEnv GIT_PROTOCOL',
    'StrictModes no',
    'UsePAM no',
    'PidFile none',
    '',
  ].join('\n')
}

/** Only this sshd process sees the user `git`. */
const CONNECTION = 'mount --bind "$0/passwd" /etc/passwd && exec /usr/sbin/sshd -i -f "$0/sshd_config"'

/** The AuthorizedKeysCommand: takes a key's type and base64, and prints its authorized_keys line if it is allowed. */
function keys(socket: string, serveProgram: string): string {
  return `#!/bin/sh
curl -sf --unix-socket ${socket} --data-urlencode "key=$2" http://gate/admits || exit 0
echo "restrict,command=\\"${serveProgram} $2\\" $1 $2"
`
}

/** The forced command of every login; takes the key's base64. */
function serve(socket: string): string {
  return `#!/bin/sh
key=$1
decision=$(curl -s -w '\\n%{http_code}' --unix-socket ${socket} --data-urlencode "key=$key" \\
  --data-urlencode "command=$SSH_ORIGINAL_COMMAND" http://gate/decide)
status=\${decision##*
}
decision=\${decision%
*}
if [ "$status" != 200 ]; then printf '%s\\n' "$decision" >&2; exit 1; fi
git-shell -c "$decision"
exit=$?
curl -s -o /dev/null --unix-socket ${socket} --data-urlencode "key=$key" \\
  --data-urlencode "command=$SSH_ORIGINAL_COMMAND" http://gate/ended
exit $exit
`
}
