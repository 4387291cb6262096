import { createWriteStream, existsSync, mkdirSync, renameSync, rmSync, createReadStream, statSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { debianIndex } from './debian-index.ts'
import { DEBIAN_RELEASES, DEBIAN_VERSIONS } from './debian-release.ts'
import { fetchFromMirror } from './mirror.ts'

export interface PackageServer extends AsyncDisposable {
  readonly url: string
  /** Requested site paths, oldest first. */
  readonly requested: readonly string[]
  /** Stops serving until {@link start}, which reuses the address. */
  stop(): Promise<void>
  start(): Promise<void>
}

/** The path of apt's package lists. The packages themselves are in the pool. */
const LISTS = '/debian/dists/'
/** The security archive is small, so its signed lists are passed on unchanged. */
const SECURITY_LISTS = '/debian-security/dists/'

/**
 * Serves everything that lab machines can download: Debian's server packages at `/debian` and its security archive
 * at `/debian-security`, through the host's mirror, and local directories at `/site`. Packages are cached, because a published version never changes.
 * @param address - The listen address, on the machines' network only.
 * @param cacheDir - The package cache directory.
 * @param site - Directories to serve; the first one that has a file wins.
 */
export async function openPackageServer(
  address: string,
  mirror: string,
  cacheDir: string,
  ...site: readonly string[]
): Promise<PackageServer> {
  const indexes = new Map<string, string>()
  for (const version of DEBIAN_VERSIONS)
    indexes.set(DEBIAN_RELEASES[version].codename, await debianIndex(cacheDir, mirror, version))
  const requested: string[] = []
  const server = createServer((request, response) => {
    const answer = route(request, response)
    answer.catch((error: unknown) => {
      if (response.headersSent) response.destroy(error instanceof Error ? error : undefined)
      else refuse(response, 502)
    })
  })

  async function route({ url = '/', method = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = new URL(url, 'http://lab').pathname
    const decoded = decodeURIComponent(path)
    if (/(^|\/)\.\.?(\/|$)/.test(decoded) || !['GET', 'HEAD'].includes(method)) return refuse(response, 403)
    if (path.startsWith('/site/')) {
      requested.push(path.slice('/site'.length))
      return sendFile(siteFile(decoded.slice('/site'.length)), response)
    }
    if (path.startsWith(LISTS)) return sendList(decoded.slice(LISTS.length), response)
    if (path.startsWith(SECURITY_LISTS)) {
      const from = await fetchFromMirror(`${mirror}${path.slice('/debian'.length)}`)
      return pipeline(from, response.writeHead(from.statusCode ?? 502))
    }
    if (/^\/debian(-security)?\/pool\//.test(path)) return debian(path.slice('/debian'.length), response)
    return refuse(response, 404)
  }

  function siteFile(path: string): string {
    const files = site.map((folder) => join(folder, path))
    return files.find((file) => existsSync(file)) ?? join('/nonexistent', path)
  }

  async function sendList(path: string, response: ServerResponse): Promise<void> {
    const [codename = '', ...below] = path.split('/')
    const index = indexes.get(codename)
    return index === undefined ? refuse(response, 404) : sendFile(join(index, ...below), response)
  }

  async function debian(path: string, response: ServerResponse): Promise<void> {
    const file = join(cacheDir, decodeURIComponent(path))
    if (existsSync(file)) return sendFile(file, response)
    const from = await fetchFromMirror(`${mirror}${path}`)
    if (from.statusCode !== 200) {
      from.resume()
      return refuse(response, from.statusCode ?? 502)
    }
    mkdirSync(dirname(file), { recursive: true })
    const making = `${file}.${process.pid}.${requested.length}.${Math.random()}`
    try {
      await pipeline(from, createWriteStream(making))
      renameSync(making, file)
    } finally {
      rmSync(making, { force: true })
    }
    return sendFile(file, response)
  }

  let port = 0
  const start = async (): Promise<void> => {
    if (server.listening) return
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen(port, address, resolve))
    port = (server.address() as AddressInfo).port
  }
  const stop = async (): Promise<void> => {
    if (!server.listening) return
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
  await start()
  return { url: `http://${address}:${port}`, requested, start, stop, [Symbol.asyncDispose]: stop }
}

async function sendFile(file: string, response: ServerResponse): Promise<void> {
  if (!existsSync(file) || !statSync(file).isFile()) return refuse(response, 404)
  response.writeHead(200, { 'content-length': statSync(file).size })
  await pipeline(createReadStream(file), response)
}

function refuse(response: ServerResponse, status: number): void {
  response.writeHead(status).end()
}
