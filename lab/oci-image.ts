import { createHash } from 'node:crypto'
import {
  chmodSync,
  copyFileSync,
  createReadStream,
  linkSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { GOGC } from './go-environment.ts'
import { runCommand } from './command.ts'

/** A file in an image. */
export type ImageFile =
  | { readonly copy: string }
  | { readonly text: string; readonly mode?: number }
  /** The target of a symbolic link. */
  | { readonly link: string }

/** Files by relative path, on top of an optional base directory. */
export interface ImageLayer {
  readonly tree?: string
  readonly files: Readonly<Record<string, ImageFile>>
  /** Directories that every user may write to, like `/tmp`. Only root may write to the rest. */
  readonly writable?: readonly string[]
}

export interface ImageRecipe {
  /** The image reference, e.g. `registry.k8s.io/pause:3.10.2`. */
  readonly reference: string
  readonly layers: readonly ImageLayer[]
  /** Needed if pods specify only `args`. */
  readonly entrypoint?: readonly string[]
  readonly cmd?: readonly string[]
  /** A `PATH` here replaces the default one. */
  readonly env?: Readonly<Record<string, string>>
  /** `<uid>:<gid>`; defaults to root. */
  readonly user?: string
  readonly workingDirectory?: string
}

/** A content-addressed file in a registry. */
export interface Blob {
  readonly file: string
  /** `sha256:…` */
  readonly digest: string
  readonly size: number
}

export interface OciImage {
  readonly reference: string
  readonly blobs: readonly Blob[]
  /** The serialized manifest. */
  readonly manifest: string
}

export const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json'
const TAR_OPTIONS = ['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner', '--hard-dereference']
const PATH = '/opt/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * Builds an OCI image reproducibly, so that shared layers are stored once.
 * @param folder - Receives the blobs, named by digest. @see https://github.com/opencontainers/image-spec
 */
export async function packImage(folder: string, recipe: ImageRecipe): Promise<OciImage> {
  mkdirSync(folder, { recursive: true })
  const layers: Blob[] = []
  for (const layer of recipe.layers) layers.push(await packLayer(folder, layer))
  const configFile = join(folder, 'config')
  writeFileSync(
    configFile,
    JSON.stringify({
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config: {
        Env: Object.entries({ PATH, GOGC, ...recipe.env }).map(([name, value]) => `${name}=${value}`),
        ...(recipe.cmd === undefined ? {} : { Cmd: recipe.cmd }),
        ...(recipe.entrypoint === undefined ? {} : { Entrypoint: recipe.entrypoint }),
        ...(recipe.user === undefined ? {} : { User: recipe.user }),
        ...(recipe.workingDirectory === undefined ? {} : { WorkingDir: recipe.workingDirectory }),
      },
      // Layers are uncompressed, so their diff ids equal their digests.
      rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => digest) },
    }),
  )
  const config = await blob(folder, configFile)
  return {
    reference: recipe.reference,
    blobs: [...layers, config],
    manifest: JSON.stringify({
      schemaVersion: 2,
      mediaType: MANIFEST_TYPE,
      config: { mediaType: 'application/vnd.oci.image.config.v1+json', digest: config.digest, size: config.size },
      layers: layers.map(({ digest, size }) => ({
        mediaType: 'application/vnd.oci.image.layer.v1.tar',
        digest,
        size,
      })),
    }),
  }
}

async function packLayer(folder: string, { tree, files, writable = [] }: ImageLayer): Promise<Blob> {
  const root = mkdtempSync(join(folder, 'layer-'))
  const archive = `${root}.tar`
  try {
    if (tree !== undefined) await runCommand('cp', '--archive', '--link', `${tree}/.`, root)
    for (const [path, file] of Object.entries(files)) put(join(root, path), file)
    chmodSync(root, 0o755)
    for (const path of writable) mkdirSync(join(root, path), { recursive: true })
    const tar = (...argv: readonly string[]): Promise<string> =>
      runCommand('tar', ...TAR_OPTIONS, `--directory=${root}`, `--file=${archive}`, ...argv)
    // The mode is independent of the umask.
    // CRI-O rejects a layer that lists a path twice.
    await tar('--mode=u+rw,go=rX', '--anchored', ...writable.map((path) => `--exclude=./${path}`), '--create', '.')
    if (writable.length > 0) await tar('--mode=1777', '--append', ...writable.map((path) => `./${path}`))
    return await blob(folder, archive)
  } finally {
    rmSync(root, { recursive: true, force: true })
    rmSync(archive, { force: true })
  }
}

function put(path: string, file: ImageFile): void {
  mkdirSync(dirname(path), { recursive: true })
  if ('link' in file) return symlinkSync(file.link, path)
  if ('text' in file) return writeFileSync(path, file.text, { mode: file.mode ?? 0o644 })
  try {
    linkSync(file.copy, path)
  } catch {
    // The file is on another file system.
    copyFileSync(file.copy, path)
  }
}

async function blob(folder: string, file: string): Promise<Blob> {
  const hash = createHash('sha256')
  await pipeline(createReadStream(file), hash)
  const digest = hash.digest('hex')
  const named = join(folder, digest)
  renameSync(file, named)
  return { file: named, digest: `sha256:${digest}`, size: statSync(named).size }
}
