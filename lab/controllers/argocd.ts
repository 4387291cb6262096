import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createImageDirectory } from './image-directory.ts'
import { moduleDirectory } from './module-files.ts'
import type { LocalImage } from './process-node.ts'

/** The newest version that builds from the Go module proxy. */
export const ARGOCD_VERSION = '3.5.1'
const MODULE = 'github.com/argoproj/argo-cd/v3'

/** The names under which the image has the one binary. */
export const ARGOCD_ALIASES: readonly string[] = [
  'application-controller',
  'applicationset-controller',
  'cmp-server',
  'dex',
  'git-ask-pass',
  'k8s-auth',
  'notifications',
  'repo-server',
  'server',
].map((name) => `argocd-${name}`)

/** The name and path of each script in the image. */
export async function argocdScripts(): Promise<readonly (readonly [string, string])[]> {
  const scripts = join(await moduleDirectory(MODULE, `v${ARGOCD_VERSION}`), 'hack')
  return ['git-verify-wrapper.sh', 'gpg-wrapper.sh'].map((name) => [name, join(scripts, name)])
}

/** The release's `install.yaml`, from its Go module. */
export async function argocdManifests(): Promise<string> {
  return readFileSync(join(await moduleDirectory(MODULE, `v${ARGOCD_VERSION}`), 'manifests/install.yaml'), 'utf8')
}

/**
 * @param folder - Receives the binaries, laid out as in the image.
 * @param programs - Paths of the binaries on the host; Redis is Debian's.
 */
export async function argocdImages(
  folder: string,
  programs: { readonly argocd: string; readonly helm: string; readonly kustomize: string },
): Promise<Record<string, LocalImage>> {
  const links = ARGOCD_ALIASES.map((name) => [name, 'argocd'])
  const wrappers = await argocdScripts()
  return {
    argocd: {
      programs: createImageDirectory(folder, { ...programs, ...Object.fromEntries([...links, ...wrappers]) }),
      environment: { USER: 'argocd', HOME: '/home/argocd' },
    },
    redis: { programs: '/usr/bin', entrypoint: ['redis-server'] },
  }
}
