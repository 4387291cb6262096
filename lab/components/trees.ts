import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { runCommand } from '../command.ts'
import { DEBIAN_RELEASES, type DebianVersion } from '../debian-release.ts'
import { debianMirror } from '../root-filesystem.ts'

/**
 * A package of conda-forge with its libraries, in `<folder>/root/opt/conda`. `<folder>/root` can be the `tree` of an
 * image layer. Programs that link glibc also need a layer that has it.
 */
export function condaTree(name: string, version: string, more: readonly string[] = []): Artifact {
  return {
    name,
    version,
    async build(folder) {
      const prefix = ['--prefix', join(folder, 'root/opt/conda'), '--relocate-prefix', '/opt/conda']
      const channel = ['--override-channels', '--channel', 'conda-forge']
      await runCommand(
        'nice',
        'micromamba',
        'create',
        '--quiet',
        '--yes',
        ...prefix,
        ...channel,
        `${name}=${version}`,
        ...more,
      )
    },
  }
}

/**
 * Debian packages and their dependencies, unpacked in `<folder>/root` without running their scripts.
 * @param version - Names the artifact. Debian serves one version of each package per release.
 */
export function debianTree(
  name: string,
  version: string,
  packages: readonly string[],
  debian: DebianVersion = '12',
): Artifact {
  return {
    name,
    version,
    async build(folder) {
      await runCommand(
        'nice',
        'mmdebstrap',
        '--variant=extract',
        `--include=${packages.join(',')}`,
        '--aptopt=Acquire::Languages "none"',
        ...['man', 'locale', 'doc'].map((part) => `--dpkgopt=path-exclude=/usr/share/${part}/*`),
        DEBIAN_RELEASES[debian].codename,
        join(folder, 'root'),
        debianMirror(),
      )
    },
  }
}
