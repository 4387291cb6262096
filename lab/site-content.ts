import { createHash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { newSigningKey, writeRepository } from './apt-repository.ts'
import { lock, lockIfFree } from './lock.ts'
import { madeOnce } from './build-once.ts'
import { packImage } from './oci-image.ts'
import { openRegistry, pushImage } from './registry.ts'
import { NODE_SUPPLIES, release, type Release } from './artifacts/catalog.ts'
import { controllerImage, kubernetesImages, nodeImages } from './artifacts/images.ts'
import type { KubernetesVersion } from './artifacts/kubernetes.ts'
import { containerdPackage, kubernetesPackages } from './artifacts/packages.ts'
import { registryProgram } from './artifacts/registry.ts'
import { ensureSupplies, supplyFolder, supplyId, type Supply } from './artifacts/artifact.ts'

/** What packs a site: with another text of these it is packed anew. */
const PACKERS = '{supplies/*.ts,supplies/*/*.go,{apt-repository,go-environment,oci-image,site-folder}.ts}'

/** A site that nobody served for so long is packed anew when somebody wants it: that takes half a minute. */
const KEEP_MS = 24 * 60 * 60_000

/** What a site serves, on this machine's disk; it stays there until it is disposed of. */
export interface SiteFolder extends AsyncDisposable {
  /** Served by HTTP: apt repositories below the names of their publishers. */
  readonly files: string
  /** Storage of the registry. */
  readonly images: string
}

/** A controller in an image under its upstream name, e.g. `ghcr.io/fluxcd/source-controller:v1.9.3`. */
export interface ControllerImage {
  readonly reference: string
  /** Has a program of its own name. */
  readonly supply: Supply
  readonly user?: 'root'
}

/**
 * Everything that a site with these Kubernetes releases serves, built where it is missing and then kept.
 * @param kept - Where the lab keeps what it can make again.
 * @throws Error when something of it cannot be had, with what the registry answered.
 */
export async function siteFolder(
  kept: string,
  versions: readonly KubernetesVersion[],
  report: (line: string) => void,
  controllers: readonly ControllerImage[] = [],
): Promise<SiteFolder> {
  const releases = versions.map(release)
  const supplies: readonly Supply[] = [
    ...releases.flatMap((one) => Object.values(one)),
    ...NODE_SUPPLIES,
    ...controllers.map(({ supply }) => supply),
  ]
  const refused = (await ensureSupplies(kept, supplies, report)).find(({ state }) => state !== 'there')
  if (refused !== undefined) throw new Error(`${supplyId(refused.supply)} cannot be had: ${refused.why}`)
  const folder = join(kept, 'sites', digestOf(supplies, controllers))
  mkdirSync(join(kept, 'sites'), { recursive: true })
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
    await removeUnused(join(kept, 'sites'))
    const start = performance.now()
    report(`site with Kubernetes ${versions.join(', ')}: packing`)
    await madeOnce(folder, async (making) => {
      const folderOf: FolderOf = (supply) => supplyFolder(kept, supply)
      await writeRepositories(join(making, 'files'), releases, folderOf)
      await fillRegistry(making, releases, controllers, folderOf)
    })
    report(`site with Kubernetes ${versions.join(', ')}: packed in ${Math.round((performance.now() - start) / 1000)} s`)
  }
}

type FolderOf = (supply: Supply) => string

async function removeUnused(sites: string): Promise<void> {
  for (const name of readdirSync(sites)) {
    const folder = join(sites, name)
    if (name.endsWith('.lock') || Date.now() - statSync(folder).mtimeMs < KEEP_MS) continue
    await using free = await lockIfFree(`${folder.replace(/\.making$/, '')}.lock`)
    if (free !== undefined) rmSync(folder, { recursive: true, force: true })
  }
}

async function writeRepositories(folder: string, releases: readonly Release[], folderOf: FolderOf): Promise<void> {
  // It lives as long as what it signed: nothing is signed with it later.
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
  await writeRepository(
    join(folder, 'download.docker.com/linux/debian'),
    { codename: 'bookworm', component: 'stable' },
    releases.map(({ containerd }) => containerdPackage(containerd, folderOf)),
    key,
  )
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
    ...controllers.map(({ reference, supply, user }) =>
      controllerImage(reference, join(folderOf(supply), supply.name), user),
    ),
  ]
  for (const recipe of recipes) await pushImage(registry.url, await packImage(blobs, recipe))
  rmSync(blobs, { recursive: true, force: true })
}

/** Changes with what is packed and with how: the text of the files that do it. */
function digestOf(supplies: readonly Supply[], controllers: readonly ControllerImage[]): string {
  const hash = createHash('sha256')
  for (const supply of supplies) hash.update(`${supplyId(supply)}\n`)
  for (const { reference } of controllers) hash.update(`${reference}\n`)
  for (const file of globSync(PACKERS, { cwd: import.meta.dirname }).sort())
    hash.update(readFileSync(join(import.meta.dirname, file)))
  return hash.digest('hex').slice(0, 12)
}
