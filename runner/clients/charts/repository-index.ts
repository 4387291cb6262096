import { parse } from 'yaml'
import { isRecord, listAt, textAt, textsAt, valueAt } from '../../../src/core/base/records.ts'
import { parseManifest } from '../../../src/core/gitops/documents.ts'
import { RenderError } from './render-error.ts'
import { highestVersion } from './version-range.ts'

export interface IndexEntry {
  /** It may be relative. */
  readonly url: string
  readonly digest: string
}

/**
 * Finds a chart in the `index.yaml` of a Helm repository. It is `unlisted` if the index has only other charts or versions.
 * @param isTrusted - Parses an index of any size.
 */
export function indexEntry(
  index: string,
  chart: string,
  range: string,
  isTrusted = false,
): IndexEntry | 'unlisted' | undefined {
  const entries = writtenByHelm(index, chart) ?? parsedWhole(index, chart, isTrusted)
  if (entries === undefined) return undefined
  const entry = entries.get(highestVersion([...entries.keys()], range) ?? '')
  if (entry === undefined) return 'unlisted'
  const fields = entry()
  const [url] = textsAt(fields, 'urls')
  return url === undefined ? undefined : { url, digest: textAt(fields, 'digest').replace('sha256:', '') }
}

type Entries = ReadonlyMap<string, () => unknown>

/** A large index takes many seconds to parse. In the layout that Helm writes, one entry can be cut out of the text. */
function writtenByHelm(index: string, chart: string): Entries | undefined {
  if (!/^entries:\n {2}\S+:\n {2}- /m.test(index)) return undefined
  const heading = `\n  ${chart}:\n`
  const start = index.indexOf(`${heading}  - `)
  // The chart may be there in another spelling.
  if (start < 0)
    return [' ', '"', "'"].some((quote) => index.includes(`${quote}${chart}${quote.trim()}:`)) ? undefined : new Map()
  const [section = ''] = index.slice(start + heading.length - 1).split(/\n(?: {2})?[^\s-]/, 1)
  const entries = new Map<string, () => unknown>()
  for (const entry of section.split('\n  - ').slice(1)) {
    const text = `    ${entry}`
    const version = /^ {4}version: ["']?([^"'\s]+)/m.exec(text)?.[1]
    // Helm did not write this entry, which may be in flow style.
    if (version === undefined) return undefined
    entries.set(version, () => parseManifest(text).documents[0]?.value)
  }
  return entries
}

/** `undefined` for an empty index, which a server may show to those without credentials. */
function parsedWhole(index: string, chart: string, isTrusted: boolean): Entries | undefined {
  const { documents, oversized } = parseManifest(index)
  if (oversized && !isTrusted) throw new RenderError('too-large')
  const entries = valueAt(oversized ? parseLarge(index) : documents[0]?.value, 'entries')
  if (entries === undefined) throw new RenderError('invalid-chart')
  if (!isRecord(entries) || Object.keys(entries).length === 0) return undefined
  return new Map(listAt(entries, chart).map((entry) => [textAt(entry, 'version'), () => entry]))
}

function parseLarge(index: string): unknown {
  try {
    return parse(index, { uniqueKeys: false })
  } catch {
    throw new RenderError('invalid-chart')
  }
}
