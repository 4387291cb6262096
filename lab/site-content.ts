import { createHash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { newSigningKey, writeRepository } from './apt-repository.ts'
import { DEBIAN_RELEASES, DEBIAN_VERSIONS } from './debian-release.ts'
import { lock, lockIfFree } from './lock.ts'
import { buildOnce } from './build-once.ts'
import type { FolderOf } from './components/image-set.ts'
import { packImage } from './oci-image.ts'
import { openRegistry, pushImage } from './registry.ts'
import { NODE_ARTIFACTS } from './artifacts/catalog.ts'
import { release, type Release } from './artifacts/release.ts'
import { controllerImage, kubernetesImages, nodeImages } from './artifacts/images.ts'
import type { KubernetesVersion } from './artifacts/kubernetes.ts'
import { containerdPackage, kubernetesPackages } from './artifacts/packages.ts'
import { registryProgram } from './artifacts/registry.ts'
import { ensureArtifacts, artifactDirectory, artifactId, type Artifact } from './artifacts/artifact.ts'

/** The source files that pack a site. A site is repacked when they change. */
const PACKERS =
  '{artifacts/*.ts,artifacts/*/*.go,{apt-repository,debian-release,go-environment,oci-image,site-content}.ts}'

/** A site that is unused for this long is removed. Repacking it takes half a minute. */
const KEEP_MS = 24 * 60 * 60_000

/** A site's content on disk. It is not removed while in use. */
export interface SiteContent extends AsyncDisposable {
  /** The HTTP root: apt repositories under their upstream host names. */
  readonly files: string
  /** The registry's storage directory. */
  readonly images: string
}

/** A controller image under its upstream name, e.g. `ghcr.io/fluxcd/source-controller:v1.9.3`. */
export interface ControllerImage {
  readonly reference: string
  /** Contains a binary with the artifact's name. */
  readonly artifact: Artifact
  readonly user?: 'root'
}

/**
 * Builds and caches everything that a site with these Kubernetes releases serves.
 * @param cacheDir - The lab's cache directory.
 * @throws Error with the registry's response if an artifact is unavailable.
 */
export async function siteContent(
  cacheDir: string,
  versions: readonly KubernetesVersion[],
  report: (line: string) => void,
  controllers: readonly ControllerImage[] = [],
): Promise<SiteContent> {
  const releases = versions.map(release)
  const artifacts: readonly Artifact[] = [
    ...releases.flatMap((one) => Object.values(one)),
    ...NODE_ARTIFACTS,
    ...controllers.map(({ artifact }) => artifact),
  ]
  const refused = (await ensureArtifacts(cacheDir, artifacts, report)).find(({ state }) => state !== 'built')
  if (refused !== undefined) throw new Error(`${artifactId(refused.artifact)} is unavailable: ${refused.why}`)
  const folder = join(cacheDir, 'sites', digestOf(artifacts, controllers))
  mkdirSync(join(cacheDir, 'sites'), { recursive: true })
  for (;;) {
    const use = await lock(`${folder}.lock`, 'shared')
    if (existsSync(folder)) {
      utimesSync(folder, new Date(), new Date())
      return {
        files: join(folder, 'files'),
        images: join(folder, 'images'),
        [Symbol.asyncDispose]: () => use[Symbol.asyncDispose](),
      }
    }
    await use[Symbol.asyncDispose]()
    await removeUnused(join(cacheDir, 'sites'))
    const start = performance.now()
    report(`site with Kubernetes ${versions.join(', ')}: packing`)
    await buildOnce(folder, async (making) => {
      const folderOf: FolderOf = (artifact) => artifactDirectory(cacheDir, artifact)
      await writeRepositories(join(making, 'files'), releases, folderOf)
      await fillRegistry(making, releases, controllers, folderOf)
    })
    report(`site with Kubernetes ${versions.join(', ')}: packed in ${Math.round((performance.now() - start) / 1000)} s`)
  }
}

async function removeUnused(sites: string): Promise<void> {
  for (const name of readdirSync(sites)) {
    const folder = join(sites, name)
    if (name.endsWith('.lock') || Date.now() - statSync(folder).mtimeMs < KEEP_MS) continue
    await using free = await lockIfFree(`${folder.replace(/\.making$/, '')}.lock`)
    if (free !== undefined) rmSync(folder, { recursive: true, force: true })
  }
}

async function writeRepositories(folder: string, releases: readonly Release[], folderOf: FolderOf): Promise<void> {
  // The key must not expire while the site is cached. It signs nothing else.
  await using key = await newSigningKey('0')
  for (const { kubernetes } of releases) {
    const minor = kubernetes.version.split('.').slice(0, 2).join('.')
    await writeRepository(
      join(folder, `pkgs.k8s.io/core:/stable:/v${minor}/deb`),
      undefined,
      kubernetesPackages(kubernetes, folderOf),
      key,
    )
  }
  for (const debian of DEBIAN_VERSIONS) {
    await writeRepository(
      join(folder, 'download.docker.com/linux/debian'),
      { codename: DEBIAN_RELEASES[debian].codename, component: 'stable' },
      releases.map(({ containerd }) => containerdPackage(containerd, debian, folderOf)),
      key,
    )
  }
}

async function fillRegistry(
  folder: string,
  releases: readonly Release[],
  controllers: readonly ControllerImage[],
  folderOf: FolderOf,
): Promise<void> {
  const blobs = join(folder, 'blobs')
  await using registry = await openRegistry({
    program: join(folderOf(registryProgram), 'registry'),
    folder: join(folder, 'images'),
    address: '127.0.0.1',
    writable: true,
  })
  const recipes = [
    ...(await Promise.all(releases.map((one) => kubernetesImages(one, folderOf)))).flat(),
    ...(await nodeImages(folderOf)),
    ...controllers.map(({ reference, artifact, user }) =>
      controllerImage(reference, join(folderOf(artifact), artifact.name), user),
    ),
  ]
  for (const recipe of recipes) await pushImage(registry.url, await packImage(blobs, recipe))
  rmSync(blobs, { recursive: true, force: true })
}

/** A site's cache key: its artifacts, its images and the source of the code that packs them. */
function digestOf(artifacts: readonly Artifact[], controllers: readonly ControllerImage[]): string {
  const hash = createHash('sha256')
  for (const artifact of artifacts) hash.update(`${artifactId(artifact)}\n`)
  for (const { reference } of controllers) hash.update(`${reference}\n`)
  for (const file of globSync(PACKERS, { cwd: import.meta.dirname }).sort())
    hash.update(readFileSync(join(import.meta.dirname, file)))
  return hash.digest('hex').slice(0, 12)
}
