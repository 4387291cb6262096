import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { debianPrograms } from '../artifacts/debian-programs.ts'
import { gitopsProgram } from '../artifacts/gitops.ts'
import { programs, toolsLayer } from '../artifacts/images.ts'
import { ARGOCD_ALIASES, argocdManifests, argocdScripts } from '../controllers/argocd.ts'
import { fleetLogScript } from '../controllers/fleet.ts'
import type { ImageFile, ImageLayer } from '../oci-image.ts'
import type { FolderOf, ImageSet } from './image-set.ts'
import { debianTree } from './trees.ts'

/** What upstream's images install beside the engine, and Redis. */
export const engineBase = debianTree('engine-base', '12', [
  'bash',
  'coreutils',
  'dash',
  'git',
  'gpg',
  'gpg-agent',
  'openssh-client',
  'redis-server',
  'tini',
])
const [argocd, helm, kustomize] = [gitopsProgram('argocd'), gitopsProgram('helm'), gitopsProgram('kustomize')]
const fleet = gitopsProgram('fleet')

/** OpenSSH refuses to run for a user without a name. */
function baseLayer(folderOf: FolderOf): ImageLayer {
  const passwd =
    'root:x:0:0::/root:/bin/sh\nargocd:x:999:999::/home/argocd:/bin/sh\nuser:x:1000:1000::/home/user:/bin/sh\n'
  return { tree: join(folderOf(engineBase), 'root'), files: { 'etc/passwd': { text: passwd } }, writable: ['tmp'] }
}

const NO_DEX: ImageFile = { text: '#!/bin/sh\necho the lab has no Dex >&2\nexit 1\n', mode: 0o755 }
const script = (path: string): ImageFile => ({ text: readFileSync(path, 'utf8'), mode: 0o755 })

/** The images that Argo CD's `install.yaml` names. */
export const argocdPods: ImageSet = {
  artifacts: [engineBase, argocd, helm, kustomize, debianPrograms],
  async images(folderOf) {
    const manifests = await argocdManifests()
    const named = (name: string): string => new RegExp(`image: (\\S+/${name}:\\S+)`).exec(manifests)?.[1] ?? name
    const files: Record<string, ImageFile> = { 'etc/ssh/ssh_known_hosts': { link: '/app/config/ssh/ssh_known_hosts' } }
    for (const tool of [argocd, helm, kustomize])
      files[`usr/local/bin/${tool.name}`] = { copy: join(folderOf(tool), tool.name) }
    for (const name of ARGOCD_ALIASES) files[`usr/local/bin/${name}`] = { link: 'argocd' }
    for (const [name, path] of await argocdScripts()) files[`usr/local/bin/${name}`] = script(path)
    return [
      {
        reference: named('argocd'),
        layers: [baseLayer(folderOf), { files, writable: ['home/argocd'] }],
        entrypoint: ['/usr/bin/tini', '--'],
        env: { USER: 'argocd' },
        user: '999:999',
      },
      { reference: named('redis'), layers: [baseLayer(folderOf)], entrypoint: ['redis-server'] },
      // Argo CD requires the program, but starts it only if single sign-on is configured.
      {
        reference: named('dex'),
        layers: [await toolsLayer(folderOf), { files: { 'usr/local/bin/dex': NO_DEX } }],
        user: '1001:1001',
      },
    ]
  },
}

/** The images that the chart in Fleet's source tree names. */
export const fleetPods: ImageSet = {
  artifacts: [engineBase, fleet],
  async images(folderOf) {
    const built = (...names: readonly string[]): ImageLayer =>
      programs('usr/bin', ...names.map((name) => join(folderOf(fleet), name)))
    const log = { files: { 'usr/bin/log.sh': script(await fleetLogScript()) }, writable: ['home/user'] }
    return [
      {
        reference: 'docker.io/rancher/fleet:dev',
        layers: [built('fleet', 'fleetcontroller'), baseLayer(folderOf), log],
        entrypoint: ['tini', '--'],
        cmd: ['fleetcontroller'],
        user: '1000:1000',
      },
      {
        reference: 'docker.io/rancher/fleet-agent:dev',
        layers: [built('fleetagent')],
        cmd: ['fleetagent'],
        user: '1000:1000',
      },
    ]
  },
}
