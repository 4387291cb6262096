import type { Metafile } from 'esbuild'
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  /** The deprecated form of `license`, which ssh2 still uses. */
  readonly licenses?: readonly { readonly type: string }[]
  readonly author?: string | { readonly name: string }
}

const PACKAGE_DIRECTORY = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/
const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i

/** The licence and notice files of every package that contributed code to the bundle. */
export function licenceNotices({ outputs }: Metafile, root: string): string {
  const directories = Object.values(outputs)
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .flatMap(([path]) => PACKAGE_DIRECTORY.exec(path)?.[0] ?? [])
  const notices = new Set([...new Set(directories)].map((directory) => noticeOf(resolve(root, directory))))
  const sections = ['Slipway bundles the following packages.', ...[...notices].toSorted()]
  return `${sections.join(`\n\n${'='.repeat(80)}\n`)}\n`
}

function noticeOf(directory: string): string {
  const manifest = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest
  const { name, version, author } = manifest
  const licence = manifest.license ?? manifest.licenses?.map(({ type }) => type).join(' OR ')
  const texts = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && LICENCE_FILE.test(entry.name))
    .map((entry) => readFileSync(join(directory, entry.name), 'utf8').trim())
  if (texts.length === 0) {
    if (licence === undefined) throw new Error(`Cannot bundle ${name} ${version}: it states no licence.`)
    const holder = typeof author === 'string' ? author : author?.name
    texts.push(`The package has no licence file. Its package.json declares ${licence}.`)
    if (holder !== undefined) texts.push(`Author: ${holder}`)
  }
  return [`${name} ${version} (${licence ?? 'see below'})`, ...texts].join('\n\n')
}
