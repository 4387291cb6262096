import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { bundle } from '../../scripts/bundle.ts'
import { simGithub } from '../../sim/github/server.ts'
import { commands } from '../../src/cli/commands/index.ts'
import type { Command } from '../../tour/child.ts'
import { openScreen } from '../../tour/screen.ts'
import { startEnvironment } from '../../tour/environment.ts'
import { initialFiles, runChapters } from '../../tour/chapters.ts'
import { appEnvironment } from '../support/app-environment.ts'
import { freePort } from '../support/free-port.ts'
import { slipway, temporaryRepository } from '../unit/cli/console.ts'
import { installFromTarball, run, snapshotRepository, userEnvironment } from '../support/installed-package.ts'
import { selectForges, wideDescribe } from '../support/breadth.ts'

const ROOT = join(import.meta.dirname, '../..')
const MAX_INSTALLED_BYTES = 40_000_000
const RUNTIME = `node-${process.platform}-${process.arch}`

const directory = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-package-')))
const checkout = join(directory, 'checkout')
const prefix = join(directory, 'prefix')
const installed = join(prefix, 'lib/node_modules', manifest.name)
let command: Command

beforeAll(async () => {
  await snapshotRepository(checkout)
  command = await installFromTarball(checkout, prefix)
})
afterAll(() => rmSync(directory, { recursive: true, force: true }))

function subdirectory(name: string): string {
  mkdirSync(join(directory, name))
  return join(directory, name)
}

describe('the installed tarball', () => {
  const files = (): readonly string[] =>
    readdirSync(installed, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(installed, join(entry.parentPath, entry.name)))
      .filter((path) => !path.startsWith(`node_modules/${RUNTIME}/`))

  /** The path of each bundled module. esbuild names it in a comment, which the shipped command lacks. */
  let sources: readonly string[]
  beforeAll(async () => {
    const commented = subdirectory('commented')
    await bundle(commented, true)
    sources = globSync([join(commented, '*.js'), join(installed, 'dist/worker/**/*.js')]).flatMap(
      (path) => readFileSync(path, 'utf8').match(/(?<=^\/\/ )[\w.-]+\/\S+$/gm) ?? [],
    )
  })

  test('holds only the launcher, the bundle and files for deployment, in less than 40 MB', () => {
    const top = new Set(files().map((path) => path.split('/')[0]))
    expect(top).toEqual(new Set(['LICENSE', 'README.md', 'bin', 'deploy', 'dist', 'package.json', 'renovate']))
    expect(files().reduce((sum, path) => sum + statSync(join(installed, path)).size, 0)).toBeLessThan(
      MAX_INSTALLED_BYTES,
    )
    expect(sources).toContain('src/cli/main.ts')
    expect(sources.filter((path) => /^(test|sim|lab|tour|bench)\/.*\.ts$/.test(path))).toEqual([])
  })

  test('carries the licences of the bundled libraries', () => {
    const notices = readFileSync(join(installed, 'dist/THIRD-PARTY-NOTICES.txt'), 'utf8')
    for (const name of ['commander', 'ssh2', 'yaml'] as const)
      expect(notices).toContain(`\n${name} ${manifest.devDependencies[name]} (`)
    expect(notices).toContain(readFileSync(join(ROOT, 'node_modules/ssh2/LICENSE'), 'utf8').trim())
  })

  test('has an SBOM of the libraries whose code the bundles hold', () => {
    const { components } = JSON.parse(readFileSync(join(installed, 'dist/sbom.cdx.json'), 'utf8')) as {
      components: { name: string; purl: string }[]
    }
    const names = sources
      .filter((source) => source.startsWith('node_modules/'))
      .map((source) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1])
    expect(new Set(components.map(({ name }) => name))).toEqual(new Set(names))
    expect(components.map(({ purl }) => purl)).toContain(
      `pkg:npm/%40octokit/rest@${manifest.devDependencies['@octokit/rest']}`,
    )
  })

  test('adds only the slipway command to the PATH', () => {
    expect(readdirSync(join(prefix, 'bin'))).toEqual(['slipway'])
  })

  test('has no install script for npm to warn about, and packing leaves the checkout unchanged', async () => {
    const { scripts } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')) as typeof manifest
    expect(Object.keys(scripts).filter((name) => /^((pre|post)?install|prepare)$/.test(name))).toEqual([])
    expect(await run(checkout, 'git', ['diff'])).toBe('')
  })

  test('passes a dry run of npm publish', async () => {
    // A dry run does not check this field.
    expect(manifest).not.toHaveProperty('private')
    const tarball = `./slipway-cli-${manifest.version}.tgz`
    const output = await run(checkout, 'npm', ['publish', '--dry-run', '--offline', '--loglevel=notice', tarball])
    expect(output).toContain(`+ ${manifest.name}@${manifest.version}`)
  })

  test('has no chunk that fails to load', async () => {
    const script = `for (const name of fs.globSync('*.js')) await import('./' + name); console.log('loaded')`
    const output = await run(join(installed, 'dist'), process.execPath, ['--input-type=module', '-e', script])
    expect(output).toBe('loaded\n')
  })

  test('prepares a directory with the Cloudflare Worker', async () => {
    const directory = subdirectory('cloudflare')
    await run(directory, command.file, ['worker', 'init', '.'])
    for (const name of ['slipway.js', 'wrangler.jsonc'])
      expect(readFileSync(join(directory, name)).equals(readFileSync(join(installed, 'dist/worker', name)))).toBe(true)
  })

  test('prints its version and lists every command', async () => {
    expect(await run(prefix, command.file, ['--version'])).toContain(`slipway ${manifest.version},`)
    const help = await run(prefix, command.file, ['--help'])
    for (const { name } of commands) expect(help).toContain(`\n  ${name.split(' ')[0]} `)
  })

  test('returns the exit status of the command', async () => {
    await expect(run(subdirectory('empty'), command.file, ['plan'])).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringContaining('cli.no-cluster') as unknown,
    })
  })

  test('initializes a repository and plans what the checkout plans', async () => {
    using repository = temporaryRepository('git@github.com:house/homelab.git')
    const { folder } = repository
    const underNpx = { ...userEnvironment, npm_command: 'exec' }
    expect(await run(folder, command.file, ['init'], underNpx)).not.toContain('npx')
    expect(await run(folder, command.file, ['validate'])).toContain('no problems')
    const { out, status } = await slipway(folder, ['plan', '--json'])
    expect(out).toContain('init-control-plane')
    await expect(run(folder, command.file, ['plan', '--json'])).rejects.toMatchObject({ code: status, stdout: out })
  })

  test('writes the sample apps that the checkout writes', async () => {
    using packaged = temporaryRepository('git@github.com:house/homelab.git')
    using source = temporaryRepository('git@github.com:house/homelab.git')
    await run(packaged.folder, command.file, ['init', '--sample'])
    await slipway(source.folder, ['init', '--sample'])
    const samples = ({ folder }: typeof source) => {
      const path = join(folder, 'clusters/home/apps/samples')
      return Object.fromEntries(readdirSync(path).map((name) => [name, readFileSync(join(path, name), 'utf8')]))
    }
    expect(Object.keys(samples(packaged))).toContain('hello-world.yaml')
    expect(samples(packaged)).toEqual(samples(source))
  })

  test('encrypts and decrypts a secret, and installs a working commit hook', async () => {
    using repository = temporaryRepository()
    const { folder } = repository
    const env = { ...userEnvironment, SOPS_AGE_KEY_FILE: join(subdirectory('age'), 'keys.txt') }
    const secrets = (...args: readonly string[]): Promise<string> =>
      run(folder, command.file, ['secrets', ...args], env)
    const plaintext = 'apiVersion: v1\nkind: Secret\nmetadata:\n    name: db\nstringData:\n    password: hunter2\n'
    const file = 'db.sops.yaml'
    await secrets('init')
    await secrets('check', '--install-hook')
    expect(readFileSync(join(folder, '.git/hooks/pre-commit'), 'utf8')).toContain(join(installed, 'bin/slipway.js'))

    writeFileSync(join(folder, file), plaintext)
    repository.git('add', '--all')
    expect(() => repository.git('commit', '--message', 'Add a secret')).toThrow(file)

    await secrets('encrypt', '--in-place', file)
    expect(readFileSync(join(folder, file), 'utf8')).not.toContain('hunter2')
    expect(await secrets('decrypt', file)).toContain('password: hunter2')
    repository.git('add', '--all')
    expect(repository.git('commit', '--message', 'Add a secret')).toContain('Add a secret')
  })

  // Ctrl-C and systemd signal the whole process group, so the command also gets the launcher's copy.
  test.each([
    ['SIGTERM', 'process'],
    ['SIGINT', 'group'],
  ] as const)('stops the app cleanly on %s to the %s', async (signal, target) => {
    await using forge = await simGithub()
    const env = { ...userEnvironment, ...(await appEnvironment(forge, subdirectory(signal))) }
    const app = spawn(command.file, ['serve'], { env, detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
    const closed = once(app, 'close')
    let log = ''
    for await (const chunk of app.stdout.setEncoding('utf8')) {
      const signalled = log.includes('"listening"')
      log += String(chunk)
      if (!signalled && log.includes('"listening"')) process.kill(target === 'group' ? -app.pid! : app.pid!, signal)
    }
    expect(await closed).toEqual([0, null])
    expect(log).toContain('"stopped"')
  })

  // The tour also kills the runner with SIGKILL, so its successor starts only if no orphan holds the lock.
  test.each(selectForges('gitlab'))('runs the tour as app and runner on %s', async (forge) => {
    const folder = subdirectory(forge)
    const site = await startEnvironment({ forge, folder, port: await freePort(), command }, ROOT, initialFiles)
    let transcript = ''
    try {
      const screen = openScreen({ isTTY: false, columns: 120, write: (text: string) => (transcript += text) }, true)
      await runChapters(site, screen, 'flux')
      process.kill(site.runner.pid, 'SIGTERM')
      expect(await site.runner.exited).toBe(0)
    } finally {
      await site.close()
    }
    expect(transcript).toContain('home: done')
  })
})

// npm installs and builds the whole checkout for each of these.
wideDescribe('a git URL', () => {
  const url = `git+file://${checkout}`

  test("installs into an empty project and leaves the project's Node alone", async () => {
    const project = subdirectory('project')
    writeFileSync(join(project, 'package.json'), JSON.stringify({ scripts: { node: 'node -p process.execPath' } }))
    await run(project, 'npm', ['install', url])
    expect(await run(project, join(project, 'node_modules/.bin/slipway'), ['--version'])).toContain(manifest.version)
    expect(await run(project, 'npm', ['run', '--silent', 'node'])).toBe(
      await run(project, 'node', ['-p', 'process.execPath']),
    )
  })

  test('says what to do instead of a global install, which npm cannot build', async () => {
    const global = subdirectory('global')
    await expect(run(global, 'npm', ['install', '--global', '--prefix', global, url])).rejects.toThrow(
      'npm pack git+URL',
    )
  })
})

describe('a checkout', () => {
  test('runs no install script of a dependency', () => {
    const lock = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8')) as {
      readonly packages: Readonly<Record<string, { readonly hasInstallScript?: true }>>
    }
    const scripted = Object.entries(lock.packages)
      .filter(([path, { hasInstallScript }]) => path !== '' && hasInstallScript)
      .map(([path]) => [path.split('node_modules/').at(-1), false])
    expect(manifest.allowScripts).toEqual(Object.fromEntries(scripted))
    expect(existsSync(join(checkout, 'node_modules/cpu-features/build'))).toBe(false)
  })

  test('runs its sources through npm link and npx, not a stale dist/', async () => {
    writeFileSync(join(checkout, 'dist/main.js'), 'throw new Error("stale")\n')
    const linked = subdirectory('linked')
    await run(checkout, 'npm', ['link'], { ...userEnvironment, npm_config_prefix: linked })
    expect(await run(linked, join(linked, 'bin/slipway'), ['--version'])).toContain(manifest.version)
    expect(await run(checkout, 'npx', ['--offline', 'slipway', '--version'])).toContain(manifest.version)
  })
})
