// Gets a chart from wherever it is, with its dependencies. helm itself downloads nothing.
import { canonical } from '../../../src/core/base/canonical.ts'
import { childPath, ignoreRules, joinPath } from '../../../src/core/base/paths.ts'
import { listAt, textAt } from '../../../src/core/base/records.ts'
import { asYaml11, parseManifest } from '../../../src/core/gitops/documents.ts'
import {
  type ChartLocation,
  type RemoteChart,
  remoteDependency,
} from '../../../src/core/model/previews/chart-release.ts'
import { mirrored } from '../../../src/core/settings/mirror.ts'
import { assertSmall, type Chart, MAX_CHART_FILES, withSubchartsUnpacked } from './archive.ts'
import { cachedChart, type ChartCache } from './cache.ts'
import type { ChartClient } from './download.ts'
import { type ReadDirectory, withGitCommit } from './git-source.ts'
import type { Limits } from './limited-command.ts'
import { RenderError } from './render-error.ts'
import { ChartRepositories } from './repositories.ts'
import { highestVersion } from './version-range.ts'

/** The files of a commit or a working copy. */
export interface ChartFiles {
  /** Its keys are the paths of the regular files. Links must not be among them. */
  readonly files: ReadonlyMap<string, unknown>
  /** A file that is too large is left out. */
  readBytes(paths: readonly string[]): Promise<ReadonlyMap<string, Uint8Array>>
}

export interface LoadOptions extends Limits {
  /** `mirrors.charts` of the spec on the default branch. Their hosts are allowed. */
  readonly mirrors: Readonly<Record<string, string>>
  readonly cache: ChartCache
}

/** Dependencies that are added to the charts of one change, at all levels. This also ends a cycle. */
const MAX_DEPENDENCIES = 100

/** Loads the charts of one change. Both sides see the same index, and the same version for the same range. */
export class ChartLoader {
  readonly #client: ChartClient
  readonly #options: LoadOptions
  readonly #charts = new Map<string, Chart>()
  readonly #repositories: ChartRepositories
  #dependencies = 0

  constructor(client: ChartClient, options: LoadOptions) {
    this.#client = client
    this.#options = options
    this.#repositories = new ChartRepositories(client, options.mirrors)
  }

  async load(source: ChartLocation, files: ChartFiles): Promise<Chart> {
    if (source.from === 'unknown') throw new RenderError('source-unknown')
    if (source.from === 'path') return this.#build((path) => readDirectory(files, path), source.path)
    return this.#remote(source)
  }

  async #remote(source: RemoteChart): Promise<Chart> {
    const key = canonical(source)
    const chart = this.#charts.get(key) ?? (await this.#download(source))
    this.#charts.set(key, chart)
    return chart
  }

  async #download(source: RemoteChart): Promise<Chart> {
    const url = mirrored(source.url, this.#options.mirrors)
    if (source.from === 'git')
      return withGitCommit(this.#client, { ...source, url }, this.#options, (read) => this.#build(read, source.path))
    const archive = await this.#repositories.locate(source).catch((error: unknown) => {
      // The engine may download from upstream what the mirror lacks.
      throw error instanceof RenderError && url !== source.url ? new RenderError(error.failure, error.location) : error
    })
    return cachedChart(this.#options.cache, archive)
  }

  /** What `helm dependency build` and `helm package` make of a directory. */
  async #build(read: ReadDirectory, directory: string): Promise<Chart> {
    const own = await withSubchartsUnpacked(withoutIgnored(await read(directory)))
    if (!own.has('Chart.yaml')) throw new RenderError('not-found', childPath(directory, 'Chart.yaml'))
    const files = new Map(own)
    const locked = listAt(yamlIn(own, 'Chart.lock'), 'dependencies')
    for (const [position, entry] of listAt(yamlIn(own, 'Chart.yaml'), 'dependencies').entries()) {
      if (++this.#dependencies > MAX_DEPENDENCIES) throw new RenderError('too-large')
      const subcharts = [...files.keys()].filter((path) => /^charts\/[^/]+\/Chart\.yaml$/.test(path))
      if (subcharts.some((path) => fulfils(yamlIn(files, path), entry))) continue
      const subchart = await this.#dependency(read, directory, locked.find((one) => fulfils(one, entry)) ?? entry)
      for (const [path, content] of subchart) files.set(`charts/dependency-${position}/${path}`, content)
      assertSmall(files)
    }
    return files
  }

  async #dependency(read: ReadDirectory, directory: string, entry: unknown): Promise<Chart> {
    const remote = remoteDependency(entry)
    if (remote !== undefined) return this.#remote(remote)
    const [, relative] = /^file:\/\/([^/].*)$/.exec(textAt(entry, 'repository')) ?? []
    const path = relative === undefined ? undefined : joinPath(directory, relative)
    if (path === undefined) throw new RenderError('source-unknown', childPath(directory, 'Chart.yaml'))
    return this.#build(read, path)
  }
}

export const yamlIn = (chart: Chart, path: string): unknown =>
  asYaml11(parseManifest(chart.get(path)?.toString() ?? '').documents[0])

const fulfils = (chart: unknown, dependency: unknown): boolean =>
  textAt(chart, 'name') === textAt(dependency, 'name') &&
  highestVersion([textAt(chart, 'version')], textAt(dependency, 'version')) !== undefined

async function readDirectory(tree: ChartFiles, directory: string): Promise<Chart> {
  const prefix = childPath(directory, '')
  const paths = [...tree.files.keys()].filter((path) => path.startsWith(prefix))
  if (paths.length > MAX_CHART_FILES) throw new RenderError('too-large')
  const contents = await tree.readBytes(paths)
  const chart = new Map<string, Buffer>()
  for (const path of paths) {
    const content = contents.get(path)
    if (content === undefined) throw new RenderError('too-large', path)
    chart.set(path.slice(prefix.length), Buffer.from(content))
  }
  assertSmall(chart)
  return chart
}

/** More than any real `.helmignore` has. Each is matched against every file. */
const MAX_IGNORE_RULES = 200

/** Helm applies `.helmignore` to a directory, and not to an archive. */
function withoutIgnored(chart: Chart): Chart {
  const lines = (chart.get('.helmignore')?.toString() ?? '').split('\n').filter((line) => /^[^#\s]/.test(line))
  if (lines.length > MAX_IGNORE_RULES) throw new RenderError('too-large', '.helmignore')
  const rules = ignoreRules([...lines, '/templates/.?*'].join('\n'))
  const isIgnored = (path: string): boolean => rules.findLast(({ matches }) => matches(path))?.negated === false
  return new Map([...chart].filter(([path]) => !isIgnored(path)))
}
