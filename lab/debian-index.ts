import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync, gzipSync } from 'node:zlib'
import { architecture, writeRelease } from './apt-repository.ts'
import { buildOnce } from './build-once.ts'
import { fetchFromMirror } from './mirror.ts'
import { runCommand } from './command.ts'
import { DEBIAN_RELEASES, type DebianVersion } from './debian-release.ts'

const COMPONENT = 'main'
/** From the package debian-archive-keyring, which mmdebstrap also uses. */
const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg'
/** Sections with server software. Their dependencies are included too. */
const SECTIONS = new Set(['admin', 'net'])
/** Packages from other sections: registry tools, a proxy, the guest agent for VMs, and Ubuntu's coreutils. */
const MORE = ['apache2-utils', 'docker-registry', 'qemu-guest-agent', 'rust-coreutils', 'skopeo', 'squid']

/** One package in an index: its text and its dependency fields. */
interface Entry {
  readonly text: string
  readonly section: string
  readonly needs: readonly string[]
}

/**
 * Builds a Debian index with only server packages, about a seventh of the total. apt reads the whole index on every
 * run, and with all 63,000 packages that costs a quarter of the CPU time of preparing a host.
 * @param cacheDir - The cache directory. The index is rebuilt when Debian's changes.
 * @returns The suite directory, to serve at `dists/CODENAME`. It is derived from Debian's signed index but is unsigned.
 * @throws Error if the mirror is unreachable or the signature is invalid.
 */
export async function debianIndex(cacheDir: string, mirror: string, version: DebianVersion = '12'): Promise<string> {
  const { codename, suite } = DEBIAN_RELEASES[version]
  const lists = `${mirror}/dists/${codename}`
  const release = await download(`${lists}/InRelease`)
  const key = createHash('sha256')
    .update(release)
    .update([...SECTIONS, ...MORE].join(' '))
  return buildOnce(join(cacheDir, `index-${key.digest('hex').slice(0, 12)}`), async (making) => {
    const below = `${COMPONENT}/binary-${await architecture()}`
    mkdirSync(join(making, below), { recursive: true })
    const file = join(making, 'debian')
    writeFileSync(file, release)
    const packed = await download(`${lists}/${below}/Packages.gz`)
    const sum = createHash('sha256').update(packed).digest('hex')
    if (!new RegExp(`^ ${sum} +\\d+ ${below}/Packages\\.gz$`, 'm').test(await verifyRelease(KEYRING, file)))
      throw new Error(
        `${lists}/${below}/Packages.gz does not match Debian's signed checksum; if the mirror is syncing, retry in a few minutes`,
      )
    for (const path of [file, `${file}.signed`]) rmSync(path)
    const text = filterServerPackages(gunzipSync(packed).toString('utf8'))
    writeFileSync(join(making, below, 'Packages'), text)
    writeFileSync(join(making, below, 'Packages.gz'), gzipSync(text))
    await writeRelease(making, {
      Origin: 'Debian',
      Label: 'Debian',
      Suite: suite,
      Codename: codename,
      Components: COMPONENT,
    })
  })
}

async function download(url: string): Promise<Buffer> {
  const answer = await fetchFromMirror(url)
  const body = await buffer(answer)
  if (answer.statusCode !== 200) throw new Error(`${url}: ${answer.statusCode}`)
  return body
}

/**
 * Verifies a release file and returns its signed content, which holds the checksums of the lists.
 * @throws Error if it is not signed with a Debian key.
 */
async function verifyRelease(keyring: string, release: string): Promise<string> {
  const text = `${release}.signed`
  await runCommand('gpgv', '--keyring', keyring, '--output', text, release)
  return readFileSync(text, 'utf8')
}

/** Filters an index to the server packages and their transitive dependencies. */
export function filterServerPackages(index: string): string {
  const entries = new Map<string, Entry>()
  const givers = new Map<string, string[]>()
  for (const text of index.split('\n\n')) {
    const field = (name: string): string => new RegExp(`^${name}: (.*)$`, 'm').exec(text)?.[1] ?? ''
    const name = field('Package')
    if (name === '') continue
    entries.set(name, { text, section: field('Section'), needs: names(`${field('Depends')},${field('Pre-Depends')}`) })
    for (const given of names(field('Provides'))) givers.set(given, [...(givers.get(given) ?? []), name])
  }
  const wanted = new Set(MORE)
  for (const [name, { section }] of entries) if (SECTIONS.has(section)) wanted.add(name)
  // Iterating a Set also visits entries that are added during the loop.
  for (const name of wanted)
    for (const needed of entries.get(name)?.needs ?? [])
      for (const one of entries.has(needed) ? [needed] : (givers.get(needed) ?? [])) wanted.add(one)
  return [...entries].flatMap(([name, { text }]) => (wanted.has(name) ? [`${text}\n\n`] : [])).join('')
}

/** `libc6 (>= 2.36), awk | mawk:any` → libc6, awk, mawk */
function names(field: string): readonly string[] {
  return field.split(/[,|]/).flatMap((one) => /^\s*([a-z0-9][a-z0-9+.-]*)/.exec(one)?.slice(1) ?? [])
}
