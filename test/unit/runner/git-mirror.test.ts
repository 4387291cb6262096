import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { gitMirror, probeRepository, type GitMirror } from '../../../runner/clients/git-mirror.ts'
import { fileKeystore, type Keystore } from '../../../runner/state/keystore.ts'
import { scaledClock } from '../../../sim/clock.ts'
import type { SimForge } from '../../../sim/forge.ts'
import { simGithub } from '../../../sim/github/server.ts'
import type { Repository } from '../../../src/core/spec/cluster-spec.ts'
import { githubForge } from '../../../src/forge/github/index.ts'

const FULL = 'house/homelab'

/** Wraps `git` and `ssh` in scripts that record their arguments and environment. */
function spiedPath(folder: string): string {
  mkdirSync(folder)
  for (const name of ['git', 'ssh']) {
    const real = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim()
    writeFileSync(join(folder, name), `#!/bin/sh\n{ echo "$0" "$@"; env; } >> ${folder}/seen\nexec ${real} "$@"\n`)
    chmodSync(join(folder, name), 0o755)
  }
  return folder
}

describe('the mirror of a repository', () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-mirror-'))
  const path = process.env['PATH'] ?? ''
  const seen = join(folder, 'spy', 'seen')
  let sim: SimForge
  let keys: Keystore
  let repository: Repository
  let mirror: GitMirror
  let privateKey: string

  beforeAll(async () => {
    process.env['PATH'] = `${spiedPath(join(folder, 'spy'))}${delimiter}${path}`
    sim = await simGithub({ seed: 3, clock: scaledClock(100) })
    await sim.createUser('ada')
    await sim.createRepo(FULL, { 'clusters/home/cluster.yaml': 'kind: Cluster\n', 'README.md': '# lab\n' })
    await sim.grant(FULL, 'ada', 'write')
    const credentials = await sim.credentials()
    if (credentials.kind !== 'github') throw new Error('not GitHub')
    const forge = githubForge({
      appId: String(credentials.appId),
      privateKey: credentials.privateKeyPem,
      webhookSecrets: ['x'.repeat(16)],
      apiUrl: credentials.apiUrl,
    })
    const [info] = await forge.repositories()
    repository = info!.git
    keys = fileKeystore(join(folder, 'my 100% state'))
    const pair = await keys.sshKey('git/1/key', 'slipway')
    privateKey = pair.privateKey
    await forge.registerDeployKey(info!, 'runner', pair.publicKey)
    mirror = gitMirror(keys.path('git/1'), repository, keys.path('git/1/key'), keys)
  })
  afterAll(async () => {
    process.env['PATH'] = path
    await sim[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })

  test('reads files at a commit, and knows what is merged', async () => {
    const tip = await mirror.fetch()
    expect(await mirror.readFile(tip, 'clusters/home/cluster.yaml')).toBe('kind: Cluster\n')
    expect(await mirror.readFile(tip, 'clusters/home')).toBeUndefined()
    expect(await mirror.readFile(tip, 'no/such')).toBeUndefined()
    const pull = await sim.openPullRequest(FULL, {
      branch: 'change',
      files: { 'x.yaml': 'x: 1\n' },
      title: 'x',
      author: 'ada',
    })
    await sim.merge(FULL, pull.number, 'ada')
    const next = await mirror.fetch()
    expect(await mirror.isAncestor(tip, next)).toBe(true)
    expect(await mirror.isAncestor(next, tip)).toBe(false)
    expect(await mirror.readFile(tip, 'x.yaml')).toBeUndefined()
    expect(await mirror.readFile(next, 'x.yaml')).toBe('x: 1\n')
  })

  test('fetches the branch every time, and caches results about commits', async () => {
    const before = await mirror.fetch()
    await mirror.readFile(before, 'README.md')
    const started = (): readonly string[] => readFileSync(seen, 'utf8').match(/^\S*\/git .*$/gm) ?? []
    const known = started().length
    expect(await mirror.readFile(before, 'README.md')).toBe('# lab\n')
    expect(await mirror.isAncestor(before, before)).toBe(true)
    expect(started()).toHaveLength(known)
    await sim.commit(FULL, { branch: 'main', author: 'ada', files: { 'README.md': '# changed\n' } })
    const after = await mirror.fetch()
    expect(await mirror.readFile(after, 'README.md')).toBe('# changed\n')
    expect(await mirror.readFile(before, 'README.md')).toBe('# lab\n')
    // A failed query is not cached.
    const unknown = '0123456789'.repeat(4)
    for (let times = 0; times < 2; times++) {
      const asked = started().length
      await expect(mirror.isAncestor(unknown, after)).rejects.toMatchObject({ code: 'git.unreachable' })
      expect(started().length).toBe(asked + 1)
    }
  })

  test('is recreated after corruption from a power loss', async () => {
    const empty = (name: string): void => {
      const git = ['--git-dir', keys.path('git/1/mirror.git')]
      const id = execFileSync('git', [...git, 'rev-parse', name], { encoding: 'utf8' }).trim()
      const file = keys.path(`git/1/mirror.git/objects/${id.slice(0, 2)}/${id.slice(2)}`)
      chmodSync(file, 0o600)
      truncateSync(file)
    }
    const tip = await mirror.fetch()
    empty('main')
    expect(await mirror.fetch()).toBe(tip)
    empty('main:clusters/home/cluster.yaml')
    const started = gitMirror(keys.path('git/1'), repository, keys.path('git/1/key'), keys)
    expect(await started.readFile(tip, 'clusters/home/cluster.yaml')).toBe('kind: Cluster\n')
  })

  test('reads neither symbolic links nor files over 1 MiB', async () => {
    await mirror.fetch()
    const git = (input: string, ...args: readonly string[]): string =>
      execFileSync('git', ['--git-dir', keys.path('git/1/mirror.git'), ...args], { input, encoding: 'utf8' }).trim()
    const blob = (text: string): string => git(text, 'hash-object', '-w', '--stdin')
    const [link, long, most] = [blob('/etc/passwd'), blob('x'.repeat(1024 * 1024 + 1)), blob('x'.repeat(1024 * 1024))]
    const entries = [`120000 blob ${link}\tlink`, `100644 blob ${long}\tlong`, `100755 blob ${most}\tmost`]
    const tree = git(entries.join('\n'), 'mktree')
    const person = ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org']
    const commit = git('', ...person, 'commit-tree', '-m', 'odd', tree)
    expect(await mirror.readFile(commit, 'link')).toBeUndefined()
    expect(await mirror.readFile(commit, 'long')).toBeUndefined()
    expect(await mirror.readFile(commit, 'most')).toHaveLength(1024 * 1024)
  })

  test('does not blame the key for a branch that is gone', async () => {
    const renamed = gitMirror(keys.path('git/5'), { ...repository, branch: 'master' }, keys.path('git/1/key'), keys)
    await expect(renamed.fetch()).rejects.toMatchObject({ remedy: expect.stringContaining('default branch') })
  })

  test('fails with an unregistered key or an unexpected host key', async () => {
    await keys.sshKey('git/2/key', 'stranger')
    const stranger = gitMirror(keys.path('git/2'), repository, keys.path('git/2/key'), keys)
    await expect(stranger.fetch()).rejects.toMatchObject({ code: 'git.unreachable' })
    const [line = ''] = repository.knownHosts
    const other = (await keys.sshKey('git/3/key', 'other')).publicKey.split(' ').slice(0, 2).join(' ')
    const changed = { ...repository, knownHosts: [`${line.split(' ')[0]} ${other}`] }
    await expect(gitMirror(keys.path('git/4'), changed, keys.path('git/1/key'), keys).fetch()).rejects.toMatchObject({
      code: 'git.unreachable',
    })
    writeFileSync(join(folder, 'known'), `${line}\n`)
    await expect(probeRepository(repository, keys.path('git/2/key'), join(folder, 'known'))).rejects.toMatchObject({
      code: 'git.refused',
    })
    const away = { ...repository, sshUrl: repository.sshUrl.replace(/:\d+\//, ':1/') }
    await expect(probeRepository(away, keys.path('git/1/key'), join(folder, 'known'))).rejects.toMatchObject({
      code: 'git.unreachable',
    })
    await expect(probeRepository(repository, keys.path('git/1/key'), join(folder, 'known'))).resolves.toBeUndefined()
  })

  test('never passes an invalid commit id or a non-SSH URL to git', async () => {
    await expect(mirror.readFile('--upload-pack=touch x', 'clusters')).rejects.toMatchObject({ code: 'git.commit' })
    const odd = { ...repository, sshUrl: 'ext::sh -c touch% x' }
    await expect(gitMirror(keys.path('git/5'), odd, keys.path('git/1/key'), keys).fetch()).rejects.toMatchObject({
      code: 'git.url',
    })
  })

  test('no key is in the arguments or the environment of git and ssh', () => {
    const text = readFileSync(seen, 'utf8')
    expect(text).toMatch(/\bfetch\b/)
    expect(text).toMatch(/\/ssh .*StrictHostKeyChecking=yes/)
    const body = privateKey.split('\n').slice(1, -2)
    expect([...body, 'PRIVATE KEY'].filter((line) => text.includes(line))).toEqual([])
  })
})

describe('the keystore', () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-keys-'))
  const keys = fileKeystore(join(folder, 'state'))
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  test('gives concurrent callers the same secret', async () => {
    let made = 0
    const texts = await Promise.all(
      Array.from({ length: 8 }, () => keys.readOrCreate('a/secret', async () => `made ${++made}`)),
    )
    expect(new Set(texts).size).toBe(1)
    expect(keys.read('a/secret')).toBe(texts[0])
  })

  test('is accessible only to its owner', async () => {
    await keys.sshKey('site/key', 'x')
    const modes = execFileSync('find', [folder, '-mindepth', '1', '-printf', '%y %m\n'], { encoding: 'utf8' })
      .trim()
      .split('\n')
    expect([...new Set(modes)].sort()).toEqual(['d 700', 'f 600'])
  })

  test('rejects names outside its directory', () => {
    for (const name of ['../x', 'a/../../x', '/etc/passwd/../../x/../..'])
      expect(() => keys.write(name, 'x')).toThrow(/is outside the keystore/)
  })
})
