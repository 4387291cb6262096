// Finds the archive of a chart in a Helm repository or an OCI registry, for installs and for previews.
import { childPath } from '../../../src/core/base/paths.ts'
import type { RemoteChart } from '../../../src/core/model/previews/chart-release.ts'
import { mirrored } from '../../../src/core/settings/mirror.ts'
import { decompress } from './archive.ts'
import { type ChartArchive, type ChartClient, successful } from './download.ts'
import { locateInRegistry } from './registry.ts'
import { RenderError } from './render-error.ts'
import { indexEntry } from './repository-index.ts'

/** Successive charts of one repository come from the same copy of its index. */
export class ChartRepositories {
  readonly #client: ChartClient
  readonly #mirrors: Readonly<Record<string, string>>
  #lastIndex: { readonly url: string; readonly text: string } | undefined

  constructor(client: ChartClient, mirrors: Readonly<Record<string, string>>) {
    this.#client = client
    this.#mirrors = mirrors
  }

  async locate(source: Exclude<RemoteChart, { readonly from: 'git' }>): Promise<ChartArchive> {
    const url = mirrored(source.url, this.#mirrors).replace(/\/$/, '')
    if (source.from === 'oci' && url.startsWith('oci://')) return locateInRegistry(this.#client, { ...source, url })
    if (source.from === 'archive') return { digest: '', from: url, download: () => this.#client.get(url) }
    // A mirror may be a registry for a repository, or the reverse.
    const whole = source.from === 'oci' ? url : childPath(url, source.chart)
    const version = source.from === 'oci' ? (source.tag ?? source.version) : source.version
    if (whole.startsWith('oci://')) return locateInRegistry(this.#client, { from: 'oci', url: whole, version })
    const at = whole.lastIndexOf('/')
    return this.#fromIndex(this.#client.start(`${whole.slice(0, at)}/index.yaml`), whole.slice(at + 1), version)
  }

  async #fromIndex(index: URL, chart: string, version: string): Promise<ChartArchive> {
    const client = this.#client
    if (this.#lastIndex?.url !== index.href) {
      const response = await client.request(index, index, { headers: { 'accept-encoding': 'gzip' } })
      const { body, header } = successful(index, response)
      const text = (header('content-encoding') === 'gzip' ? await decompress(body) : body).toString()
      this.#lastIndex = { url: index.href, text }
    }
    const entry = indexEntry(this.#lastIndex.text, chart, version, client.isForMerged)
    if (entry === 'unlisted') throw new RenderError('not-found', index.host, { missing: version })
    if (entry === undefined || !URL.canParse(entry.url, index.href)) throw new RenderError('not-found', index.host)
    // A mirror's index may name its own archives or upstream's.
    const address = mirrored(entry.url, this.#mirrors)
    if (address.startsWith('oci://')) {
      const [, url = address, tag] = /^(.*):([\w.-]+)$/.exec(address) ?? []
      return locateInRegistry(client, { from: 'oci', url, tag, version })
    }
    const url = new URL(address, index)
    const origin = address === entry.url ? index : client.start(url.href)
    const download = async (): Promise<Buffer> => successful(origin, await client.request(origin, url)).body
    return { digest: entry.digest, from: url.href, listedAs: entry.url, download }
  }
}
