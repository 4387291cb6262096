import type { Metafile } from 'esbuild'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type BundledPackage, bundledPackages } from './bundled-packages.ts'

const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i

/** The licence and notice files of every package that contributed code to the bundle. */
export function licenceNotices(metafile: Metafile, root: string): string {
  const notices = new Set(bundledPackages(metafile, root).map(noticeOf))
  const sections = ['Slipway bundles the following packages.', ...[...notices].toSorted()]
  return `${sections.join(`\n\n${'='.repeat(80)}\n`)}\n`
}

function noticeOf({ directory, name, version, licence, author }: BundledPackage): string {
  const texts = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && LICENCE_FILE.test(entry.name))
    .map((entry) => readFileSync(join(directory, entry.name), 'utf8').trim())
  if (texts.length === 0) {
    if (licence === undefined) throw new Error(`Cannot bundle ${name} ${version}: it states no licence.`)
    texts.push(`The package has no licence file. Its package.json declares ${licence}.`)
    if (author !== undefined) texts.push(`Author: ${author}`)
  }
  return [`${name} ${version} (${licence ?? 'see below'})`, ...texts].join('\n\n')
}
