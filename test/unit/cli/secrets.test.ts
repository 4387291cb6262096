import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { createEditDirectory, removeAbandoned } from '../../../src/cli/secrets/edit-directory.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { inspectFile } from '../../../src/secrets/sops/index.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { bootstrapped, importedSpec } from '../../support/manifests.ts'
import { type ConsoleOptions, slipway, temporaryRepository, type Ran } from './console.ts'
import { fileKeystore } from '../../../runner/state/keystore.ts'

/** A secret value that must appear only where it was requested. */
const CANARY = 'canary-5d1f0c'
const SECRET = `apiVersion: v1\nkind: Secret\nmetadata:\n    name: db\nstringData:\n    password: ${CANARY}\n    user: app\n`

interface Person {
  readonly folder: string
  readonly env: Readonly<Record<string, string>>
  readonly git: (...args: readonly string[]) => string
  readonly file: (path: string) => string
  write(path: string, content: string): void
  run(argv: readonly string[], options?: ConsoleOptions): Promise<Ran>
}

/** A user with their own home directory, and a checkout in which `slipway secrets init` has run. */
async function person(init = true): Promise<Person & Disposable> {
  const { folder, git, ...rest } = temporaryRepository()
  const home = mkdtempSync(join(tmpdir(), 'slipway-home-'))
  const env = { HOME: home, USER: 'ada', PATH: process.env['PATH'] ?? '' }
  const run = (argv: readonly string[], options: ConsoleOptions = {}): Promise<Ran> =>
    slipway(folder, ['secrets', ...argv], { ...options, environment: { ...env, ...options.environment } })
  if (init) await run(['init'])
  return {
    folder,
    env,
    git,
    run,
    file: (path) => readFileSync(join(folder, path), 'utf8'),
    write(path, content) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), content)
    },
    [Symbol.dispose]() {
      rest[Symbol.dispose]()
      rmSync(home, { recursive: true, force: true })
    },
  }
}

describe('slipway secrets init', () => {
  test('creates a private identity and a .sops.yaml that lists the user', async () => {
    using ada = await person(false)
    const { out, status } = await ada.run(['init', '--name', 'Ada L.'])
    expect(status).toBe(0)
    const file = join(ada.env['HOME'] ?? '', '.config/sops/age/keys.txt')
    expect(statSync(file).mode & 0o777).toBe(0o600)
    expect(statSync(dirname(file)).mode & 0o777).toBe(0o700)
    const recipient = /age1\S+/.exec(readFileSync(file, 'utf8'))?.[0] ?? ''
    expect(ada.file('.sops.yaml')).toContain(`- ${recipient} # Ada L.`)
    expect(out).toContain('Back up')
    expect(out).not.toContain('AGE-SECRET-KEY-1')
    expect(ada.git('check-ignore', 'keys.txt')).toBe('keys.txt')
  })

  test('changes nothing on a second run', async () => {
    using ada = await person()
    const before = ada.file('.sops.yaml')
    const { json } = await slipway(ada.folder, ['--json', 'secrets', 'init'], { environment: ada.env })
    expect(json[0]).toMatchObject({ made: false, written: false, named: true })
    expect(ada.file('.sops.yaml')).toBe(before)
  })

  test('prints the line that a second user must add, and changes nothing', async () => {
    using ada = await person()
    using bob = await person(false)
    const before = ada.file('.sops.yaml')
    const { out } = await slipway(ada.folder, ['secrets', 'init'], { environment: bob.env })
    expect(out).toMatch(/Add this to the rules in \.sops\.yaml: {3}- age1\S+ # ada/)
    expect(ada.file('.sops.yaml')).toBe(before)
  })

  test('suggests a line in the style of the existing .sops.yaml, list or comma-separated', async () => {
    using ada = await person(false)
    await slipway(ada.folder, ['init', 'home'], { environment: ada.env })
    const advice = async (pattern: RegExp): Promise<string> => pattern.exec((await ada.run(['init'])).out)?.[1] ?? ''
    const line = await advice(/Add this to the rules in \.sops\.yaml: {3}(- age1\S+ # ada)/)
    const first = ada.file('.sops.yaml')
    ada.write('.sops.yaml', first.replace(/^( +)- age1.*$/m, `$&\n$1${line}`))
    expect((await slipway(ada.folder, ['--json', 'secrets', 'init'], { environment: ada.env })).json[0]).toMatchObject({
      named: true,
    })
    const { recipient } = await newAgeKey()
    const text = `creation_rules:\n  - path_regex: x\n    age: ${recipient}`
    ada.write('.sops.yaml', `${text}\n`)
    ada.write(
      '.sops.yaml',
      `${text}${await advice(/Add this to the end of each age: in \.sops\.yaml: {3}(,age1\S+)/)}\n`,
    )
    expect((await slipway(ada.folder, ['--json', 'secrets', 'init'], { environment: ada.env })).json[0]).toMatchObject({
      named: true,
    })
  })

  test('restricts a world-readable identity and warns about it', async () => {
    using ada = await person()
    const file = join(ada.env['HOME'] ?? '', '.config/sops/age/keys.txt')
    chmodSync(file, 0o644)
    const { err } = await ada.run(['init'])
    expect(err).toContain('was readable by other users')
    expect(statSync(file).mode & 0o777).toBe(0o600)
  })

  test('encrypts and decrypts with a post-quantum identity', async () => {
    using ada = await person(false)
    await ada.run(['init', '--post-quantum'])
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(ada.file('a.sops.yaml')).toContain('age1pq1')
    expect((await ada.run(['decrypt', 'a.sops.yaml'])).out).toBe(SECRET)
  })

  test('explains how to add a recovery recipient later', async () => {
    using ada = await person()
    const { recipient } = await newAgeKey()
    const line = `- ${recipient} # recovery`
    expect((await ada.run(['init', '--recovery', recipient])).out).toContain(
      `Add this to the rules in .sops.yaml:   ${line}`,
    )
    ada.write('.sops.yaml', ada.file('.sops.yaml').replaceAll(/^( +)- age1.*$/gm, `$&\n$1${line}`))
    expect((await ada.run(['init', '--recovery', recipient])).out).not.toContain('Add this')
  })

  test('rejects an identity passed as a recipient without printing it', async () => {
    using ada = await person(false)
    const { identity } = await newAgeKey()
    const { status, out, err } = await ada.run(['init', '--recovery', identity])
    expect(status).toBe(1)
    expect(out + err).not.toContain(identity)
  })
})

describe('compatibility with the sops command line', () => {
  test('encrypt and decrypt print by default; -i writes in place and preserves the mode', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    chmodSync(join(ada.folder, 'a.sops.yaml'), 0o640)
    const printed = await ada.run(['encrypt', 'a.sops.yaml'])
    expect(printed.out).toContain('ENC[AES256_GCM')
    expect(ada.file('a.sops.yaml')).toBe(SECRET)
    expect((await ada.run(['encrypt', '-i', 'a.sops.yaml'])).status).toBe(0)
    expect(ada.file('a.sops.yaml')).not.toContain(CANARY)
    // The rule encrypts only the Secret's values, so its name stays readable.
    expect(ada.file('a.sops.yaml')).toContain('name: db')
    expect((await ada.run(['decrypt', 'a.sops.yaml'])).out).toBe(SECRET)
    await ada.run(['decrypt', '-i', 'a.sops.yaml'])
    expect(ada.file('a.sops.yaml')).toBe(SECRET)
    expect(statSync(join(ada.folder, 'a.sops.yaml')).mode & 0o777).toBe(0o640)
    expect(readdirSync(ada.folder).filter((name) => name.endsWith('.tmp'))).toEqual([])
  })

  test('processes the remaining files when one fails', async () => {
    using ada = await person()
    for (const name of ['a', 'b']) ada.write(`${name}.sops.yaml`, SECRET)
    const { status, err } = await ada.run(['encrypt', '-i', 'a.sops.yaml', 'missing.sops.yaml', 'b.sops.yaml'])
    expect(status).toBe(1)
    expect(err).toContain('missing.sops.yaml')
    const { out } = await ada.run(['decrypt', 'a.sops.yaml', 'b.sops.yaml'])
    expect(out).toBe(`${SECRET}---\n${SECRET}`)
  })

  test('supports --extract, --output-type, standard input and --output', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    const extract = (path: string, ...more: string[]) => ada.run(['decrypt', '--extract', path, ...more, 'a.sops.yaml'])
    expect((await extract('["stringData"]["password"]')).out).toBe(CANARY)
    expect((await extract('stringData.password')).out).toBe(CANARY)
    expect((await extract('metadata')).out).toBe('name: db\n')
    expect((await extract('metadata', '--output-type', 'json')).out).toBe('{\n\t"name": "db"\n}\n')
    expect(await extract('["stringData"]["no"]')).toMatchObject({ status: 1 })
    const piped = await ada.run(['encrypt', '--filename-override', 'x.sops.yaml', '-'], { input: SECRET })
    expect(piped.out).toContain('ENC[AES256_GCM')
    expect((await ada.run(['decrypt', '--input-type', 'yaml', '-'], { input: piped.out })).out).toBe(SECRET)
    expect(await ada.run(['encrypt', '-'], { input: SECRET })).toMatchObject({ status: 1 })
    await ada.run(['decrypt', '--output', 'clear.yaml', 'a.sops.yaml'])
    expect(ada.file('clear.yaml')).toBe(SECRET)
    expect(statSync(join(ada.folder, 'clear.yaml')).mode & 0o077).toBe(0)
  })

  test('reads identities from each of the sops environment variables', async () => {
    using ada = await person(false)
    const [one, ssh] = [await newAgeKey(), await newSshKey('x')]
    const hardware = 'AGE-PLUGIN-YUBIKEY-1QYPQXPQ9QCRSSZG2PVXQ6RS0ZQG3YYC5Z5TPWXQERGD3C8G7RUSQ'
    ada.write('k.txt', `# mine\n${hardware}\n${one.identity}\n`)
    ada.write('ssh', ssh.privateKey)
    ada.write('a.yaml', 'a: 1\n')
    await ada.run(['encrypt', '-i', '--age', `${one.recipient},${ssh.publicKey}`, 'a.yaml'])
    const opens = async (environment: Record<string, string>) =>
      (await ada.run(['decrypt', 'a.yaml'], { environment })).status
    expect(await opens({})).toBe(128)
    expect(await opens({ SOPS_AGE_KEY: one.identity })).toBe(0)
    expect(await opens({ SOPS_AGE_KEY_FILE: join(ada.folder, 'k.txt') })).toBe(0)
    expect(await opens({ SOPS_AGE_SSH_PRIVATE_KEY_FILE: join(ada.folder, 'ssh') })).toBe(0)
    expect(await opens({ SOPS_AGE_KEY_FILE: '/nowhere' })).toBe(128)
    const beside = { SOPS_AGE_KEY: hardware, SOPS_AGE_SSH_PRIVATE_KEY_FILE: join(ada.folder, 'ssh') }
    expect(await opens(beside)).toBe(0)
    const alone = await ada.run(['decrypt', 'a.yaml'], { environment: { SOPS_AGE_KEY: hardware } })
    expect(alone).toMatchObject({ status: 128, err: expect.stringContaining('AGE-PLUGIN-') as string })
    expect(alone.err).not.toContain(hardware)
    mkdirSync(join(ada.env['HOME'] ?? '', '.ssh'))
    writeFileSync(join(ada.env['HOME'] ?? '', '.ssh/id_ed25519'), ssh.privateKey)
    expect(await opens({})).toBe(0)
  })

  test('flags override the creation rule, and exit codes match sops', async () => {
    using ada = await person()
    const other = await newAgeKey()
    ada.write('a.sops.yaml', 'a: 1\nb: 2\n')
    await ada.run(['encrypt', '-i', '--age', other.recipient, '--encrypted-regex', '^b$', 'a.sops.yaml'])
    const { keyGroups, selection } = inspectFile(ada.file('a.sops.yaml'), { file: 'a', format: 'yaml' })
    expect(keyGroups[0]?.age.map(({ recipient }) => recipient)).toEqual([other.recipient])
    expect(selection).toEqual({ rule: 'encrypted_regex', value: '^b$' })
    expect(await ada.run(['encrypt', 'a.sops.yaml'])).toMatchObject({ status: 203 })
    expect(await ada.run(['decrypt', 'a.sops.yaml'])).toMatchObject({ status: 128 })
    ada.write('nobody.yaml', 'a: 1\n')
    expect(await ada.run(['encrypt', 'nobody.yaml'])).toMatchObject({ status: 111 })
    const environment = { SOPS_AGE_KEY: other.identity }
    ada.write('t.sops.yaml', ada.file('a.sops.yaml').replace('a: 1', 'a: 2'))
    const tampered = await ada.run(['decrypt', 't.sops.yaml'], { environment })
    expect(tampered).toMatchObject({ status: 51 })
    expect(tampered.err).toContain('t.sops.yaml')
    expect(await ada.run(['decrypt', '--ignore-mac', 't.sops.yaml'], { environment })).toMatchObject({ status: 0 })
  })

  test('a syntax error reports its location and no value', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', `${SECRET}  ${CANARY}: [\n`)
    const { status, out, err } = await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(status).toBe(1)
    expect(err).toContain('a.sops.yaml:')
    expect(out + err).not.toContain(CANARY)
  })
})

describe('the recovery key from slipway init', () => {
  const ADVICE = 'SOPS_AGE_KEY_FILE=.slipway/recovery.agekey slipway secrets updatekeys -y .'
  const FILE = 'clusters/home/apps/db.sops.yaml'

  async function started(): Promise<Person & Disposable> {
    const ada = await person(false)
    await slipway(ada.folder, ['init', 'home'], { environment: ada.env })
    ada.write(FILE, SECRET)
    await ada.run(['encrypt', '-i', FILE])
    return ada
  }

  test('is suggested to its owner but never used automatically', async () => {
    using ada = await started()
    const closed = await ada.run(['decrypt', FILE])
    expect(closed).toMatchObject({ status: 128, out: '' })
    expect(closed.err).toContain(`slipway secrets init`)
    expect(closed.err).toContain(ADVICE)
    const { out } = await ada.run(['init'])
    expect(out).toContain(`2. Grant yourself access with the recovery key: ${ADVICE}`)
    expect(closed.err + out).not.toContain('AGE-SECRET-KEY-1')

    const line = /Add this to the rules in \.sops\.yaml: {3}(- age1\S+)/.exec(out)?.[1] ?? ''
    ada.write('.sops.yaml', ada.file('.sops.yaml').replace(/^( +)- age1.*$/m, `$&\n$1${line}`))
    const environment = { SOPS_AGE_KEY_FILE: join(ada.folder, '.slipway/recovery.agekey') }
    expect(await ada.run(['updatekeys', '-y', '.'], { environment })).toMatchObject({ status: 0 })
    expect((await ada.run(['decrypt', FILE])).out).toBe(SECRET)
  })

  test('is suggested with paths relative to the current directory', async () => {
    using ada = await started()
    const { err } = await slipway(join(ada.folder, 'clusters/home'), ['secrets', 'decrypt', 'apps/db.sops.yaml'], {
      environment: ada.env,
    })
    expect(err).toContain('SOPS_AGE_KEY_FILE=../../.slipway/recovery.agekey slipway secrets updatekeys -y ../..')
  })

  test('is not suggested when it is absent or cannot decrypt the file', async () => {
    using ada = await started()
    const recovery = join(ada.folder, '.slipway/recovery.agekey')
    const asks = async (): Promise<void> => {
      expect((await ada.run(['decrypt', FILE])).err).toContain('such as your recovery key')
      expect((await ada.run(['init'])).out).toContain('Fetch your recovery key')
    }
    const { identity } = await newAgeKey()
    writeFileSync(recovery, `${identity}\n`)
    await asks()
    writeFileSync(recovery, 'moved to the safe\n')
    await asks()
    rmSync(recovery)
    await asks()
  })
})

describe('changing encrypted files', () => {
  async function sealed(): Promise<Person & Disposable> {
    const ada = await person()
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    return ada
  }
  const line = (text: string, key: string) => text.split('\n').find((one) => one.includes(`${key}: ENC`))

  test('set takes the value from standard input, and the other values keep their ciphertext', async () => {
    using ada = await sealed()
    const before = ada.file('a.sops.yaml')
    const { status, out, err } = await ada.run(['set', 'a.sops.yaml', 'stringData.password'], { input: 'new one\n' })
    expect(status).toBe(0)
    expect(out + err).not.toContain('new one')
    expect(line(ada.file('a.sops.yaml'), 'user')).toBe(line(before, 'user'))
    expect(line(ada.file('a.sops.yaml'), 'password')).not.toBe(line(before, 'password'))
    expect((await ada.run(['decrypt', '--extract', 'stringData.password', 'a.sops.yaml'])).out).toBe('new one')
  })

  test('unset removes a value or subtree and nothing else', async () => {
    using ada = await sealed()
    await ada.run(['set', '--as-json', 'a.sops.yaml', 'stringData.list'], { input: '["one", {"x": 1}, "three"]' })
    const before = ada.file('a.sops.yaml')
    const done = await ada.run(['unset', 'a.sops.yaml', '["stringData"]["password"]'])
    expect(done).toMatchObject({ status: 0, out: expect.stringContaining('removed stringData.password') as string })
    const without = (text: string) => text.split('\n').filter((one) => !/^ *(password|lastmodified|mac):/.test(one))
    expect(without(ada.file('a.sops.yaml'))).toEqual(without(before))
    expect((await ada.run(['decrypt', 'a.sops.yaml'])).out).not.toContain('password')
    await ada.run(['unset', 'a.sops.yaml', '["stringData"]["list"][1]'])
    expect((await ada.run(['decrypt', '--extract', '["stringData"]["list"][1]', 'a.sops.yaml'])).out).toBe('three')
  })

  test('unset fails on a missing path unless --idempotent is set', async () => {
    using ada = await sealed()
    const before = ada.file('a.sops.yaml')
    for (const path of ['["stringData"]["nothing"]', 'nothing.at.all', 'stringData.password.below', '[0]']) {
      const refused = await ada.run(['unset', 'a.sops.yaml', path])
      expect({ path, status: refused.status }).toEqual({ path, status: 1 })
      expect(refused.err).toContain('sops.no-value')
    }
    for (const path of ['["stringData"]["nothing"]', 'nothing.at.all'])
      expect(await ada.run(['unset', '--idempotent', 'a.sops.yaml', path])).toMatchObject({ status: 0 })
    expect(await ada.run(['unset', '--idempotent', 'a.sops.yaml', 'stringData.password.below'])).toMatchObject({
      status: 1,
    })
    expect(await ada.run(['unset', 'a.sops.yaml', '["a"'])).toMatchObject({ status: 1 })
    expect(ada.file('a.sops.yaml')).toBe(before)
  })

  test('set prompts interactively, creates parent keys, parses JSON and generates values', async () => {
    using ada = await sealed()
    await ada.run(['set', 'a.sops.yaml', '["data"]["tls.key"]'], { answers: ['typed'] })
    await ada.run(['set', '--as-json', 'a.sops.yaml', 'data.list'], { input: '[1, {"x": null}]' })
    await ada.run(['set', '--generate', '32', 'a.sops.yaml', 'data.random'])
    const { out } = await ada.run(['decrypt', '--output-type', 'json', 'a.sops.yaml'])
    expect(JSON.parse(out)).toMatchObject({ data: { 'tls.key': 'typed', list: [1, { x: null }] } })
    expect(JSON.parse(out)).toMatchObject({ data: { random: expect.stringMatching(/^[\w-]{43}$/) as string } })
    expect(await ada.run(['set', 'a.sops.yaml', 'kind.x'], { input: 'y' })).toMatchObject({ status: 1 })
    expect(await ada.run(['set', '--as-json', 'a.sops.yaml', 'x'], { input: '1,"y":2' })).toMatchObject({ status: 1 })
  })

  test.skipIf(process.platform !== 'linux')(
    'edit shows the text to the editor in memory only, and takes it away',
    async () => {
      using ada = await sealed()
      ada.write('editor.sh', `#!/bin/sh\nstat -f -c %T "$1" > ${ada.folder}/fs\nsed -i s/${CANARY}/changed/ "$1"\n`)
      chmodSync(join(ada.folder, 'editor.sh'), 0o755)
      const environment = { EDITOR: join(ada.folder, 'editor.sh') }
      const { status } = await ada.run(['edit', 'a.sops.yaml'], { environment })
      expect(status).toBe(0)
      expect(ada.file('fs').trim()).toBe('tmpfs')
      expect(readdirSync('/dev/shm').filter((name) => name.startsWith(`slipway-edit-${process.pid}-`))).toEqual([])
      expect((await ada.run(['decrypt', '--extract', 'stringData.password', 'a.sops.yaml'])).out).toBe('changed')
    },
  )

  test('edit leaves the file unchanged if nothing was edited or the editor fails', async () => {
    using ada = await sealed()
    const before = ada.file('a.sops.yaml')
    expect(await ada.run(['edit', 'a.sops.yaml'], { environment: { EDITOR: 'true' } })).toMatchObject({ status: 200 })
    expect(await ada.run(['edit', 'a.sops.yaml'], { environment: { EDITOR: 'false' } })).toMatchObject({ status: 1 })
    const broken = { EDITOR: 'echo "a: [" >' }
    expect(await ada.run(['edit', 'a.sops.yaml'], { environment: broken })).toMatchObject({ status: 1 })
    expect(ada.file('a.sops.yaml')).toBe(before)
  })

  test('ignores a lock dated in the future', async () => {
    using ada = await sealed()
    ada.write('.a.sops.yaml.lock', '')
    const later = new Date(Date.now() + 3_600_000)
    utimesSync(join(ada.folder, '.a.sops.yaml.lock'), later, later)
    expect(await ada.run(['set', 'a.sops.yaml', 'stringData.late'], { input: 'late' })).toMatchObject({ status: 0 })
  })

  test('keeps the changes of all concurrent writers', async () => {
    using ada = await sealed()
    const names = Array.from({ length: 8 }, (_, n) => `key-${n}`)
    const set = (name: string) => ada.run(['set', '--generate', '32', 'a.sops.yaml', `stringData.${name}`])
    const ran = await Promise.all([...names.map(set), ada.run(['unset', 'a.sops.yaml', 'stringData.user'])])
    expect(ran.map(({ status }) => status)).toEqual(ran.map(() => 0))
    const { stringData } = JSON.parse((await ada.run(['decrypt', '--output-type', 'json', 'a.sops.yaml'])).out) as {
      readonly stringData: object
    }
    expect(Object.keys(stringData).toSorted()).toEqual([...names, 'password'])
    expect(readdirSync(ada.folder).filter((name) => name.startsWith('.a.sops'))).toEqual([])
  })

  describe('a value that was set while the file was open in an editor', () => {
    /** An editor that signals when it has started and waits for permission to save. */
    async function editing(ada: Person, options: ConsoleOptions, meanwhile: () => Promise<unknown>): Promise<Ran> {
      ada.write(
        'editor.sh',
        `#!/bin/sh\ncd ${ada.folder}\necho x >> opened\nuntil [ -e go ]; do sleep 0.02; done\necho '    typed: "1"' >> "$1"\n`,
      )
      chmodSync(join(ada.folder, 'editor.sh'), 0o755)
      const environment = { EDITOR: join(ada.folder, 'editor.sh') }
      const ran = ada.run(['edit', 'a.sops.yaml'], { ...options, environment })
      await vi.waitUntil(() => existsSync(join(ada.folder, 'opened')), { timeout: 60_000 })
      await meanwhile()
      ada.write('go', '')
      return ran
    }
    const set = (ada: Person) => () => ada.run(['set', 'a.sops.yaml', 'stringData.late'], { input: 'late' })
    const clear = async (ada: Person) => (await ada.run(['decrypt', 'a.sops.yaml'])).out

    test('is preserved, and the editing user is told about the conflict', async () => {
      using ada = await sealed()
      const { status, err } = await editing(ada, { answers: ['n'] }, set(ada))
      expect({ status, err }).toMatchObject({ status: 1, err: expect.stringContaining('secrets.changed') as string })
      expect(await clear(ada)).toContain('late: late')
      expect(ada.file('opened')).toBe('x\n')
    })

    test('is preserved when a non-interactive edit is retried', async () => {
      using ada = await sealed()
      expect(await editing(ada, {}, set(ada))).toMatchObject({ status: 0 })
      expect(await clear(ada)).toMatch(/late: late\n +typed: "1"/)
    })
  })

  test('reopens the editor with the same text after a failed write', async () => {
    using ada = await person()
    mkdirSync(join(ada.folder, 'later'))
    // The directory is missing at the first save and restored before the second, which changes nothing.
    ada.write(
      'editor.sh',
      `#!/bin/sh\ncd ${ada.folder}\nif rmdir later; then printf 'stringData:\\n  a: b\\n' > "$1"; else mkdir later; fi 2> /dev/null\n`,
    )
    chmodSync(join(ada.folder, 'editor.sh'), 0o755)
    const environment = { EDITOR: join(ada.folder, 'editor.sh') }
    const { status, err } = await ada.run(['edit', 'later/new.sops.yaml'], { environment, answers: ['y'] })
    expect({ status, err }).toMatchObject({ status: 0, err: expect.stringContaining('secrets.not-written') as string })
    expect((await ada.run(['decrypt', 'later/new.sops.yaml'])).out).toContain('a: b')
  })

  test('set rejects a path that the rule would not encrypt and suggests one that it would', async () => {
    using ada = await sealed()
    const before = ada.file('a.sops.yaml')
    for (const path of ['password', 'stringdata.password', 'metadata.labels.password']) {
      const { status, out, err } = await ada.run(['set', 'a.sops.yaml', path], { answers: [CANARY] })
      expect(status).toBe(1)
      expect(err).toContain(`${path} would not be encrypted`)
      expect(err).toContain('encrypted_regex: ^(data|stringData)$')
      expect(err).toContain('Set stringData.password instead.')
      expect(out + err).not.toContain(CANARY)
    }
    expect(ada.file('a.sops.yaml')).toBe(before)
  })

  test('encrypt and edit reject a file with nothing to encrypt, and check reports one from another tool', async () => {
    using ada = await person()
    const clear = `adminPassword: ${CANARY}\n`
    ada.write('a.sops.yaml', clear)
    const refused = await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(refused).toMatchObject({ status: 1, err: expect.stringContaining('adminPassword') as string })
    expect(refused.out + refused.err).not.toContain(CANARY)
    expect(ada.file('a.sops.yaml')).toBe(clear)
    const environment = { EDITOR: 'printf "adminPassword: x\\n" >' }
    expect(await ada.run(['edit', 'new.sops.yaml'], { environment })).toMatchObject({ status: 1 })
    expect(existsSync(join(ada.folder, 'new.sops.yaml'))).toBe(false)

    ada.write('a.sops.yaml', `${clear}stringData:\n    a: b\n`)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(await ada.run(['check', '--ci'])).toMatchObject({ status: 0 })
    ada.write('a.sops.yaml', ada.file('a.sops.yaml').replace(/^stringData:\n.*\n/m, ''))
    const { status, err } = await ada.run(['check'])
    expect(status).toBe(1)
    expect(err).toContain('nothing in the file is encrypted')
    expect(err).toContain('a.sops.yaml:1')
    expect(err).not.toContain(CANARY)
    // Explicitly unencrypted values and objects without values are fine.
    ada.write('a.sops.yaml', 'apiVersion: v1\nkind: Secret\nmetadata:\n    name: x\nstringData:\n    later: ""\n')
    ada.write('b.sops.yaml', 'port_unencrypted: 1\n')
    expect(await ada.run(['encrypt', '-i', 'a.sops.yaml'])).toMatchObject({ status: 0 })
    const suffix = ['--unencrypted-suffix', '_unencrypted']
    expect(await ada.run(['encrypt', '-i', ...suffix, 'b.sops.yaml'])).toMatchObject({ status: 0 })
    expect((await ada.run(['check', '--ci'])).err).toBe('')
  })

  test('edit creates a new file, and its directory, using the creation rule', async () => {
    using ada = await person()
    const environment = { EDITOR: 'printf "stringData:\\n  a: b\\n" >' }
    for (const file of ['new.sops.yaml', 'apps/db/new.sops.yaml']) {
      expect(await ada.run(['edit', file], { environment })).toMatchObject({ status: 0 })
      expect(ada.file(file)).toContain('a: ENC[')
    }
  })

  test.skipIf(process.platform !== 'linux')(
    'what a killed edit left behind goes with the next start; what runs stays',
    () => {
      const env = { XDG_RUNTIME_DIR: '/dev/shm' }
      const ours = createEditDirectory(env, undefined)
      const dead = `/dev/shm/slipway-edit-${process.pid}-1-test`
      mkdirSync(dead, { recursive: true })
      writeFileSync(join(dead, 'x'), CANARY)
      removeAbandoned(env)
      expect([existsSync(dead), existsSync(ours)]).toEqual([false, true])
      rmSync(ours, { recursive: true })
    },
  )

  test('updatekeys follows .sops.yaml, and rotate locks out a removed recipient', async () => {
    using ada = await sealed()
    const bob = await newAgeKey()
    const environment = { SOPS_AGE_KEY: bob.identity, HOME: '/nowhere' }
    const config = ada.file('.sops.yaml')
    ada.write('.sops.yaml', config.replace(/^( +- )(age1\S+).*$/gm, `$1$2\n$1${bob.recipient} # bob`))
    const before = ada.file('a.sops.yaml')
    expect(await ada.run(['updatekeys', '.'])).toMatchObject({ status: 0 })
    expect(line(ada.file('a.sops.yaml'), 'password')).toBe(line(before, 'password'))
    expect((await ada.run(['decrypt', 'a.sops.yaml'], { environment })).out).toBe(SECRET)
    expect((await ada.run(['rotate', '-i', '--rm-age', bob.recipient, '.'])).status).toBe(0)
    expect(await ada.run(['decrypt', 'a.sops.yaml'], { environment })).toMatchObject({ status: 128 })
    expect(line(ada.file('a.sops.yaml'), 'password')).not.toBe(line(before, 'password'))
  })
})

describe('slipway secrets check', () => {
  test('reports plaintext values by line and key without printing them', async () => {
    using ada = await person()
    ada.write('apps/db.sops.yaml', SECRET)
    ada.write('clusters/home/secrets/token.env', `TOKEN=${CANARY}\n`)
    ada.write('clusters/home/secrets/README.md', 'What is here.\n')
    ada.write('main.yaml', `password: ${CANARY}\n`)
    const { status, out, err } = await ada.run(['check'])
    expect(status).toBe(1)
    expect(err).toContain('plaintext values: stringData.password, stringData.user')
    expect(err).toContain('apps/db.sops.yaml:6')
    expect(err).toContain('clusters/home/secrets/token.env:1')
    expect(err).not.toContain('main.yaml')
    expect(err).not.toContain('README')
    expect(out + err).not.toContain(CANARY)
  })

  test('finds a Secret with values in any file, with or without Git, and ignores one without values', async () => {
    using ada = await person()
    const secret = (more: string): string => `apiVersion: v1\nkind: Secret\nmetadata: { name: x }\n${more}`
    ada.write('clusters/home/apps/db.yaml', `kind: ConfigMap\ndata: { a: b }\n---\n${SECRET}`)
    ada.write('list.json', JSON.stringify({ kind: 'List', items: [{ kind: 'Secret', data: { token: 'Y2FuYXJ5' } }] }))
    ada.write('token.yaml', secret('type: kubernetes.io/service-account-token\n'))
    ada.write('empty.yaml', secret('data: {}\nstringData: { a: "", b: }\n'))
    ada.write('later.yaml', secret('stringData: { a: "${DB}", b: "{{ .Values.b }}", c: <path:kv/db#c> }\n'))
    ada.write('chart.yaml', secret('data:\n  {{- range .Values.all }}\n  a: {{ . }}\n  {{- end }}\n'))
    ada.write('store.yaml', `kind: SecretStore\ndata: { a: b }\n`)
    ada.write('README.md', `\n${SECRET}`)
    const found = async (): Promise<void> => {
      const { json, out } = await slipway(ada.folder, ['--json', 'secrets', 'check'], { environment: ada.env })
      expect(json[0]?.['problems']).toMatchObject([
        {
          file: 'clusters/home/apps/db.yaml',
          line: 9,
          what: 'the file is not encrypted; plaintext values: stringData.password, stringData.user',
          remedy: expect.stringContaining(
            'Rename it to clusters/home/apps/db.sops.yaml and encrypt it: slipway secrets encrypt -i clusters/home/apps/db.sops.yaml.',
          ) as string,
        },
        { file: 'list.json', what: 'the file is not encrypted; plaintext values: data.token' },
      ])
      expect(out).not.toContain(CANARY)
    }
    await found()
    rmSync(join(ada.folder, '.git'), { recursive: true })
    await found()
  })

  test('suggests paths relative to the current directory', async () => {
    using ada = await person()
    ada.write('apps/a.sops.yaml', SECRET)
    ada.write('apps/db.yaml', SECRET)
    const options = { environment: ada.env }
    const check = () => slipway(join(ada.folder, 'apps'), ['secrets', 'check'], options)
    const { err } = await check()
    expect(err).toContain('at apps/a.sops.yaml:6')
    const advised = [...err.matchAll(/slipway (secrets encrypt -i \S+)\. /g)].map(([, command = '']) =>
      command.split(' '),
    )
    expect(advised).toEqual(['a.sops.yaml', 'db.sops.yaml'].map((file) => ['secrets', 'encrypt', '-i', file]))
    renameSync(join(ada.folder, 'apps/db.yaml'), join(ada.folder, 'apps/db.sops.yaml'))
    for (const argv of advised)
      expect(await slipway(join(ada.folder, 'apps'), argv, options)).toMatchObject({ status: 0 })
    expect(await check()).toMatchObject({ status: 0 })
  })

  test('skips deleted files in a list of changed files', async () => {
    using ada = await person()
    for (const file of ['apps/web.yaml', 'old/map.yaml']) ada.write(file, 'kind: ConfigMap\n')
    ada.git('add', '.')
    ada.git('commit', '--quiet', '--message', 'first')
    ada.write('apps/db.yaml', SECRET)
    ada.git('add', '.')
    const found = async (...argv: readonly string[]): Promise<void> => {
      const names = ['apps/web.yaml', 'old', 'apps/db.yaml']
      const { out, err } = await ada.run(['check', ...argv, ...names])
      expect(out + err).toContain('apps/db.yaml')
      expect(out + err).toContain('plaintext values')
      expect(await ada.run(['check', ...argv, ...names, 'apps/wbe.yaml'])).toMatchObject({
        err: expect.stringContaining(': apps/wbe.yaml') as string,
      })
    }
    rmSync(join(ada.folder, 'apps/web.yaml'))
    rmSync(join(ada.folder, 'old'), { recursive: true })
    await found('--ci')
    ada.git('add', '--all')
    await found('--staged')
    ada.git('commit', '--quiet', '--message', 'second')
    await found('--ci')
  })

  test('fails on a path that does not exist', async () => {
    using ada = await person()
    ada.write('apps/db.yaml', SECRET)
    const { status, err } = await ada.run(['check', '--ci', 'apps', 'apps/db.yml'])
    expect(status).toBe(1)
    expect(err).toMatch(/not found in .*: apps\/db\.yml/)
    ada.git('add', '.')
    rmSync(join(ada.folder, 'apps'), { recursive: true })
    expect((await ada.run(['check', '--staged', 'apps/db.yaml'])).err).toContain('plaintext values')
  })

  test.each([
    ['a value that needs quotes', `  password: @${CANARY}\n`, 3],
    ['a tab as indentation', `\tpassword: ${CANARY}\n`, 3],
    ['a key twice', `  password: ${CANARY}\n  password: ${CANARY}\n`, 4],
  ])('finds a Secret in invalid YAML: %s', async (_name, values, line) => {
    using ada = await person()
    ada.write('db.yaml', `kind:\tSecret\nstringData:\n${values}`)
    ada.write('chart.yaml', `kind: Secret\nstringData:\n{{ toYaml .Values.db }}\n${values}`)
    ada.write('map.yaml', `kind: ConfigMap # not a Secret\ndata:\n${values}`)
    const { json, out } = await slipway(ada.folder, ['--json', 'secrets', 'check'], { environment: ada.env })
    expect(json[0]?.['problems']).toMatchObject([{ file: 'db.yaml', line, code: 'sops.not-sealed' }])
    expect(out).not.toContain(CANARY)
  })

  test('accepts manifests that SOPS cannot parse if no Secret has values', async () => {
    using ada = await person()
    const empty = 'kind: Secret\nmetadata: { name: db }\n'
    const map = 'kind: ConfigMap\ndata:\n  22: gitea/gitea-ssh:22\n'
    const list = (values: object): string =>
      JSON.stringify(
        [
          { kind: 'Secret', ...values },
          { kind: 'ConfigMap', data: { a: 'b' } },
        ],
        null,
        '\t',
      )
    ada.write('ingress.yaml', `${empty}---\n${map}`)
    ada.write('many.yaml', `${empty}${'---\nkind: ConfigMap\ndata: { a: b }\n'.repeat(1001)}`)
    ada.write(
      'twice.yaml',
      `${empty}  labels: { a: b }\n  labels: { a: b }\ndata: {}\nstringData:\n  a: "\${DB}"\n\n  b:\n`,
    )
    ada.write('list.json', list({}))
    ada.write('no.json', `{ "kind": "Secret", "data": { "a": "" }, }}\n`)
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
    const values = { stringData: { password: CANARY } }
    ada.write('ingress.yaml', `${map}---\n${empty}stringData: { 1: ${CANARY} }\n`)
    ada.write('list.json', list(values))
    ada.write('no.json', `${JSON.stringify({ kind: 'Secret', ...values })}}`)
    const { json } = await slipway(ada.folder, ['--json', 'secrets', 'check'], { environment: ada.env })
    expect(json[0]?.['problems']).toMatchObject(
      ['ingress.yaml', 'list.json', 'no.json'].map((file) => ({ file, code: 'sops.not-sealed' })),
    )
  })

  test('reports a file whose own rule leaves the secret in plaintext', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', '--encrypted-regex', '^user$', 'a.sops.yaml'])
    const { status, err } = await ada.run(['check'])
    expect(status).toBe(1)
    expect(err).toContain('stringData.password is not encrypted')
    expect(err).not.toContain(CANARY)
    expect(err).toContain('slipway secrets decrypt -i a.sops.yaml, then slipway secrets encrypt -i a.sops.yaml')
    for (const command of ['decrypt', 'encrypt']) await ada.run([command, '-i', 'a.sops.yaml'])
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
  })

  test.each([
    ['added to', /stringData:\n/, `$&    tls.key: ${CANARY}\n`, `'["stringData"]["tls.key"]'`],
    ['typed over in', /password: .*/, `password: ${CANARY}`, 'stringData.password'],
  ])('explains how to encrypt a value that was %s an encrypted file by hand', async (_how, from, to, key) => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    const sealed = ada.file('a.sops.yaml')
    ada.write('a.sops.yaml', sealed.replace(from, to))
    const { err } = await ada.run(['check'])
    expect(err).toContain(
      `Restore the file from Git, or remove the key if it is new, then run: slipway secrets set a.sops.yaml ${key}.`,
    )
    ada.write('a.sops.yaml', sealed)
    await ada.run(['set', 'a.sops.yaml', key.replaceAll("'", '')], { input: CANARY })
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
  })

  test('reports missing and unexpected recipients', async () => {
    using ada = await person()
    const [bob, eve] = [await newAgeKey(), await newAgeKey()]
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    await ada.run(['rotate', '-i', '--add-age', eve.recipient, 'a.sops.yaml'])
    ada.write('.sops.yaml', ada.file('.sops.yaml').replace(/^( +- )(age1\S+).*$/gm, `$1$2\n$1${bob.recipient} # bob`))
    const { err } = await ada.run(['check'])
    expect(err).toMatch(/bob \(age1\S+…\S+\) cannot decrypt the file/)
    expect(err).toMatch(/age1\S+…\S+ can decrypt the file but is not listed in \.sops\.yaml/)
  })

  test('detects tampering with an identity, and says that integrity was not verified without one', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(await ada.run(['check'])).toMatchObject({
      status: 0,
      out: expect.stringContaining('integrity verified') as string,
    })
    ada.write('a.sops.yaml', ada.file('a.sops.yaml').replace('name: db', 'name: other'))
    expect(await ada.run(['check'])).toMatchObject({
      status: 1,
      err: expect.stringContaining('mac-mismatch') as string,
    })
    expect(await ada.run(['check', '--ci'])).toMatchObject({
      status: 0,
      out: expect.stringContaining('integrity not verified') as string,
    })
  })

  test('--staged checks the index, and the hook blocks the commit', async () => {
    using ada = await person()
    expect(await ada.run(['check', '--install-hook'])).toMatchObject({ status: 0 })
    ada.write('a.sops.yaml', SECRET)
    ada.git('add', '.')
    // The working tree is now encrypted, but the staged content is not.
    await ada.run(['encrypt', '-i', 'a.sops.yaml'])
    expect(await ada.run(['check', '--staged'])).toMatchObject({ status: 1 })
    expect(() => ada.git('commit', '-m', 'x')).toThrow('sops.not-sealed')
    ada.git('add', '.')
    expect(await ada.run(['check', '--staged'])).toMatchObject({ status: 0 })
    ada.git('commit', '-m', 'x')
    // No rule matches this file.
    ada.write('apps/db.yaml', SECRET)
    ada.git('add', '.')
    expect(() => ada.git('commit', '-m', 'y')).toThrow('sops.not-sealed')
  })

  test('--staged does not start a process per file', async () => {
    using ada = await person()
    const trace = join(ada.env['HOME'] ?? '', 'trace')
    const processes = async (): Promise<number> => {
      rmSync(trace, { force: true })
      vi.stubEnv('GIT_TRACE', trace)
      await ada.run(['check', '--staged'])
      vi.unstubAllEnvs()
      return readFileSync(trace, 'utf8').split('trace: built-in').length
    }
    ada.write('0.sops.yaml', SECRET)
    ada.git('add', '.')
    const one = await processes()
    for (let i = 1; i < 20; i++) ada.write(`${i}.sops.yaml`, SECRET)
    ada.write('ü\nnew line.sops.yaml', SECRET)
    ada.git('add', '.')
    expect(await processes()).toBe(one)
    expect((await ada.run(['check', '--staged'])).err).toContain('21 problems; 21 files checked')
    // More content than one git call returns.
    for (const name of ['a', 'b', 'c']) ada.write(`clusters/home/secrets/${name}`, 'x'.repeat(9 * 1024 * 1024))
    ada.git('add', '.')
    expect((await ada.run(['check', '--staged'])).err).toContain('24 problems; 24 files checked')
  })

  test('finds a plaintext Secret above 1 MiB, and names a manifest that is too large to read', async () => {
    using ada = await person()
    ada.write('large.yaml', `${SECRET}    padding: ${'x'.repeat(1024 * 1024)}\n`)
    ada.write('huge.yaml', 'x'.repeat(9 * 1024 * 1024))
    expect((await ada.run(['check', '--json'])).json).toMatchObject([
      { problems: [{ file: 'large.yaml', code: 'sops.not-sealed' }], warnings: [{ file: 'huge.yaml' }] },
    ])
  })

  test('only warns about an encrypted file in a cluster without SOPS decryption', async () => {
    using ada = await person()
    await slipway(ada.folder, ['init', 'home'], { environment: ada.env })
    const [file, spec] = ['clusters/home/apps/db.sops.yaml', 'clusters/home/cluster.yaml']
    for (const path of [file, 'docs/db.sops.yaml']) ada.write(path, SECRET)
    await ada.run(['encrypt', '-i', file, 'docs/db.sops.yaml'])
    ada.git('add', '.')
    for (const argv of [['check'], ['check', '--staged'], ['check', '--ci', file]]) {
      const { status, err } = await ada.run(argv)
      expect(status).toBe(0)
      expect(err).toContain(`! ${file}: cluster home has SOPS decryption disabled`)
      expect(err).toContain(`Set gitops.secrets.sops to true in ${spec}.`)
      expect(err).not.toContain('docs/db')
    }
    ada.write(spec, ada.file(spec).replace(/engine: \w+/, '$&, secrets: { sops: true }'))
    expect((await ada.run(['check'])).err).not.toContain('has SOPS decryption disabled')
    expect((await ada.run(['check', '--staged'])).err).toContain('has SOPS decryption disabled')
    ada.git('add', '.')
    expect((await ada.run(['check', '--staged'])).err).not.toContain('has SOPS decryption disabled')
  })

  test('does not overwrite an existing hook', async () => {
    using ada = await person()
    ada.write('.git/hooks/pre-commit', '#!/bin/sh\n')
    const { status, err } = await ada.run(['check', '--install-hook'])
    expect(status).toBe(1)
    expect(err).toContain('secrets check --staged')
    expect(ada.file('.git/hooks/pre-commit')).toBe('#!/bin/sh\n')
  })

  test('writes GitHub Actions annotations and a GitLab Code Quality report', async () => {
    using ada = await person()
    ada.write('a.sops.yaml', SECRET)
    const { out } = await ada.run(['check', '--ci', '--code-quality', 'report.json'])
    expect(out).toMatch(/^::error file=a\.sops\.yaml,line=6,title=sops\.not-sealed::the file is not encrypted/)
    expect(JSON.parse(ada.file('report.json'))).toMatchObject([
      { location: { path: 'a.sops.yaml', lines: { begin: 6 } }, severity: 'blocker' },
    ])
    expect(ada.file('report.json')).not.toContain(CANARY)
  })
})

describe('slipway secrets new', () => {
  async function cluster(engine: 'flux' | 'fleet' = 'flux'): Promise<Person & Disposable> {
    const ada = await person()
    await slipway(ada.folder, ['init', 'home', '--engine', engine], { environment: ada.env })
    const file = 'clusters/home/cluster.yaml'
    ada.write(file, ada.file(file).replace(/engine: \w+/, '$&, secrets: { sops: true }'))
    return ada
  }
  const FILE = 'clusters/home/apps/shop-db.sops.yaml'
  const NEW = ['new', 'home', 'db', '--namespace', 'shop', '--ask', 'password', '--generate', 'token']

  test('encrypts prompted and generated values and adds the file to the kustomization', async () => {
    using ada = await cluster()
    const { status, out, err } = await ada.run(NEW, { answers: [CANARY] })
    expect([status, err]).toEqual([0, ''])
    expect(out).not.toContain(CANARY)
    expect(ada.file(FILE)).not.toContain(CANARY)
    expect(ada.file(FILE)).toContain('namespace: shop')
    expect(ada.file('clusters/home/apps/kustomization.yaml')).toContain('- shop-db.sops.yaml')
    const clear = await ada.run(['decrypt', '--output-type', 'json', FILE])
    expect(JSON.parse(clear.out)).toMatchObject({
      kind: 'Secret',
      stringData: { password: CANARY, token: expect.stringMatching(/^[\w-]{43}$/) as string },
    })
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
    expect(await ada.run(NEW, { answers: ['x'] })).toMatchObject({ status: 1 })
  })

  test('warns when the cluster is not a recipient and explains the fix', async () => {
    using ada = await cluster()
    const first = await ada.run(NEW, { answers: [CANARY] })
    expect(first.out).toContain('! home cannot decrypt this yet')
    expect(first.out).toContain('run slipway secrets updatekeys clusters/home/apps, then commit')
    const { recipient } = await newAgeKey()
    ada.write('.sops.yaml', ada.file('.sops.yaml').replace(/^( +- )age1.*$/gm, `$&\n$1${recipient} # home`))
    expect(await ada.run(['updatekeys', '-y', 'clusters/home/apps'])).toMatchObject({ status: 0 })
    expect(ada.file(FILE)).toContain(recipient)
    const next = await ada.run(['new', 'home', 'other', '--generate', 'token'])
    expect(next.out).toContain('Next: commit them')
    expect(next.out).not.toContain('!')
  })

  test("adds the cluster's key to .sops.yaml on the machine that built the cluster", async () => {
    using ada = await cluster()
    const { identity, recipient } = await newAgeKey()
    ada.write('runner.yaml', ada.file('runner.example.yaml'))
    chmodSync(join(ada.folder, 'runner.yaml'), 0o600)
    const state = fileKeystore(join(ada.folder, '.slipway'))
    state.write('clusters/local/home/age-key', `${identity}\n`)
    await ada.run(['new', 'home', 'early', '--generate', 'token'])
    expect(ada.file('.sops.yaml')).not.toContain(recipient)

    state.write('clusters/local/home/kubeconfig', '')
    const { out } = await ada.run(NEW, { answers: [CANARY] })
    expect(ada.file(FILE)).toContain(recipient)
    expect(out).toContain('secrets updatekeys clusters/home\n')
    expect(out).not.toContain('cannot decrypt')
  })

  test('reads values from standard input and writes the manifest kind that the engine decrypts', async () => {
    using ada = await cluster('fleet')
    ada.write('.sops.yaml', ada.file('.sops.yaml').replace(/encrypted_regex: .*/, 'encrypted_suffix: Templates'))
    expect(await ada.run(NEW, { input: `{"password":"${CANARY}"}` })).toMatchObject({ status: 0 })
    expect(ada.file(FILE)).toContain('kind: SopsSecret')
    expect(ada.file(FILE)).not.toContain(CANARY)
    expect((await ada.run(['decrypt', FILE])).out).toContain(CANARY)
  })

  test('reports when no credential is missing, and rejects a cluster without SOPS decryption', async () => {
    using ada = await cluster()
    expect(await ada.run(['new', 'home'])).toMatchObject({
      status: 0,
      out: expect.stringContaining('No component') as string,
    })
    const file = 'clusters/home/cluster.yaml'
    ada.write(file, ada.file(file).replace('sops: true', 'sops: false'))
    expect(await ada.run(['new', 'home'])).toMatchObject({
      status: 1,
      err: expect.stringContaining('gitops.secrets.sops') as string,
    })
  })

  test.each([
    ['unencrypted_regex: ^kind$', 'secrets.not-decrypted'],
    ['encrypted_regex: ^token$', 'sops.nothing-hidden'],
    ['unencrypted_regex: ^(apiVersion|kind|metadata)$', 'secrets.undeliverable'],
  ])('writes nothing under the rule %s', async (selection, code) => {
    using ada = await cluster('fleet')
    ada.write('.sops.yaml', `creation_rules:\n  - age: ${(await newAgeKey()).recipient}\n    ${selection}\n`)
    expect((await ada.run(NEW, { answers: [CANARY] })).err).toContain(code)
    expect(existsSync(join(ada.folder, FILE))).toBe(false)
  })

  test('refuses a namespace that the kustomization would override, and names one that it supplies', async () => {
    using ada = await cluster()
    ada.write('clusters/home/apps/kustomization.yaml', 'namespace: web\nresources: []\n')
    expect((await ada.run(NEW)).err).toContain('secrets.placement')
    expect(existsSync(join(ada.folder, FILE))).toBe(false)
    expect((await ada.run(['new', 'home', 'db', '--generate', 'token'])).out).toContain('gets the namespace web')
  })

  test("needs a directory that the user's own engine reads", async () => {
    using ada = await person()
    const files = { ...bootstrapped('decryption: { provider: sops }'), 'clusters/home/cluster.yaml': importedSpec() }
    for (const [path, text] of Object.entries(files)) ada.write(path, text)
    expect((await ada.run(NEW)).err).toContain('Pass --directory')
    expect((await ada.run(['new', 'home'])).err).toContain('no components')
    expect((await ada.run([...NEW, '--directory', 'docs'])).err).toContain('secrets.placement')
    const created = await ada.run([...NEW, '--directory', './apps/photos/'], { answers: [CANARY] })
    expect(created.out).toMatch(/\+ apps\/photos\/shop-db.sops.yaml\n\nNext: commit/)
    expect(ada.file('apps/photos/shop-db.sops.yaml')).toContain('kind: Secret')
    expect(await ada.run(['check'])).toMatchObject({ status: 0, err: '' })
    ada.write('clusters/home/cluster.yaml', importedSpec('argocd', 'paths: [apps/photos]'))
    expect(await ada.run(['check'])).toMatchObject({
      status: 0,
      err: expect.stringContaining('Unless a plugin') as string,
    })
  })

  test('lists the file in a kustomization.yml', async () => {
    using ada = await cluster()
    const list = 'clusters/home/apps/kustomization'
    renameSync(join(ada.folder, `${list}.yaml`), join(ada.folder, `${list}.yml`))
    await ada.run(NEW, { answers: [CANARY] })
    expect(ada.file(`${list}.yml`)).toContain('shop-db.sops.yaml')
  })

  test('writes nothing if a value is missing', async () => {
    using ada = await cluster()
    expect(await ada.run(NEW, { input: '{}' })).toMatchObject({ status: 1 })
    expect(existsSync(join(ada.folder, FILE))).toBe(false)
  })
  const LIST = 'clusters/home/apps/kustomization.yaml'
  test.each(['kind: Kustomization # mine\n', 'kind: Kustomization # mine\nresources:\n'])(
    'a kustomization without resources gets its first: %j',
    async (text) => {
      using ada = await cluster()
      ada.write(LIST, text)
      expect(await ada.run(NEW, { answers: [CANARY] })).toMatchObject({ status: 0 })
      expect(ada.file(LIST)).toBe('kind: Kustomization # mine\nresources:\n  - shop-db.sops.yaml\n')
    },
  )

  test.each(['resources: all\n', 'resources: [\n', '- a\n'])(
    'a kustomization that cannot be changed is named before anything is written: %j',
    async (text) => {
      using ada = await cluster()
      ada.write(LIST, text)
      const { status, err } = await ada.run(NEW, { answers: [CANARY] })
      expect({ status, err }).toMatchObject({
        status: 1,
        err: expect.stringContaining('secrets.kustomization') as string,
      })
      expect([existsSync(join(ada.folder, FILE)), ada.file(LIST)]).toEqual([false, text])
    },
  )
})

test.each([
  ['password', '${DB_PASSWORD:=hunter2}', 1],
  ['password', '${DB:-hunter2}', 1],
  ['url', 'postgres://app:${DB_PASS:=hunter2}@db', 1],
  ['password', '${DB_PASSWORD:=}', 0],
  ['password', '${DB_PASSWORD:=changeme}', 0],
  ['url', 'postgres://${DB_USER:=app}:${DB_PASSWORD}@db', 0],
])('check inspects the default of a variable in %s: %s', async (key, value, status) => {
  using ada = await person(false)
  ada.write('apps/db.yaml', SECRET.replace(`password: ${CANARY}`, `${key}: '${value}'`))
  expect(await ada.run(['check'])).toMatchObject({ status })
})

test('check fails a manifest in UTF-16, unless it is exempt', async () => {
  using ada = await person(false)
  writeFileSync(join(ada.folder, 'db.yaml'), `\uFEFF${SECRET}`, 'utf16le')
  expect(await ada.run(['check'])).toMatchObject({ status: 1 })
  ada.write('.secretsignore', 'db.yaml\n')
  expect(await ada.run(['check'])).toMatchObject({ status: 0 })
})

test.each([
  ['Pod', '{ containers: [{ env: [{ name: DB_PASSWORD, value: hunter2 }] }] }', 1],
  ['Pod', '{ containers: [{ env: [{ name: DB_PASSWORD, valueFrom: { secretKeyRef: { key: password } } }] }] }', 0],
  ['Pod', '{ containers: [{ env: [{ name: DB_PASSWORD, value: $(OTHER) }, { name: USE_TOKEN, value: "1" }] }] }', 0],
  ['Kustomization', '{ postBuild: { substitute: { DB_PASSWORD: hunter2 } } }', 1],
  ['HelmRelease', '{ values: { auth: { password: "${DB:=hunter2}" } } }', 1],
  ['HelmRelease', '{ values: { auth: { password: "${DB}" } } }', 0],
])('check inspects the variables of a %s with %s', async (kind, spec, status) => {
  using ada = await person(false)
  ada.write('apps/db.yaml', `kind: ${kind}\nmetadata: { name: db }\nspec: ${spec}\n`)
  expect(await ada.run(['check'])).toMatchObject({ status })
})

describe('a SopsSecret', () => {
  const FILE = 'db.sops.yaml'
  async function withTemplates(templates: string): Promise<Person & Disposable & { readonly encrypted: Ran }> {
    const ada = await person()
    const head = 'apiVersion: isindir.github.com/v1alpha3\nkind: SopsSecret\nmetadata: { name: db }\n'
    ada.write(FILE, `${head}spec: { secretTemplates: [${templates}] }\n`)
    return { ...ada, encrypted: await ada.run(['encrypt', '-i', FILE]) }
  }
  const templatesOf = async (ada: Person): Promise<unknown> =>
    JSON.parse((await ada.run(['decrypt', '--output-type', 'json', FILE])).out).spec.secretTemplates

  test('takes the key paths of a Secret in set, unset and --extract', async () => {
    using ada = await withTemplates('{ name: a, data: { password: b2xk } }, { name: b, stringData: { user: old } }')
    for (const path of [
      'stringData.password',
      '["stringData"]["user"]',
      'spec.secretTemplates[1].stringData.tls.key',
      'spec.secretTemplates.0.stringData.host',
    ])
      expect(await ada.run(['set', FILE, path], { input: 'new' })).toMatchObject({ status: 0 })
    expect((await ada.run(['decrypt', '--extract', 'stringData.password', FILE])).out).toBe('new')
    expect(await ada.run(['unset', FILE, 'stringData.host'])).toMatchObject({ status: 0 })
    expect(await templatesOf(ada)).toEqual([
      { name: 'a', data: {}, stringData: { password: 'new' } },
      { name: 'b', stringData: { user: 'new', 'tls.key': 'new' } },
    ])
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
  })

  test.each([
    [['stringData.token'], 'sops.bad-path'],
    [['stringData.user', '--as-json'], 'secrets.undeliverable'],
    [['data.user'], 'secrets.undeliverable'],
    [['spec.stringData.user'], 'secrets.undeliverable'],
  ])('is not changed by set %j', async (args, code) => {
    using ada = await withTemplates('{ name: a }, { name: b, stringData: { user: old } }')
    const before = ada.file(FILE)
    expect((await ada.run(['set', FILE, ...args], { input: '54321' })).err).toContain(code)
    expect(ada.file(FILE)).toBe(before)
  })

  test('with a number gets a warning from encrypt, and fails the check until it is set as a string', async () => {
    using ada = await withTemplates('{ name: a, stringData: { port: 5432 } }')
    expect(ada.encrypted).toMatchObject({ status: 0, err: expect.stringContaining('port is not a string') })
    expect(await ada.run(['check'])).toMatchObject({ status: 1 })
    await ada.run(['set', FILE, 'stringData.port'], { input: '5432' })
    expect(await ada.run(['check'])).toMatchObject({ status: 0 })
  })

  test('with data that is not base64 fails a check that can decrypt it', async () => {
    using ada = await withTemplates(`{ name: a, data: { password: ${CANARY} } }`)
    const { status, out, err } = await ada.run(['check'])
    expect(status).toBe(1)
    expect(out + err).toContain('password is not base64')
    expect(out + err).not.toContain(CANARY)
  })
})
