// HTTP for charts and manifests.
//
// For unmerged text, a download starts at an allowed host, which may be in the LAN. That host may send the client on: GitHub Pages names
// archives on github.com, which redirects to a CDN, and a registry names a token service and redirects blobs. Those
// hosts cannot be listed in advance, so any other host is reached if it has only public addresses and speaks HTTPS.
import { lookup } from 'node:dns/promises'
import { type Agent, request } from 'undici'
import { isCidrMember } from '../../../src/core/base/ipv4.ts'
import { messageOf } from '../../../src/core/base/problem.ts'
import { chartHost, type RenderFailureCode } from '../../../src/core/model/previews/chart-release.ts'
import { type Dial, httpsAgent } from '../https-agent.ts'
import { RenderError } from './render-error.ts'

/** For a preview's download with its redirects. An install waits that long for each part of a response. */
const DOWNLOAD_TIMEOUT_MS = 120_000
const MAX_REDIRECTS = 5
/** The largest known download, Argo CD's manifests, has 2 MB. */
export const MAX_DOWNLOAD_MIB = 32

/** @see https://www.iana.org/assignments/iana-ipv4-special-registry */
const NOT_PUBLIC = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '224.0.0.0/3',
]

export interface Download {
  /** After redirects. */
  readonly url: URL
  readonly status: number
  readonly header: (name: string) => string
  readonly body: Buffer
}

export interface ChartArchive {
  /** Its SHA-256, according to the repository. Empty if that names none. */
  readonly digest: string
  /** Where it is downloaded from. */
  readonly from: string
  /** Its URL in the repository's index, which may be relative. */
  readonly listedAs?: string
  readonly download: () => Promise<Buffer>
}

interface Access {
  /** As `host` for ports 80 and 443, or `host:port`. Only these may speak plain HTTP. */
  readonly hosts: readonly string[]
  /** The addresses come from the default branch, so any host may be reached. Otherwise only `hosts` are allowed. */
  readonly isForMerged?: true
}

interface RequestOptions {
  readonly headers?: Readonly<Record<string, string>>
  /** Makes it a POST. */
  readonly body?: Buffer | undefined
}

export class ChartClient {
  readonly isForMerged: boolean
  readonly #hosts: ReadonlySet<string>
  readonly #agent: Agent
  readonly #signal: AbortSignal | undefined

  constructor(dial: Dial, { hosts, isForMerged }: Access, signal: AbortSignal | undefined) {
    this.isForMerged = isForMerged === true
    this.#hosts = new Set(hosts.map((host) => chartHost(`https://${host}`)).filter((host) => host !== ''))
    this.#signal = signal
    const checked: Dial = async (host, port, options) => {
      const isAllowed = this.#hosts.has(chartHost(`https://${host.includes(':') ? `[${host}]` : host}:${port}`))
      return dial(isAllowed ? host : await publicAddress(host), port, options)
    }
    this.#agent = httpsAgent(this.isForMerged ? dial : checked, {}, DOWNLOAD_TIMEOUT_MS)
  }

  /** Parses the URL with which a download starts. Credentials in it are dropped. */
  start(address: string): URL {
    if (!/^https?:\/\//.test(address) || !URL.canParse(address)) throw new RenderError('source-unknown')
    const url = Object.assign(new URL(address), { username: '', password: '' })
    if (!this.isForMerged && !this.#hosts.has(chartHost(url.href))) throw new RenderError('host-denied', url.host)
    return url
  }

  async get(address: string): Promise<Buffer> {
    const url = this.start(address)
    return successful(url, await this.request(url, url)).body
  }

  /**
   * Follows redirects, and returns the response whatever its status.
   * @param origin - From {@link start}. Failures name its host, never one that a server has chosen.
   */
  async request(origin: URL, first: URL, { headers = {}, body }: RequestOptions = {}): Promise<Download> {
    const timeout = this.isForMerged ? undefined : AbortSignal.timeout(DOWNLOAD_TIMEOUT_MS)
    const signal = AbortSignal.any([this.#signal, timeout].filter((one) => one !== undefined))
    const { authorization: _token, ...anonymous } = headers
    let url = first
    try {
      for (let hop = 0; hop <= MAX_REDIRECTS; hop++) {
        const mayBePlain = origin.protocol === 'http:' && this.#hosts.has(chartHost(url.href))
        if (url.protocol !== 'https:' && !(url.protocol === 'http:' && mayBePlain)) throw new RenderError('host-denied')
        const response = await request(url, {
          dispatcher: this.#agent,
          method: body === undefined ? 'GET' : 'POST',
          headers: { 'user-agent': 'slipway', ...(url.origin === first.origin ? headers : anonymous) },
          body: body ?? null,
          signal,
        })
        const header = (name: string): string => [response.headers[name] ?? []].flat().join(', ')
        const status = response.statusCode
        if (status < 300 || status >= 400 || header('location') === '')
          return { url, status, header, body: await readLimited(response.body) }
        await response.body.dump()
        url = new URL(header('location'), url)
      }
    } catch (error) {
      this.#signal?.throwIfAborted()
      const failure = error instanceof RenderError ? error.failure : 'unreachable'
      const failed = { url: url.href, reason: messageOf(error), isTransient: true }
      throw new RenderError(timeout?.aborted === true ? 'timeout' : failure, origin.host, {
        request: failed,
        cause: error,
      })
    }
    const reason = `more than ${MAX_REDIRECTS} redirects`
    throw new RenderError('unreachable', origin.host, { request: { url: url.href, reason, isTransient: false } })
  }

  close(): Promise<void> {
    return this.#agent.destroy()
  }
}

async function readLimited(body: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    if (size > MAX_DOWNLOAD_MIB * 1024 * 1024) throw new RenderError('too-large')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

const STATUS_FAILURES: Readonly<Record<number, RenderFailureCode>> = {
  401: 'unauthorized',
  403: 'unauthorized',
  404: 'not-found',
}

export function successful(origin: URL, download: Download): Download {
  const { status, url } = download
  if (status === 200) return download
  const failed = { url: url.href, reason: `HTTP ${status}`, isTransient: status >= 500 }
  throw new RenderError(STATUS_FAILURES[status] ?? 'unreachable', origin.host, { request: failed })
}

/**
 * The connection goes to the address that was checked, so a second lookup cannot change it. IPv6 is not used, because
 * the hosts of a LAN have global IPv6 addresses.
 */
async function publicAddress(host: string): Promise<string> {
  const addresses = host.includes(':') ? [] : await lookup(host, { family: 4, all: true })
  const isPrivate = addresses.some(({ address }) => NOT_PUBLIC.some((range) => isCidrMember(address, range)))
  if (addresses[0] === undefined || isPrivate) throw new RenderError('host-denied')
  return addresses[0].address
}
