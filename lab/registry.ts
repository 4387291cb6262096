import { spawn, type ChildProcess } from 'node:child_process'
import { createReadStream, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { connect, createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GOGC } from './go-environment.ts'
import { MANIFEST_TYPE, type OciImage } from './oci-image.ts'

const START_MS = 20_000
const POLL_INTERVAL_MS = 50
/** Timeout for uploading one layer over a bridge or loopback. */
const SEND_MS = 60_000

/** A CNCF Distribution registry that serves the images in a directory. */
export interface Registry extends AsyncDisposable {
  /** `http://198.18.0.1:41234` */
  readonly url: string
  /** Stops serving until {@link start}, which reuses the address. */
  stop(): Promise<void>
  start(): Promise<void>
}

export interface RegistryOptions {
  readonly program: string
  /** The storage directory. */
  readonly folder: string
  readonly address: string
  readonly writable: boolean
  readonly access?: RegistryAccess
}

/** The files of a registry that requires TLS and a login. */
export interface RegistryAccess {
  readonly certificate: string
  readonly key: string
  /** With bcrypt hashes. The registry reads it again when it changes. */
  readonly htpasswd: string
}

export async function openRegistry(options: RegistryOptions): Promise<Registry> {
  const { program, folder, address, writable, access } = options
  const port = await freePort(address)
  const url = `${access === undefined ? 'http' : 'https'}://${address}:${port}`
  const work = mkdtempSync(join(tmpdir(), 'lab-registry-'))
  const file = join(work, 'config.json')
  const settings = {
    version: 0.1,
    log: { level: 'error', accesslog: { disabled: true } },
    storage: {
      filesystem: { rootdirectory: folder },
      maintenance: { uploadpurging: { enabled: false }, readonly: { enabled: !writable } },
    },
    http: { addr: `${address}:${port}`, ...(access && { tls: { certificate: access.certificate, key: access.key } }) },
    ...(access && { auth: { htpasswd: { realm: 'lab', path: access.htpasswd } } }),
  }
  // JSON is valid YAML.
  writeFileSync(file, JSON.stringify(settings))
  let running: ChildProcess | undefined
  const registry: Registry = {
    url,
    async start() {
      if (running !== undefined) return
      const child = spawn('setpriv', ['--pdeathsig', 'KILL', program, 'serve', file], {
        stdio: ['ignore', 'ignore', 'pipe'],
        env: { OTEL_TRACES_EXPORTER: 'none', GOGC, PATH: process.env['PATH'] ?? '' },
      })
      let said = ''
      child.stderr.on('data', (part: Buffer) => (said = (said + part.toString()).slice(-2_000)))
      running = child
      child.once('close', () => {
        if (running === child) running = undefined
      })
      const until = Date.now() + START_MS
      while (!(await isListening(address, port))) {
        if (running === undefined || Date.now() > until) throw new Error(`the registry is not responding: ${said}`)
        await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
      }
    },
    async stop() {
      const child = running
      if (child === undefined) return
      const ended = new Promise((resolve) => child.once('close', resolve))
      child.kill('SIGKILL')
      await ended
    },
    async [Symbol.asyncDispose]() {
      await registry.stop()
      rmSync(work, { recursive: true, force: true })
    },
  }
  await registry.start()
  return registry
}

/**
 * Pushes an image under its mirror name, which omits the registry host. @see
 * https://github.com/opencontainers/distribution-spec
 */
export async function pushImage(registry: string, { reference, blobs, manifest }: OciImage): Promise<void> {
  const { repository, tag } = mirrorName(reference)
  for (const { file, digest, size } of blobs) {
    const at = `${registry}/v2/${repository}/blobs`
    if ((await fetch(`${at}/${digest}`, { method: 'HEAD' })).ok) continue
    const started = await fetch(`${at}/uploads/`, { method: 'POST' })
    const location = started.headers.get('location')
    if (started.status !== 202 || location === null) throw new Error(`${reference}: upload ${started.status}`)
    const target = new URL(location, registry)
    target.searchParams.set('digest', digest)
    const status = await putFile(target, file, size)
    if (status !== 201) throw new Error(`${reference}: layer ${status}`)
  }
  const sent = await fetch(`${registry}/v2/${repository}/manifests/${tag}`, {
    method: 'PUT',
    headers: { 'content-type': (JSON.parse(manifest) as { mediaType?: string }).mediaType ?? MANIFEST_TYPE },
    body: manifest,
  })
  if (sent.status !== 201) throw new Error(`${reference}: manifest ${sent.status} ${await sent.text()}`)
}

/** `docker.io/library/busybox:1.35` → repository `library/busybox`, tag `1.35`. */
export function mirrorName(reference: string): { readonly repository: string; readonly tag: string } {
  const match = /^[^/]+\/(.+):([^:/]+)$/.exec(reference)
  if (match === null) throw new Error(`${reference} does not name registry, repository and tag`)
  return { repository: match[1] ?? '', tag: match[2] ?? '' }
}

function putFile(target: URL, file: string, size: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const sending = request(
      target,
      {
        method: 'PUT',
        timeout: SEND_MS,
        headers: { 'content-length': size, 'content-type': 'application/octet-stream' },
      },
      (answer) => {
        answer.resume()
        answer.once('end', () => resolve(answer.statusCode ?? 0))
      },
    )
    sending.once('timeout', () => sending.destroy(new Error(`${target.host} timed out`)))
    sending.once('error', reject)
    createReadStream(file).once('error', reject).pipe(sending)
  })
}

function isListening(address: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, address, () => (socket.destroy(), resolve(true)))
    socket.once('error', () => resolve(false))
  })
}

async function freePort(address: string): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(0, address, resolve))
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}
