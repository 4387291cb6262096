import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { runCommandWith } from '../command.ts'

/** Long enough to build Kubernetes with an empty cache on two shared CPUs. */
const BUILD_MS = 40 * 60_000

const LINK_FLAGS = {
  static: ['-linkmode=external', '-extldflags=-static'],
  dynamic: ['-extldflags=-Wl,--export-dynamic,--unresolved-symbols=ignore-in-object-files,-z,lazy'],
}

/** The binaries of one Go module, built from the module proxy by version. */
export interface GoModule {
  readonly path: string
  /** With the leading `v`. */
  readonly version: string
  /** Package path within the module by binary name; empty for the module root. */
  readonly programs: Readonly<Record<string, string>>
  /** Variables that upstream's makefile sets at link time, mainly the version. */
  readonly stamp?: Readonly<Record<string, string>>
  readonly tags?: readonly string[]
  /** How to link C code; needs gcc. A dynamic program resolves the symbols of the libraries that it opens at run time. */
  readonly cgo?: keyof typeof LINK_FLAGS
  /** Additional modules and their minimum versions. */
  readonly requires?: Readonly<Record<string, string>>
  /** Replacement versions for modules whose pinned version is unavailable. */
  readonly instead?: Readonly<Record<string, string>>
  /** The published version of a module that upstream replaces with an in-tree directory. */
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

/** Returns a module's directory in the module cache, downloading it if needed. */
export async function moduleDirectory(path: string, version: string): Promise<string> {
  return (await downloaded(path, version)).Dir
}

/**
 * Builds binaries into `<folder>/<name>`. Go ignores `replace` directives outside the main module, so a wrapper module
 * repeats them. Only published source is built, verified by Go's checksum database.
 */
export async function goBuild(folder: string, module: GoModule): Promise<void> {
  const work = mkdtempSync(join(tmpdir(), 'lab-go-'))
  try {
    writeFileSync(join(work, 'go.mod'), await wrapper(module))
    mkdirSync(folder, { recursive: true })
    const linked = module.cgo === undefined ? [] : LINK_FLAGS[module.cgo]
    const flags = Object.entries(module.stamp ?? {}).map(([variable, value]) => `-X ${variable}=${value}`)
    const packages = Object.entries(module.programs).map(([name, below]) => ({
      name,
      path: below === '' ? module.path : `${module.path}/${below}`,
    }))
    const built = join(work, 'bin')
    mkdirSync(built)
    // Use one invocation, so that linking and compiling overlap.
    await runCommandWith(
      {
        folder: work,
        environment: {
          CGO_ENABLED: module.cgo === undefined ? '0' : '1',
          GOFLAGS: '',
          GOWORK: 'off',
          // Compiler processes are short-lived, so collecting garbage before memory runs low wastes time.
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
      // Do not generate debug information that `-s -w` would strip.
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

/** The name that Go gives to a package's binary: the last path segment that is not a major version. */
const programOf = (path: string): string => basename(path.replace(/\/v\d+$/, ''))

async function wrapper(module: GoModule): Promise<string> {
  const { GoMod: file } = await downloaded(module.path, module.version)
  const upstream = JSON.parse(await runCommandWith({}, 'go', 'mod', 'edit', '-json', file)) as GoMod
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
  const answer = await runCommandWith(
    { timeoutMs: BUILD_MS, folder: tmpdir() },
    'go',
    'mod',
    'download',
    '-json',
    `${path}@${version}`,
  ).catch(
    // On failure, it prints the reason to stdout and exits with 1.
    (error: unknown) => {
      const { stdout = '' } = (error as { readonly cause?: { readonly stdout?: string } }).cause ?? {}
      const { Error: why } = (stdout.startsWith('{') ? JSON.parse(stdout) : {}) as { readonly Error?: string }
      throw why === undefined ? error : new Error(why.replaceAll(/\s+/g, ' '), { cause: error })
    },
  )
  return JSON.parse(answer) as { GoMod: string; Dir: string }
}
