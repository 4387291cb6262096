import type { Metafile } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  /** The deprecated form of `license`, which ssh2 still uses. */
  readonly licenses?: readonly { readonly type: string }[]
  readonly author?: string | { readonly name: string }
}

export interface BundledPackage {
  readonly directory: string
  readonly name: string
  readonly version: string
  readonly licence: string | undefined
  readonly author: string | undefined
}

const PACKAGE_DIRECTORY = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/

/** Every package that contributed code to a bundle. */
export function bundledPackages({ outputs }: Metafile, root: string): readonly BundledPackage[] {
  const directories = Object.values(outputs)
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .flatMap(([path]) => PACKAGE_DIRECTORY.exec(path)?.[0] ?? [])
  return [...new Set(directories)].map((directory) => readPackage(resolve(root, directory)))
}

function readPackage(directory: string): BundledPackage {
  const manifest = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest
  const { name, version, author } = manifest
  const licence = manifest.license ?? manifest.licenses?.map(({ type }) => type).join(' OR ')
  return { directory, name, version, licence, author: typeof author === 'string' ? author : author?.name }
}
