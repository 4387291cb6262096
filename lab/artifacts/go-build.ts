import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { programWith } from '../command.ts'

/** All of Kubernetes with an empty cache, where others use the same two processors. */
const BUILD_MS = 40 * 60_000

/** Programs of one Go module, built from the module proxy by version. */
export interface GoModule {
  readonly path: string
  /** With its `v`. */
  readonly version: string
  /** Name of the program → its package below the module; empty for the module's own root. */
  readonly programs: Readonly<Record<string, string>>
  /** Variable → value: what upstream's makefile writes into the program, its version above all. */
  readonly stamp?: Readonly<Record<string, string>>
  readonly tags?: readonly string[]
  /** With C, which is linked in: needs gcc. */
  readonly cgo?: boolean
  /** Further modules and their least versions. */
  readonly requires?: Readonly<Record<string, string>>
  /** Modules whose version upstream's choice cannot be had of → one that can. */
  readonly instead?: Readonly<Record<string, string>>
  /** For a module that upstream maps to a folder of its own tree: the version under which it is published. */
  readonly published?: (module: string) => string | undefined
}

interface GoMod {
  readonly Go: string
  readonly Godebug?: readonly { readonly Key: string; readonly Value: string }[] | null
  readonly Replace?:
    | readonly {
        readonly Old: { readonly Path: string; readonly Version?: string }
        readonly New: { readonly Path: string; readonly Version?: string }
      }[]
    | null
  readonly Exclude?: readonly { readonly Path: string; readonly Version: string }[] | null
}

/** Where the module cache has a module's files; fetches it when it is not there. */
export async function moduleFolder(path: string, version: string): Promise<string> {
  return (await downloaded(path, version)).Dir
}

/**
 * Builds programs into `<folder>/<name>`. Go ignores the `replace` lines of a module that is not the main one, so a
 * module of our own repeats them; what it builds is the published source and nothing else, checked by Go's checksum
 * database.
 */
export async function goBuild(folder: string, module: GoModule): Promise<void> {
  const work = mkdtempSync(join(tmpdir(), 'lab-go-'))
  try {
    writeFileSync(join(work, 'go.mod'), await wrapper(module))
    mkdirSync(folder, { recursive: true })
    const linked = module.cgo === true ? ['-linkmode=external', '-extldflags=-static'] : []
    const flags = Object.entries(module.stamp ?? {}).map(([variable, value]) => `-X ${variable}=${value}`)
    const packages = Object.entries(module.programs).map(([name, below]) => ({
      name,
      path: below === '' ? module.path : `${module.path}/${below}`,
    }))
    const built = join(work, 'bin')
    mkdirSync(built)
    // In one call: one processor links while the other compiles.
    await programWith(
      {
        folder: work,
        environment: {
          CGO_ENABLED: module.cgo === true ? '1' : '0',
          GOFLAGS: '',
          GOWORK: 'off',
          // Compilers live for seconds: one that collects garbage before it is short of memory wastes its time.
          GOGC: 'off',
          GOMEMLIMIT: '2GiB',
        },
        timeoutMs: BUILD_MS,
      },
      'nice',
      'go',
      'build',
      '-mod=mod',
      '-trimpath',
      '-buildvcs=false',
      // What `-s -w` would leave out in the end is not made in the first place.
      '-gcflags=all=-dwarf=false',
      ...(module.tags === undefined ? [] : [`-tags=${module.tags.join(',')}`]),
      `-ldflags=${['-s', '-w', ...linked, ...flags].join(' ')}`,
      '-o',
      `${built}/`,
      ...packages.map(({ path }) => path),
    )
    for (const { name, path } of packages) cpSync(join(built, programOf(path)), join(folder, name))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** Name that Go gives to the program of a package: the last part of its path that is no major version. */
const programOf = (path: string): string => basename(path.replace(/\/v\d+$/, ''))

async function wrapper(module: GoModule): Promise<string> {
  const { GoMod: file } = await downloaded(module.path, module.version)
  const upstream = JSON.parse(await programWith({}, 'go', 'mod', 'edit', '-json', file)) as GoMod
  const replaced = (upstream.Replace ?? []).flatMap(({ Old, New }) => {
    const local = /^\.{1,2}(\/|$)/.test(New.Path)
    const version = local ? module.published?.(Old.Path) : New.Version
    return version === undefined
      ? []
      : [`replace ${Old.Path} ${Old.Version ?? ''} => ${local ? Old.Path : New.Path} ${version}`]
  })
  return [
    'module lab',
    `go ${upstream.Go}`,
    ...(upstream.Godebug ?? []).map(({ Key, Value }) => `godebug ${Key}=${Value}`),
    ...Object.entries({ [module.path]: module.version, ...module.requires }).map(
      ([path, version]) => `require ${path} ${version}`,
    ),
    ...replaced,
    ...Object.entries(module.instead ?? {}).map(([path, version]) => `replace ${path} => ${path} ${version}`),
    ...(upstream.Exclude ?? []).map(({ Path, Version }) => `exclude ${Path} ${Version}`),
    '',
  ].join('\n')
}

async function downloaded(path: string, version: string): Promise<{ readonly GoMod: string; readonly Dir: string }> {
  const answer = await programWith(
    { timeoutMs: BUILD_MS, folder: tmpdir() },
    'go',
    'mod',
    'download',
    '-json',
    `${path}@${version}`,
  ).catch(
    // It explains itself on its standard output, and ends with 1.
    (error: unknown) => {
      const { stdout = '' } = (error as { readonly cause?: { readonly stdout?: string } }).cause ?? {}
      const { Error: why } = (stdout.startsWith('{') ? JSON.parse(stdout) : {}) as { readonly Error?: string }
      throw why === undefined ? error : new Error(why.replaceAll(/\s+/g, ' '), { cause: error })
    },
  )
  return JSON.parse(answer) as { GoMod: string; Dir: string }
}
