import { chmodSync, copyFileSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { runCommand } from './command.ts'

/** A Debian package built from a few files. */
export interface SmallPackage {
  readonly name: string
  readonly version: string
  readonly depends?: readonly string[]
  /** Extra lines for the control file, e.g. `Conflicts: containerd`. */
  readonly fields?: readonly string[]
  /** Shown by `apt-cache show`: what the package contains and what it replaces. */
  readonly description: string
  /** Contents by relative path. Files in a `bin` directory are executable. */
  readonly files: Readonly<Record<string, string>>
  /** Host binaries by relative path in the package. They make the package architecture-specific. */
  readonly programs?: Readonly<Record<string, string>>
  /** Configuration files, whose local changes dpkg preserves. */
  readonly conffiles?: readonly string[]
  /** Script that dpkg runs after unpacking. */
  readonly postinst?: string
}

/** A temporary package signing key, deleted on disposal. */
export interface SigningKey extends AsyncDisposable {
  /** The public key in ASCII armor. */
  readonly publicKey: string
  sign(parameters: readonly string[]): Promise<void>
}

/** @param expires - In gpg's syntax: `1d`, or `0` for never. */
export async function newSigningKey(expires = '1d'): Promise<SigningKey> {
  const home = mkdtempSync(join(tmpdir(), 'lab-gpg-'))
  const gpg = (...parameters: readonly string[]): Promise<string> =>
    runCommand(
      'gpg',
      '--homedir',
      home,
      '--batch',
      '--yes',
      '--pinentry-mode',
      'loopback',
      '--passphrase',
      '',
      ...parameters,
    )
  await gpg('--quick-generate-key', 'Lab packages <lab@example.invalid>', 'ed25519', 'sign', expires)
  return {
    publicKey: await gpg('--armor', '--export'),
    sign: async (parameters) => void (await gpg(...parameters)),
    async [Symbol.asyncDispose]() {
      await runCommand('gpgconf', '--homedir', home, '--kill', 'all')
      rmSync(home, { recursive: true, force: true })
    },
  }
}

/**
 * Writes a signed apt repository in one of the two layouts that upstream projects use.
 * @param folder - The repository's root, as served.
 * @param suite - Empty for a flat repository (`deb … /`, with `Release.key` beside it). Otherwise `<codename>
 * <component>`, with the key at `gpg`.
 */
export async function writeRepository(
  folder: string,
  suite: { readonly codename: string; readonly component: string } | undefined,
  packages: readonly (SmallPackage | { readonly file: string })[],
  key: SigningKey,
): Promise<void> {
  const below = suite === undefined ? 'all' : `pool/${suite.codename}`
  const pool = join(folder, below)
  mkdirSync(pool, { recursive: true })
  for (const one of packages)
    if ('file' in one) copyFileSync(one.file, join(pool, basename(one.file)))
    else await build(one, pool)
  const list = await runCommand('env', '-C', folder, 'apt-ftparchive', 'packages', below)
  const lists = suite === undefined ? folder : join(folder, 'dists', suite.codename)
  const index = suite === undefined ? lists : join(lists, suite.component, `binary-${await architecture()}`)
  mkdirSync(index, { recursive: true })
  writeFileSync(join(index, 'Packages'), list)
  writeFileSync(join(index, 'Packages.gz'), gzipSync(list))
  await writeRelease(
    lists,
    suite === undefined ? {} : { Suite: suite.codename, Codename: suite.codename, Components: suite.component },
  )
  await key.sign(['--clearsign', '-o', join(lists, 'InRelease'), join(lists, 'Release')])
  writeFileSync(join(folder, suite === undefined ? 'Release.key' : 'gpg'), key.publicKey)
}

/** Writes the `Release` file, with the checksums of all package lists in a directory. */
export async function writeRelease(lists: string, fields: Readonly<Record<string, string>>): Promise<void> {
  const settings = Object.entries({ Architectures: await architecture(), ...fields }).flatMap(([name, value]) => [
    '-o',
    `APT::FTPArchive::Release::${name}=${value}`,
  ])
  writeFileSync(join(lists, 'Release'), await runCommand('apt-ftparchive', ...settings, 'release', lists))
}

/** The host's Debian architecture, e.g. `amd64`. */
export async function architecture(): Promise<string> {
  return (await runCommand('dpkg', '--print-architecture')).trim()
}

async function build(one: SmallPackage, pool: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'lab-package-'))
  try {
    const put = (path: string, text: string, mode = 0o644): void => {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text, { mode })
    }
    for (const [path, text] of Object.entries(one.files)) put(path, text, /(^|\/)s?bin\//.test(path) ? 0o755 : 0o644)
    for (const [path, from] of Object.entries(one.programs ?? {})) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      cpSync(from, join(folder, path))
      chmodSync(join(folder, path), 0o755)
    }
    put(
      'DEBIAN/control',
      [
        `Package: ${one.name}`,
        `Version: ${one.version}`,
        `Architecture: ${one.programs === undefined ? 'all' : await architecture()}`,
        'Maintainer: Lab <lab@example.invalid>',
        ...(one.depends === undefined ? [] : [`Depends: ${one.depends.join(', ')}`]),
        ...(one.fields ?? []),
        `Description: ${one.description}`,
        '',
      ].join('\n'),
    )
    if (one.conffiles !== undefined) put('DEBIAN/conffiles', `${one.conffiles.join('\n')}\n`)
    if (one.postinst !== undefined) put('DEBIAN/postinst', `#!/bin/sh\nset -e\n${one.postinst}\n`, 0o755)
    await runCommand('chmod', '0755', folder)
    // Compresses large binaries in a second; the default takes a minute.
    await runCommand('dpkg-deb', '--root-owner-group', '-Zzstd', '-z3', '--build', folder, pool)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
