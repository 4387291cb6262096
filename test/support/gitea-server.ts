import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, copyFileSync, linkSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Agent, fetch } from 'undici'
import { program } from '../integration/programs/program.ts'
import { freePort } from './free-port.ts'

/** Gitea refuses to run as root, so root runs it as `nobody`. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined
const START_TIMEOUT_MS = 180_000
const START_POLL_MS = 100
const LOG_CHARACTERS = 20_000

export const GITEA_PASSWORD = 'correct-horse-battery'
/** The scopes that the docs ask for. */
export const BOT_SCOPES = ['write:repository', 'write:issue', 'read:user']

export interface GiteaOptions {
  /** The IPv4 address that HTTP and SSH listen on. Defaults to `127.0.0.1`. */
  readonly address?: string
  /** The host in Gitea's URLs. Defaults to the address. */
  readonly hostname?: string
  /** PEM files, to serve HTTPS. The CA defaults to the certificate itself. */
  readonly tls?: { readonly certFile: string; readonly keyFile: string; readonly caFile?: string }
  /** More of `app.ini`, by section. */
  readonly settings?: Readonly<Record<string, Readonly<Record<string, string | number | boolean>>>>
}

export interface GiteaUser {
  readonly id: number
  readonly login: string
  readonly token: string
}

export interface GiteaServer extends AsyncDisposable {
  /** Without a trailing slash or `/api/v1`. */
  readonly url: string
  readonly sshPort: number
  /** The known_hosts line of the built-in SSH server. */
  readonly knownHosts: string
  /** The site administrator. */
  readonly admin: GiteaUser
  /** Creates a user with {@link GITEA_PASSWORD} and a token, which has all scopes by default. */
  createUser(login: string, scopes?: readonly string[]): Promise<GiteaUser>
  createToken(login: string, scopes: readonly string[]): Promise<string>
  /** Calls a path below `/api/v1`. Throws unless the status is 2xx. */
  readonly api: <T = unknown>(
    user: Pick<GiteaUser, 'token'>,
    method: string,
    path: string,
    body?: unknown,
  ) => Promise<T>
  /** The end of the server's log. */
  log(): string
}

/** Starts a real Gitea with SQLite and its built-in SSH server, on free ports. */
export async function startGitea(options: GiteaOptions = {}): Promise<GiteaServer> {
  const { address = '127.0.0.1', hostname = address, tls } = options
  // The test run's own temporary directory is closed to other users, and so is root's cache with the binary.
  const directory = mkdtempSync('/tmp/slipway-gitea-')
  const binary = join(directory, 'gitea')
  try {
    linkSync(program('gitea'), binary)
  } catch {
    copyFileSync(program('gitea'), binary)
  }
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 })
    if (USER) chownSync(join(directory, name), USER.uid, USER.gid)
    return join(directory, name)
  }
  if (USER) chownSync(directory, USER.uid, USER.gid)
  const [port, sshPort] = await Promise.all([freePort(address), freePort(address)])
  const scheme = tls ? 'https' : 'http'
  const url = `${scheme}://${hostname}:${port}`
  // Every push and fetch starts the binary again, which GOGC makes a quarter cheaper.
  const env = { HOME: directory, PATH: '/usr/local/bin:/usr/bin:/bin', GOGC: '400' }
  const spawnOptions = { cwd: directory, env, ...USER }
  const run = async (file: string, args: string): Promise<unknown> =>
    promisify(execFile)(file, args.split(' '), spawnOptions)
  // Gitea would generate an RSA key of 4096 bits, which takes seconds.
  await run('ssh-keygen', '-q -t rsa -b 2048 -f host-key -N ')
  const hostKey = readFileSync(join(directory, 'host-key.pub'), 'utf8').split(' ').slice(0, 2).join(' ')

  const defaults: GiteaOptions['settings'] = {
    server: {
      PROTOCOL: scheme,
      HTTP_ADDR: address,
      HTTP_PORT: port,
      DOMAIN: hostname,
      ROOT_URL: `${url}/`,
      OFFLINE_MODE: true,
      START_SSH_SERVER: true,
      BUILTIN_SSH_SERVER_USER: 'git',
      SSH_LISTEN_HOST: address,
      SSH_PORT: sshPort,
      SSH_SERVER_HOST_KEYS: join(directory, 'host-key'),
      ...(tls && {
        CERT_FILE: write('tls.crt', readFileSync(tls.certFile)),
        KEY_FILE: write('tls.key', readFileSync(tls.keyFile)),
      }),
    },
    database: { DB_TYPE: 'sqlite3', SQLITE_JOURNAL_MODE: 'WAL', SQLITE_TIMEOUT: 60_000 },
    security: { INSTALL_LOCK: true, PASSWORD_HASH_ALGO: 'pbkdf2$1$50' },
    oauth2: { JWT_SIGNING_ALGORITHM: 'HS256' },
    picture: { DISABLE_GRAVATAR: true },
    'cron.update_checker': { ENABLED: false },
    actions: { ENABLED: false },
    indexer: { ISSUE_INDEXER_TYPE: 'db' },
    webhook: { ALLOWED_HOST_LIST: `loopback,${address}` },
    log: { LEVEL: 'Warn' },
  }
  const ini = Object.keys({ ...defaults, ...options.settings }).flatMap((section) => [
    `[${section}]`,
    ...Object.entries({ ...defaults[section], ...options.settings?.[section] }).map((entry) => entry.join(' = ')),
  ])
  const config = `--config ${write('app.ini', `${ini.join('\n')}\n`)} --work-path ${directory}`

  let log = ''
  const server = spawn(binary, `web ${config}`.split(' '), { ...spawnOptions, stdio: ['ignore', 'pipe', 'pipe'] })
  for (const stream of [server.stdout, server.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (log = (log + text).slice(-LOG_CHARACTERS)))
  const dispatcher = new Agent({
    connect: {
      ...(tls && { ca: readFileSync(tls.caFile ?? tls.certFile) }),
      ...(!isIP(hostname) && { servername: hostname }),
    },
  })

  async function stop(): Promise<void> {
    await dispatcher.destroy()
    if (server.kill('SIGKILL')) await once(server, 'exit')
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
  }

  async function send<T>(authorization: string, method: string, path: string, body?: unknown): Promise<T> {
    const response = await fetch(`${scheme}://${address}:${port}/api/v1${path}`, {
      method,
      dispatcher,
      headers: { authorization, 'content-type': 'application/json' },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: HTTP ${response.status}, ${text}`)
    return (response.headers.get('content-type')?.includes('json') === true && text ? JSON.parse(text) : text) as T
  }
  const api: GiteaServer['api'] = ({ token }, method, path, body) => send(`token ${token}`, method, path, body)

  async function createToken(login: string, scopes: readonly string[]): Promise<string> {
    const basic = `Basic ${btoa(`${login}:${GITEA_PASSWORD}`)}`
    const body = { name: crypto.randomUUID(), scopes }
    return (await send<{ sha1: string }>(basic, 'POST', `/users/${login}/tokens`, body)).sha1
  }

  try {
    const deadline = Date.now() + START_TIMEOUT_MS
    while (!(await send('', 'GET', '/version').catch(() => false))) {
      if (server.exitCode !== null || Date.now() > deadline) throw new Error(`Gitea did not start:\n${log}`)
      await sleep(START_POLL_MS)
    }
    const account = `--username root --email root@example.com --password ${GITEA_PASSWORD}`
    await run(binary, `admin user create --admin ${account} ${config}`)
    const admin = { id: 1, login: 'root', token: await createToken('root', ['all']) }
    return {
      url,
      sshPort,
      knownHosts: `[${hostname}]:${sshPort} ${hostKey}`,
      admin,
      async createUser(login, scopes = ['all']) {
        const { id } = await api<{ id: number }>(admin, 'POST', '/admin/users', {
          username: login,
          email: `${login}@example.com`,
          password: GITEA_PASSWORD,
          must_change_password: false,
        })
        return { id, login, token: await createToken(login, scopes) }
      },
      createToken,
      api,
      log: () => log,
      [Symbol.asyncDispose]: stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
