// The script that lists pending updates, against real apt with a private root and archives on loopback.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { shellScript } from '../../../runner/host/shell-script.ts'
import { program } from './program.ts'

const run = promisify(execFile)
const DAY_SECONDS = 86_400
const SECURITY = 'bookworm-security'
const OTHER = 'stable'

let root: string
let now = 1_800_000_000
const files = new Map<string, string>()
/** By suite. */
const faults = new Map<string, 'gone' | 'down'>()
const server = createServer(({ url = '', socket }, response) => {
  const fault = faults.get(url.split('/')[2] ?? '')
  const body = fault === 'gone' ? undefined : files.get(url)
  if (fault === 'down') socket.destroy()
  else response.writeHead(body === undefined ? 404 : 200).end(body)
})

const write = (path: string, text: string): void => writeFileSync(join(root, path), text)
const gpg = async (time: string, ...args: readonly string[]): Promise<string> =>
  (await run(program('gpg'), ['--homedir', join(root, 'gpg'), '--batch', '--faked-system-time', time, ...args])).stdout

async function publish(suite: string, name: string): Promise<void> {
  const packages = `Package: ${name}\nVersion: 2.0\nArchitecture: all\nFilename: ${name}.deb\nSize: 1\n`
  const index = `${createHash('sha256').update(packages).digest('hex')} ${packages.length} main/binary-amd64/Packages`
  write('Release', `Suite: ${suite}\nDate: Wed, 01 Jan 2020 00:01:00 UTC\nSHA256:\n ${index}\n`)
  files.set(`/dists/${suite}/InRelease`, await gpg('20200101T000100', '-o', '-', '--clearsign', join(root, 'Release')))
  files.set(`/dists/${suite}/main/binary-amd64/Packages`, packages)
}

/** Runs the script, by default a day after the last time. */
async function listUpdates(which: 'security' | 'all', afterSeconds = DAY_SECONDS): Promise<readonly string[]> {
  now += afterSeconds
  const script = shellScript('host/scripts/list-updates.sh').replaceAll(/\/(var\/lib|run|boot)\//g, `${root}$&`)
  const env = { APT_CONFIG: join(root, 'apt.conf'), WHICH: which, NOW: String(now) }
  const { stdout } = await run(program('bash'), ['-c', script], { env })
  return stdout.split(/\s+/).filter((word) => word !== '' && word !== 'inspected')
}

beforeAll(async () => {
  program('apt-get')
  root = mkdtempSync(join(tmpdir(), 'slipway-apt-'))
  const directories =
    'gpg run etc/apt/apt.conf.d etc/apt/preferences.d var/cache/apt var/lib/apt/lists var/lib/dpkg var/lib/slipway'
  for (const path of directories.split(' ')) mkdirSync(join(root, path), { recursive: true, mode: 0o700 })
  write(
    'apt.conf',
    `Dir "${root}"; Dir::State::status "${root}/var/lib/dpkg/status"; APT::Architecture "amd64"; APT::Sandbox::User "root";
Acquire::Retries::Delay "false"; Acquire::http::Proxy "DIRECT"; Acquire::http::Pipeline-Depth "0";\n`,
  )
  const installed = (name: string) =>
    `Package: ${name}\nStatus: install ok installed\nVersion: 1.0\nArchitecture: all\n\n`
  write('var/lib/dpkg/status', installed('fix') + installed('tool'))
  await gpg(
    '20200101T000000',
    '--passphrase',
    '',
    '--quick-generate-key',
    'apt@example.invalid',
    'ed25519',
    'sign',
    'never',
  )
  await publish(SECURITY, 'fix')
  await publish(OTHER, 'tool')
  write('valid.asc', await gpg('20200101T000200', '--armor', '--export'))
  const [fingerprint = ''] = /\b[0-9A-F]{40}\b/.exec(await gpg('20200101T000200', '--list-keys', '--with-colons')) ?? []
  await gpg('20200101T000200', '--quick-set-expire', fingerprint, '1d')
  write('expired.asc', await gpg('20200101T000300', '--armor', '--export'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
})

function writeSources(securityKey = 'valid.asc'): void {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const source = (suite: string, key: string) => `deb [signed-by=${root}/${key}] ${url} ${suite} main\n`
  write('etc/apt/sources.list', source(SECURITY, securityKey) + source(OTHER, 'valid.asc'))
}

// Every test starts with lists from an earlier refresh, which is when apt is most lenient.
beforeEach(async () => {
  faults.clear()
  writeSources()
  const listed = (await listUpdates('all')).join(' ')
  if (listed !== 'updates=fix tool') throw new Error(`the healthy archives gave "${listed}"`)
})

afterAll(async () => {
  server.close()
  await run(program('gpgconf'), ['--homedir', join(root, 'gpg'), '--kill', 'all'])
  rmSync(root, { recursive: true, force: true })
})

test.each<[string, () => unknown]>([
  ['is unreachable', () => faults.set(SECURITY, 'down')],
  ['is gone', () => faults.set(SECURITY, 'gone')],
  ['has an expired key', () => writeSources('expired.asc')],
  ['is listed in a malformed file', () => write('etc/apt/sources.list', 'deb\n')],
])('updates are unknown if the security archive %s', async (_, breakIt) => {
  const lastRefresh = () => readFileSync(join(root, 'var/lib/slipway/lists'), 'utf8')
  const before = lastRefresh()
  breakIt()
  expect(await listUpdates('security')).toEqual([])
  expect(lastRefresh()).toBe(before)
})

test.each(['gone', 'down'] as const)('another source that is %s hides no security update', async (fault) => {
  faults.set(OTHER, fault)
  expect(await listUpdates('security')).toEqual(['updates=fix'])
  expect(await listUpdates('all', 1)).toEqual(['updates=fix', 'tool', 'incomplete=yes'])
  faults.clear()
  expect(await listUpdates('all', 1)).toEqual(['updates=fix', 'tool'])
})

test('trusts recent lists, but not a refresh that is dated in the future', async () => {
  faults.set(SECURITY, 'down')
  expect(await listUpdates('security', 60)).toEqual(['updates=fix'])
  expect(await listUpdates('security', -2 * DAY_SECONDS)).toEqual([])
})
