// Reads directories of another Git repository. Git itself connects only to a relay on the loopback interface, which
// sends each request through the client that checks addresses, redirects and sizes.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { type Chart, untar } from './archive.ts'
import { type ChartClient, type Download, successful } from './download.ts'
import { inTempDirectory } from './helm.ts'
import { type Limits, runLimited } from './limited-command.ts'
import { RenderError } from './render-error.ts'
import { highestVersion } from './version-range.ts'

/** The regular files below a directory, by their path in it. */
export type ReadDirectory = (path: string) => Promise<Chart>

/** Fetches one commit into a temporary repository. Nothing is checked out. */
export function withGitCommit<T>(
  client: ChartClient,
  { url, ref }: { readonly url: string; readonly ref: string },
  limits: Limits,
  work: (read: ReadDirectory) => Promise<T>,
): Promise<T> {
  const origin = client.start(url)
  return inTempDirectory(async (cwd) => {
    const env = {
      PATH: process.env['PATH'] ?? '/usr/bin:/bin',
      GIT_DIR: cwd,
      GIT_CONFIG_NOSYSTEM: '1',
      GIT_CONFIG_GLOBAL: '/dev/null',
      GIT_TERMINAL_PROMPT: '0',
      GIT_ALLOW_PROTOCOL: 'http',
    }
    const git = async (...args: readonly string[]): Promise<Buffer> => {
      const result = await runLimited({ binary: 'git', args: [...SETTINGS, ...args], env, cwd }, limits)
      if (result?.exit === 0) return result.output
      if (result === undefined) throw new RenderError('source-unknown')
      throw new RenderError(result.exit === -1 ? 'too-large' : 'not-found', origin.host)
    }
    await git('init', '--quiet', '--bare', '--template=')
    // The engines read files as they are committed, whatever `.gitattributes` says about archives.
    await mkdir(join(cwd, 'info'), { recursive: true })
    await writeFile(join(cwd, 'info/attributes'), '* -export-ignore -export-subst\n')
    await withRelay(client, origin, async (remote) => {
      const name = RANGE.test(ref) ? highestTag(await git('ls-remote', '--tags', '--refs', remote), ref) : ref || 'HEAD'
      if (!/^\w[\w./+@-]{0,250}$/.test(name)) throw new RenderError('not-found', origin.host)
      await git('fetch', '--quiet', '--depth=1', '--no-tags', '--no-recurse-submodules', '--', remote, name)
    })
    return work(async (path) => {
      if (path.includes('\0')) throw new RenderError('not-found', origin.host)
      return untar(await git('archive', '--format=tar', '--prefix=chart/', `FETCH_HEAD:${path}`))
    })
  })
}

const SETTINGS = [
  'protocol.version=2',
  'fetch.unpackLimit=1',
  'pack.threads=1',
  'gc.auto=0',
  'maintenance.auto=false',
].flatMap((setting) => ['-c', setting])
const RANGE = /[*^~<>=| ]|\d\.x$/

function highestTag(listing: Buffer, range: string): string {
  const tags = [...listing.toString().matchAll(/\trefs\/tags\/(.+)/g)].map(([, tag = '']) => tag)
  const tag = highestVersion(tags, range)
  return tag === undefined ? '' : `refs/tags/${tag}`
}

const ADVERTISEMENT = '/info/refs?service=git-upload-pack'
const UPLOAD_PACK = '/git-upload-pack'
const FORWARDED_HEADERS = ['git-protocol', 'content-type', 'content-encoding']

/** Relays the two requests of Git's smart protocol. @see https://git-scm.com/docs/http-protocol */
async function withRelay(client: ChartClient, origin: URL, work: (remote: string) => Promise<void>): Promise<void> {
  const prefix = `/${randomUUID()}`
  let base = `${origin.origin}${origin.pathname.replace(/\/$/, '')}`
  let failure: unknown
  const forward = async (request: IncomingMessage, path: string): Promise<Download> => {
    const headers = Object.fromEntries(
      FORWARDED_HEADERS.flatMap((name) => [request.headers[name] ?? []].flat().map((value) => [name, value])),
    ) as Record<string, string>
    const body = path === UPLOAD_PACK ? await buffer(request) : undefined
    const download = successful(origin, await client.request(origin, new URL(base + path), { headers, body }))
    // A repository that was renamed redirects only the first request.
    if (download.url.href.endsWith(ADVERTISEMENT)) base = download.url.href.slice(0, -ADVERTISEMENT.length)
    return download
  }
  const relay = createServer((request, response) => {
    const path = [ADVERTISEMENT, UPLOAD_PACK].find((one) => request.url === prefix + one)
    if (path === undefined) response.writeHead(404).end()
    else
      forward(request, path).then(
        ({ header, body }) => response.writeHead(200, { 'content-type': header('content-type') }).end(body),
        (error: unknown) => {
          failure ??= error
          response.writeHead(502).end()
        },
      )
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  try {
    await work(`http://127.0.0.1:${(relay.address() as AddressInfo).port}${prefix}`)
  } catch (error) {
    throw failure ?? error
  } finally {
    relay.close()
    relay.closeAllConnections()
  }
}
