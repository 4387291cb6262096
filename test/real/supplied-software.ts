import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { debianPrograms } from '../../lab/artifacts/debian-programs.ts'
import { programs, toolsLayer } from '../../lab/artifacts/images.ts'
import { newSigningKey, writeRepository } from '../../lab/apt-repository.ts'
import type { ImageSet } from '../../lab/components/image-set.ts'
import type { RealEnvironment } from './environment.ts'

/** The directory of upstream packages, OCI archives and programs that the lab does not build. lab/README.md describes it. */
const DIRECTORY = process.env['SLIPWAY_SOFTWARE']

export const suppliedPath = (name: string): string => join(DIRECTORY ?? '', name)

/** Names the files that `SLIPWAY_SOFTWARE` lacks. */
export function missingSoftware(...names: readonly string[]): string | undefined {
  const missing = names.filter((name) => DIRECTORY === undefined || !existsSync(suppliedPath(name)))
  return missing.length === 0 ? undefined : `needs software in SLIPWAY_SOFTWARE: ${missing.join(', ')}`
}

/** An image that holds nothing but a supplied static program. */
export function programImage(reference: string, name: string): ImageSet {
  const files = { [name]: { copy: suppliedPath(name) } }
  return { artifacts: [], images: () => [{ reference, layers: [{ files }], entrypoint: [`/${name}`] }] }
}

/** The image of a Velero plugin, which copies a supplied static program into Velero's pod. */
export function pluginImage(reference: string, name: string): ImageSet {
  return {
    artifacts: [debianPrograms],
    images: async (folderOf) => [
      {
        reference,
        layers: [await toolsLayer(folderOf), programs('plugins', suppliedPath(name))],
        entrypoint: ['cp', `/plugins/${name}`, '/target/'],
        user: '65532:65532',
      },
    ],
  }
}

/** @param references - The name of the image in each supplied OCI archive, by file name. */
export function archivedImages(references: Readonly<Record<string, string>>): ImageSet {
  const images = Object.entries(references).map(([name, reference]) => ({ reference, archive: suppliedPath(name) }))
  return { artifacts: [], images: () => images }
}

/** Writes a flat apt repository with a supplied package. */
async function writeSuppliedRepository(folder: string, name: string): Promise<void> {
  await using key = await newSigningKey()
  await writeRepository(folder, undefined, [{ file: suppliedPath(name) }], key)
}

export const CRIO = 'cri-o.deb'

/** Serves the supplied package of CRI-O. */
export const serveCrio = ({ folder }: RealEnvironment): Promise<void> =>
  writeSuppliedRepository(join(folder, 'files/download.opensuse.org/repositories/isv:/cri-o:/stable:/v1.36/deb'), CRIO)

/** Changes the runtime in the text of a spec to CRI-O. */
export const withCrio = ({ lab }: RealEnvironment, spec: string): string =>
  spec
    .replace('distribution: kubeadm', '$&, runtime: crio')
    .replace('packages: { ', `$&'https://download.opensuse.org': '${lab.files}/download.opensuse.org', `)
