import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { architecture } from './apt-repository.ts'
import { runCommand } from './command.ts'
import type { OciImage } from './oci-image.ts'

/** A tar archive of an OCI image layout, as `skopeo copy docker://IMAGE oci-archive:FILE` writes it. */
export interface ImageArchive {
  /** The name to serve its image under. */
  readonly reference: string
  readonly archive: string
}

interface Descriptor {
  readonly digest: string
  readonly size: number
  readonly platform?: { readonly os: string; readonly architecture: string }
}

/** An index, or the manifest of one image. */
interface Document {
  readonly manifests?: readonly Descriptor[]
  readonly config?: Descriptor
  readonly layers?: readonly Descriptor[]
}

/**
 * Unpacks an archive, and returns its image for this host's architecture.
 * @see https://github.com/opencontainers/image-spec/blob/main/image-layout.md
 */
export async function unpackImage(folder: string, { reference, archive }: ImageArchive): Promise<OciImage> {
  mkdirSync(folder, { recursive: true })
  const layout = mkdtempSync(join(folder, 'layout-'))
  await runCommand('tar', '--extract', `--file=${archive}`, `--directory=${layout}`)
  const index = join(layout, 'index.json')
  if (!existsSync(index))
    throw new Error(`${archive} is not an OCI archive. Run: skopeo copy docker://${reference} oci-archive:${archive}`)
  const wanted = `linux/${await architecture()}`
  const fileOf = ({ digest }: Descriptor): string => join(layout, 'blobs', ...digest.split(':'))
  const read = (file: string): OciImage => {
    const manifest = readFileSync(file, 'utf8')
    const { manifests = [], config, layers = [] } = JSON.parse(manifest) as Document
    if (config !== undefined)
      return { reference, manifest, blobs: [...layers, config].map((blob) => ({ ...blob, file: fileOf(blob) })) }
    const next = manifests.find(({ platform }) => !platform || `${platform.os}/${platform.architecture}` === wanted)
    if (next === undefined) throw new Error(`${archive} has no image for ${wanted}`)
    return read(fileOf(next))
  }
  return read(index)
}
