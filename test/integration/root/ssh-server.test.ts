import { createHash } from 'node:crypto'
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import { createDialer } from '../../../runner/clients/dial.ts'
import type { Remote } from '../../../runner/clients/remote.ts'
import { sshRemote } from '../../../runner/clients/ssh-remote.ts'
import { type Elevate, sudoWith } from '../../../runner/clients/ssh/sudo.ts'
import type { SshTarget } from '../../../src/core/model/steps/host.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { program } from '../programs/program.ts'

const WITHIN = { timeoutMs: 30_000 }
/** A snapshot of a small cluster, as it is read from a disk. */
const PIECE_BYTES = 1024 * 1024
const FILE_PIECES = 24
const { username: USER, uid: UID } = userInfo()
const sshd = program('sshd')
if (UID !== 0 && !mayBecomeRoot()) throw new Error('These tests need root, or sudo without a password.')

function mayBecomeRoot(): boolean {
  try {
    execFileSync('sudo', ['-n', 'true'], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}

interface Host extends AsyncDisposable {
  readonly target: SshTarget
  readonly remote: Remote
  /** A temporary directory that is removed with the server. */
  readonly folder: string
  readonly hostKeys: readonly string[]
  connections(): number
  /** Ends every connection, as a power loss does. */
  cut(): void
}

interface HostOptions {
  /** Lines of `sshd_config`. */
  readonly settings?: readonly string[]
  /** Buffers the server's output for this long and delivers it at once, as a slow link or a busy runner would. */
  readonly gatherMs?: number
  readonly elevate?: Elevate
}

/** Runs one OpenSSH server process per connection, as the current user, with its own port and keys. */
async function openSshHost({ settings = [], gatherMs, elevate }: HostOptions = {}): Promise<Host> {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-sshd-'))
  const site = await newSshKey('runner')
  // The privilege separation directory, which a service normally creates at boot.
  if (UID === 0) mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
  for (const type of ['ed25519', 'ecdsa', 'rsa'])
    execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-f', join(folder, type)])
  writeFileSync(join(folder, 'authorized_keys'), `${site.publicKey}\n`, { mode: 0o600 })
  writeFileSync(
    join(folder, 'config'),
    [
      ...['ed25519', 'ecdsa', 'rsa'].map((type) => `HostKey ${join(folder, type)}`),
      `AuthorizedKeysFile ${join(folder, 'authorized_keys')}`,
      // Other users cannot read the temporary directory.
      ...(elevate === undefined
        ? []
        : [`AuthorizedKeysCommand /bin/cat ${join(folder, 'authorized_keys')}`, 'AuthorizedKeysCommandUser root']),
      'PermitRootLogin prohibit-password',
      'PasswordAuthentication no',
      'KbdInteractiveAuthentication no',
      'StrictModes no',
      'UsePAM no',
      'PidFile none',
      // The user's shell startup files may take seconds, which would hide races.
      `SetEnv HOME=${folder}`,
      ...settings,
      // Simulates a line in ~/.bashrc, which Debian's bash reads for SSH sessions.
      'ForceCommand echo Welcome to the homelab; eval "$SSH_ORIGINAL_COMMAND"',
      '',
    ].join('\n'),
  )
  const children = new Set<ChildProcess>()
  let connections = 0
  const server = createServer((socket) => {
    connections += 1
    const child = spawn(sshd, ['-i', '-e', '-f', join(folder, 'config')], { stdio: ['pipe', 'pipe', 'ignore'] })
    children.add(child)
    socket.pipe(child.stdin)
    if (gatherMs !== undefined)
      child.stdout.on('data', () => {
        if (socket.writableCorked > 0) return
        socket.cork()
        setTimeout(() => socket.uncork(), gatherMs)
      })
    child.stdout.pipe(socket)
    socket.on('error', () => child.kill())
    socket.on('close', () => child.kill())
    child.stdin.on('error', () => socket.destroy())
    child.on('exit', () => {
      children.delete(child)
      socket.destroy()
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const hostKeys = ['ed25519', 'ecdsa', 'rsa'].map((type) =>
    readFileSync(join(folder, `${type}.pub`), 'utf8')
      .split(' ')
      .slice(0, 2)
      .join(' '),
  )
  const remote = sshRemote(
    createDialer(),
    { site: async () => site, hostKey: () => undefined, hostKeyFile: () => '' },
    elevate,
  )
  return {
    target: {
      machine: 'n-1',
      address: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      user: USER,
      hostKey: { from: 'spec', key: hostKeys[0]! },
    },
    remote,
    folder,
    hostKeys,
    connections: () => connections,
    cut() {
      for (const child of children) {
        // Child processes that serve a non-root user would otherwise keep responding.
        child.stdout?.unpipe()
        child.kill('SIGKILL')
      }
    },
    async [Symbol.asyncDispose]() {
      await remote.close()
      children.forEach((child) => child.kill('SIGKILL'))
      await new Promise((resolve) => server.close(resolve))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** Whether a process has this command line. */
function isRunning(command: string): boolean {
  return readdirSync('/proc').some((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/cmdline`, 'utf8') === `${command.replaceAll(' ', '\0')}\0`
    } catch {
      return false
    }
  })
}

describe('the OpenSSH server', () => {
  test('runs a script as root, with its parameters, status and both outputs', async () => {
    await using host = await openSshHost()
    const script = 'id -u; printf "%s\\n" "$SECRET"; echo bad >&2; exit 7'
    const result = await host.remote.run(host.target, script, { SECRET: 'it\'s $HOME `id`\nand "more"' }, WITHIN)
    expect(result).toEqual({ exit: 7, stdout: '0\nit\'s $HOME `id`\nand "more"\n', stderr: 'bad\n' })
  })

  test("gives a user's command a terminal that follows the window, and reports how it ended", async () => {
    await using host = await openSshHost()
    const [input, output] = [new PassThrough(), new PassThrough()]
    let printed = ''
    output.on('data', (part: Buffer) => (printed += part.toString()))
    let size = { rows: 30, columns: 90 }
    const listeners: (() => void)[] = []
    const screen = { type: 'vt100', size: () => size, onResize: (one: () => void) => void listeners.push(one) }
    const streams = { input, output, errors: output, screen, [Symbol.dispose]: () => undefined }
    const ended = host.remote.userSession(
      host.target,
      'echo $TERM; stty size; read -r n; stty size; exit $n',
      () => streams,
    )
    await expect.poll(() => printed).toContain('vt100\r\n30 90')
    size = { rows: 40, columns: 120 }
    for (const listener of listeners) listener()
    input.write('9\n')
    expect(await ended).toBe(9)
    expect(printed).toContain('40 120')

    const plain = () => ({ ...streams, screen: undefined })
    expect(await host.remote.userSession(host.target, 'kill -TERM $$', plain)).toBe(143)
    const lost = host.remote.userSession(host.target, 'echo waiting; cat', plain)
    await expect.poll(() => printed).toContain('waiting')
    host.cut()
    await expect(lost).rejects.toMatchObject({ code: 'ssh.lost' })
  })

  test('transfers files of any size in both directions, in chunks and atomically', async () => {
    await using host = await openSshHost()
    const folder = mkdtempSync(join(tmpdir(), 'slipway-files-'))
    const path = join(folder, 'new', 'it is.db')
    const options = { timeoutMs: 60_000, maxBytes: FILE_PIECES * PIECE_BYTES }
    let asked = 0
    const pieces = async function* (until = FILE_PIECES): AsyncIterable<Uint8Array> {
      for (let at = 0; at < until; at++) {
        asked++
        yield Buffer.alloc(PIECE_BYTES, at)
      }
    }
    await host.remote.upload(host.target, path, pieces(), options)
    expect(asked).toBe(FILE_PIECES)
    const down = createHash('sha256')
    let largest = 0
    for await (const part of host.remote.download(host.target, path, options)) {
      down.update(part)
      largest = Math.max(largest, part.length)
    }
    const up = createHash('sha256')
    for await (const part of pieces()) up.update(part)
    expect(down.digest('hex')).toBe(up.digest('hex'))
    expect(largest).toBeLessThan(PIECE_BYTES)
    const mode = await host.remote.run(
      host.target,
      'stat -c %a "$FILE"; ls "$(dirname "$FILE")"',
      { FILE: path },
      WITHIN,
    )
    expect(mode.stdout).toBe('600\nit is.db\n')

    const broken = async function* (): AsyncIterable<Uint8Array> {
      yield* pieces(3)
      throw new Error('the source ended')
    }
    await expect(host.remote.upload(host.target, path, broken(), options)).rejects.toThrow('the source ended')
    const kept = await host.remote.run(host.target, 'stat -c %s "$FILE"', { FILE: path }, WITHIN)
    expect(kept.stdout).toBe(`${FILE_PIECES * PIECE_BYTES}\n`)
    rmSync(folder, { recursive: true, force: true })
  })

  test('reports file errors, and ends a transfer that times out or is interrupted', async () => {
    await using host = await openSshHost()
    const read = async (path: string, options: { timeoutMs: number; maxBytes: number }) => {
      for await (const _part of host.remote.download(host.target, path, options));
    }
    await expect(read('/no/such/file', { timeoutMs: 30_000, maxBytes: 10 })).rejects.toMatchObject({ code: 'ssh.file' })
    await expect(read('/etc/passwd', { timeoutMs: 30_000, maxBytes: 10 })).rejects.toMatchObject({ code: 'ssh.file' })
    await expect(read('/dev/zero', { timeoutMs: 300, maxBytes: 2 ** 40 })).rejects.toMatchObject({ code: 'ssh.lost' })
    const endless = read('/dev/zero', { timeoutMs: 30_000, maxBytes: 2 ** 40 })
    setTimeout(() => host.cut(), 300)
    await expect(endless).rejects.toMatchObject({ code: 'ssh.lost', retry: 'now' })
    expect(await host.remote.run(host.target, 'echo here', {}, WITHIN)).toMatchObject({ stdout: 'here\n' })
  })

  test('exposes neither a script nor its parameters in the process list', async () => {
    await using host = await openSshHost()
    const script = 'cat /proc/$$/cmdline /proc/$PPID/cmdline | tr "\\0" " "'
    const { stdout } = await host.remote.run(host.target, script, { SECRET: 'hunter2' }, WITHIN)
    expect(stdout).toContain('bash -s')
    expect(stdout).not.toMatch(/hunter2|cmdline/)
  })

  test('stops a script on the host after a timeout or a dropped connection', async () => {
    await using host = await openSshHost()
    for (const [mark, cut] of [
      ['sleep 9271.5', false],
      ['sleep 9272.5', true],
    ] as const) {
      const given = host.remote.run(host.target, `${mark} & wait`, {}, { timeoutMs: 2_000 })
      given.catch(() => undefined)
      await expect.poll(() => isRunning(mark), { timeout: 20_000 }).toBe(true)
      if (cut) host.cut()
      await expect(given).rejects.toMatchObject({ code: 'ssh.lost' })
      await expect.poll(() => isRunning(mark), { timeout: 60_000 }).toBe(false)
    }
  })

  test.each([0, 1, 2])('verifies a pinned host key of any type (%i)', async (type) => {
    await using host = await openSshHost()
    const target: SshTarget = { ...host.target, hostKey: { from: 'spec', key: host.hostKeys[type]! } }
    expect(await host.remote.run(target, 'echo here', {}, WITHIN)).toMatchObject({ exit: 0, stdout: 'here\n' })
  })

  test('is rejected before anything is sent if its host key differs from the pinned one', async () => {
    await using host = await openSshHost()
    const { publicKey } = await newSshKey('another')
    const target: SshTarget = { ...host.target, hostKey: { from: 'spec', key: publicKey } }
    await expect(host.remote.run(target, 'true', {}, WITHIN)).rejects.toMatchObject({ code: 'ssh.host-key-changed' })
  })

  test('provides its host key without a login', async () => {
    await using host = await openSshHost()
    expect(await host.remote.offeredHostKey(host.target.address, host.target.port)).toBe(host.hostKeys[0])
  })

  test('rejects other client keys', async () => {
    await using host = await openSshHost()
    const other = await newSshKey('other')
    const remote = sshRemote(createDialer(), {
      site: async () => other,
      hostKey: () => undefined,
      hostKeyFile: () => '',
    })
    await expect(remote.run(host.target, 'true', {}, WITHIN)).rejects.toMatchObject({ code: 'ssh.login' })
    await remote.close()
  })

  test('runs many scripts concurrently over one connection', async () => {
    await using host = await openSshHost()
    const results = await Promise.all(
      Array.from({ length: 20 }, (_, n) =>
        host.remote.run(host.target, 'sleep 0.1; echo "$N"', { N: String(n) }, WITHIN),
      ),
    )
    expect(results.map(({ stdout }) => stdout.trim())).toEqual(Array.from({ length: 20 }, (_, n) => String(n)))
    expect(host.connections()).toBe(1)
  })

  test('with a limit of two sessions runs further scripts as sessions become free', async () => {
    await using host = await openSshHost({ settings: ['MaxSessions 2'] })
    const run = () => host.remote.run(host.target, 'sleep 0.1; echo here', {}, WITHIN)
    for (const { stdout } of await Promise.all(Array.from({ length: 6 }, run))) expect(stdout).toBe('here\n')
    expect(host.connections()).toBe(1)
  })

  test('that allows no sessions fails a script at its timeout', async () => {
    await using host = await openSshHost({ settings: ['MaxSessions 0'] })
    await expect(host.remote.run(host.target, 'true', {}, { timeoutMs: 200 })).rejects.toThrow('starting a session')
  })

  test('returns a small file that arrives in a single chunk', async () => {
    await using host = await openSshHost({ gatherMs: 200 })
    const bytes = await buffer(host.remote.download(host.target, '/etc/passwd', { ...WITHIN, maxBytes: PIECE_BYTES }))
    expect(bytes).toEqual(readFileSync('/etc/passwd'))
  })

  test('reports why an upload fails', async () => {
    await using host = await openSshHost()
    const path = join(host.folder, 'snapshot')
    symlinkSync('/dev/full', `${path}.new`)
    const endless = async function* (): AsyncIterable<Uint8Array> {
      for (;;) yield Buffer.alloc(PIECE_BYTES)
    }
    await expect(host.remote.upload(host.target, path, endless(), WITHIN)).rejects.toMatchObject({
      code: 'ssh.file',
      what: expect.stringContaining('No space left on device'),
    })
    expect(existsSync(path)).toBe(false)
  })

  test('that disconnects during a script leaves the result unknown, and the next script reconnects', async () => {
    await using host = await openSshHost()
    const FILE = join(host.folder, 'begun')
    const lost = host.remote
      .run(host.target, 'touch "$FILE"; sleep 30', { FILE }, { timeoutMs: 60_000 })
      .catch((error: unknown) => error)
    await expect.poll(() => existsSync(FILE), { timeout: 60_000 }).toBe(true)
    host.cut()
    expect(await lost).toMatchObject({ code: 'ssh.lost', retry: 'now' })
    expect(host.connections()).toBe(1)
    expect(await host.remote.run(host.target, 'echo again', {}, WITHIN)).toMatchObject({ stdout: 'again\n' })
  })

  test('that restarted unnoticed runs the next script once, over a new connection', async () => {
    await using host = await openSshHost()
    await host.remote.run(host.target, 'true', {}, WITHIN)
    host.cut()
    const FILE = join(host.folder, 'runs')
    const { stdout } = await host.remote.run(host.target, 'echo once >> "$FILE"; cat "$FILE"', { FILE }, WITHIN)
    expect([stdout, host.connections()]).toEqual(['once\n', 2])
  })

  test('fails a script that exceeds its timeout', async () => {
    await using host = await openSshHost()
    const folder = mkdtempSync(join(tmpdir(), 'slipway-late-'))
    const file = join(folder, 'pid')
    // OpenSSH sends no signal to root's scripts, and this one would outlast the test's timeout.
    const late = host.remote.run(
      host.target,
      'echo $$ > "$FILE"; exec sleep 100000',
      { FILE: file },
      { timeoutMs: 3_000 },
    )
    await expect(late).rejects.toMatchObject({ code: 'ssh.lost', retry: 'now' })
    await host.remote.run(host.target, 'kill -9 "$(cat "$FILE")" || true', { FILE: file }, WITHIN)
    rmSync(folder, { recursive: true, force: true })
  })

  test('reports that a script was killed by a signal', async () => {
    await using host = await openSshHost()
    const { exit } = await host.remote.run(host.target, 'kill -9 $$', {}, WITHIN)
    expect(exit).toBe(137)
  })
})

test('reads SSH_CONNECTION without the login banner', async () => {
  await using host = await openSshHost()
  // In inetd mode on a pipe, sshd has no addresses.
  expect(await host.remote.sshConnection(host.target, WITHIN)).toMatch(/^UNKNOWN \d+ \S* \d+$/)
})

describe('sudo with a password', () => {
  const PASSWORD = ` it's a "$ecret" `

  /** A temporary account, which sudo accepts under the given rule. */
  async function sudoHost(rule: string | undefined, password: string, hosts = ['127.0.0.0/8']) {
    program('sudo')
    await using stack = new AsyncDisposableStack()
    const user = `slipway-test-${process.pid}`
    execFileSync(program('useradd'), ['--no-create-home', '--home-dir', '/', '--shell', '/bin/bash', user])
    stack.defer(() => void execFileSync(program('userdel'), ['--force', user], { stdio: 'ignore' }))
    execFileSync(program('chpasswd'), { input: `${user}:${PASSWORD}\n` })
    const sudoers = `/etc/sudoers.d/${user}`
    const directory = mkdtempSync(join(tmpdir(), 'slipway-sudo-'))
    stack.defer(() => [sudoers, directory].forEach((path) => rmSync(path, { recursive: true, force: true })))
    const allow = (text: string) => writeFileSync(sudoers, `${user} ALL=(ALL) ${text}\n`, { mode: 0o440 })
    if (rule !== undefined) allow(rule)
    const passwordFile = join(directory, 'password')
    writeFileSync(passwordFile, `${password}\n`, { mode: 0o600 })
    const host = stack.use(await openSshHost({ elevate: sudoWith([{ hosts, passwordFile }]) }))
    const target = { ...host.target, user }
    const run = (script: string) => host.remote.run(target, script, {}, WITHIN)
    return Object.assign(stack.move(), { remote: host.remote, target, run, allow, directory, passwordFile })
  }

  test('runs scripts and transfers files as root, and the password reaches neither', async () => {
    await using host = await sudoHost('ALL', PASSWORD)
    const path = join(host.directory, 'file')
    const content = Buffer.from('\nfirst\n\0second')
    // The second rule applies on the same connection, where sudo then leaves the password unread.
    for (const rule of ['ALL', 'NOPASSWD: ALL']) {
      host.allow(rule)
      const { stdout, stderr } = await host.run('id -u; cat /proc/$PPID/cmdline /proc/$$/environ')
      expect(stdout).toMatch(/^0\n/)
      expect(stdout + stderr).not.toContain('ecret')
      await host.remote.upload(host.target, path, Readable.from([content]), WITHIN)
      expect(readFileSync(path)).toEqual(content)
      expect(await buffer(host.remote.download(host.target, path, { ...WITHIN, maxBytes: 100 }))).toEqual(content)
    }
  })

  test('reports a wrong password, and does not try again', async () => {
    await using host = await sudoHost('ALL', 'wrong')
    const rejection = { code: 'ssh.sudo-password', what: expect.stringContaining('rejected the password') }
    await expect(host.run('true')).rejects.toMatchObject(rejection)
    writeFileSync(host.passwordFile, PASSWORD)
    await expect(host.run('true')).rejects.toMatchObject(rejection)
  })

  test('reports a user who may not use sudo', async () => {
    await using host = await sudoHost(undefined, PASSWORD)
    await expect(host.run('true')).rejects.toMatchObject({ what: expect.stringContaining('may not use sudo') })
  })

  test('sends no password to a host that is not listed', async () => {
    await using host = await sudoHost('ALL', PASSWORD, ['192.0.2.1'])
    await expect(host.run('true')).rejects.toMatchObject({ code: 'ssh.no-sudo' })
  })
})
