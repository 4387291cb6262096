import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { artifactDirectory, artifactId, ensureArtifacts } from './artifacts/artifact.ts'
import { registryProgram } from './artifacts/registry.ts'
import { runCommand } from './command.ts'
import type { FolderOf, ImageSet } from './components/image-set.ts'
import { unpackImage } from './oci-archive.ts'
import { packImage } from './oci-image.ts'
import { openRegistry, pushImage } from './registry.ts'

/**
 * A temporary copy of a registry's storage with more images in it. They are large and each test needs different ones,
 * so they are not cached with the site.
 * @param storage - The storage directory of a site, which stays unchanged.
 * @throws Error with the registry's response if an artifact is unavailable.
 */
export async function withExtraImages(
  cacheDir: string,
  storage: string,
  sets: readonly ImageSet[],
  report: (line: string) => void,
): Promise<Disposable & { readonly images: string }> {
  const artifacts = sets.flatMap((set) => set.artifacts)
  const refused = (await ensureArtifacts(cacheDir, artifacts, report)).find(({ state }) => state !== 'built')
  if (refused !== undefined) throw new Error(`${artifactId(refused.artifact)} is unavailable: ${refused.why}`)

  using parts = new DisposableStack()
  // Beside the sites, for hard links. A copy that a killed test leaves is removed like an unused site.
  const folder = mkdtempSync(join(cacheDir, 'sites', 'extra-'))
  parts.defer(() => rmSync(folder, { recursive: true, force: true }))
  const images = join(folder, 'images')
  await runCommand('cp', '--archive', '--link', storage, images)
  const folderOf: FolderOf = (artifact) => artifactDirectory(cacheDir, artifact)
  await using registry = await openRegistry({
    program: join(folderOf(registryProgram), 'registry'),
    folder: images,
    address: '127.0.0.1',
    writable: true,
  })
  const blobs = join(folder, 'blobs')
  for (const set of sets)
    for (const image of await set.images(folderOf))
      await pushImage(registry.url, await ('archive' in image ? unpackImage(blobs, image) : packImage(blobs, image)))
  rmSync(blobs, { recursive: true, force: true })
  const kept = parts.move()
  return { images, [Symbol.dispose]: () => kept.dispose() }
}
