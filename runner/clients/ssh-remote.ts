import { constants } from 'node:os'
import { posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, type ClientChannel } from 'ssh2'
import { Problem } from '../../src/core/model/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { redact } from '../../src/secrets/redact.ts'
import { sshBlob, type SshKeyPair } from '../../src/secrets/ssh-key.ts'
import { isAddressInUse } from './address-probe.ts'
import type { Dial } from './https-agent.ts'
import type { Remote, RemoteResult, TransferOptions } from './remote.ts'
import { scriptText, shellQuoted } from './shell.ts'

/** TCP on a LAN; a machine that is booting refuses or is silent. */
const DIAL_TIMEOUT_MS = 8_000
/** Key exchange and login; a small machine that is busy installing takes seconds. */
const LOGIN_TIMEOUT_MS = 20_000
/**
 * How long a script that is stopped may take to end. OpenSSH keeps its channel open until then, and passes no signal on
 * to a script of root's; its result is unknown either way.
 */
const STOP_MS = 5_000
/**
 * What the host itself gives a script beyond its caller's time: a connection that is cut or given up does not end it,
 * and whoever tries again must not meet it still at work.
 */
const HOST_GRACE_MS = 5_000
/** After TERM; then the host's `timeout` kills it. */
const KILL_AFTER_S = 10
/** Silence is noticed within three of these. */
const KEEP_ALIVE_MS = 10_000
/** sshd allows ten sessions per connection (MaxSessions); two stay free. */
const MAX_CHANNELS = 8
/** A session that is refused is asked for again, first soon: sshd frees a place a moment after it has closed its channel. */
const REFUSED_MS = { first: 20, most: 1_000 }
/** Most that is kept of each of the two outputs; the end is what tells. */
const MAX_OUTPUT_BYTES = 1024 * 1024

/** A greeting in the files of the host's login shell comes before this line, and what was asked for after it. */
const BEGIN = 'slipway-output-begins'

/** Of what a failed transfer said, this much is quoted. */
const QUOTED_CHARACTERS = 300

/** What sudo says, and sudo-rs, which Ubuntu has since 25.10. */
const SUDO_REFUSED = /^sudo: .*(is required|not allowed|not in the sudoers|can't do that)/m

/** What a remote needs of the keystore. */
export interface SshIdentity {
  site(): Promise<SshKeyPair>
  hostKey(machine: string): string | undefined
  hostKeyFile(machine: string): string
}

/** Scripts over SSH; a connection per machine is opened with its first script and kept. */
export function sshRemote(dial: Dial, identity: SshIdentity): Remote {
  const lines = new Map<string, Promise<Line>>()
  let closed = false

  async function line(target: SshTarget): Promise<Line> {
    if (closed) throw new Error('this remote is closed')
    const expected = expectedKey(target, identity)
    const name = `${target.user}@${target.address}:${target.port} ${expected}`
    const present = lines.get(name)
    if (present !== undefined) {
      const usable = await present.catch(() => undefined)
      if (usable?.open === true) return usable
      // Of those who find it gone, one opens the next.
      if (lines.get(name) !== present) return line(target)
    }
    const opening = openLine(target, expected, dial, identity)
    lines.set(name, opening)
    return opening
  }

  return {
    async run(target, script, parameters, { timeoutMs, signal }) {
      signal?.throwIfAborted()
      const text = scriptText(script, parameters)
      const attempt = async () => (await line(target)).run(text, timeoutMs, signal)
      // That a machine has restarted shows only when the connection from before is used.
      const result = (await attempt()) ?? (closed ? undefined : await attempt())
      if (result === undefined) throw lostProblem(target, 'the connection closed before the script started')
      return result
    },
    async *download(target, path, options) {
      options.signal?.throwIfAborted()
      yield* (await line(target)).download(path, options)
    },
    async upload(target, path, content, options) {
      options.signal?.throwIfAborted()
      await (await line(target)).upload(path, content, options)
    },
    offeredHostKey: (address, port, signal) => offeredHostKey(dial, address, port, signal),
    isAddressInUse: (address, port) => isAddressInUse(dial, address, port),
    async close() {
      closed = true
      const open = [...lines.values()]
      lines.clear()
      for (const one of open) (await one.catch(() => undefined))?.end()
    },
  }
}

function expectedKey(target: SshTarget, identity: SshIdentity): string {
  if (target.hostKey.from === 'spec') return target.hostKey.key
  const recorded = identity.hostKey(target.machine)
  if (recorded !== undefined) return recorded
  throw new Problem({
    code: 'ssh.host-key-unknown',
    what: `no host key is recorded for ${target.machine}`,
    where: target.machine,
    remedy: 'It is recorded while the machine first boots; run the apply again from the start.',
    retry: 'later',
  })
}

/** One connection, and those who wait for a channel on it. */
class Line {
  open = true
  readonly #client: Client
  readonly #target: SshTarget
  #channels = 0
  readonly #waiting: (() => void)[] = []

  constructor(client: Client, target: SshTarget) {
    this.#client = client
    this.#target = target
    // Errors after login only tell why; the end is what counts.
    client.on('error', () => undefined)
    client.on('close', () => {
      this.open = false
    })
  }

  /** @returns `undefined` where the connection was gone before anything of the script was sent. */
  async run(text: string, timeoutMs: number, signal?: AbortSignal): Promise<RemoteResult | undefined> {
    using _turn = await this.#turn()
    return await this.#execute(text, timeoutMs, signal)
  }

  async *download(path: string, options: TransferOptions): AsyncIterable<Uint8Array> {
    using _turn = await this.#turn()
    await using transfer = await this.#transfer(`echo ${BEGIN}; ${this.#asRoot(`cat ${shellQuoted(path)}`)}`, options)
    transfer.channel.end()
    const parts = (transfer.channel as AsyncIterable<Buffer>)[Symbol.asyncIterator]()
    const asked = afterGreeting()
    for (let bytes = 0; ;) {
      const next = await transfer.unlessStopped(parts.next())
      if (next.done === true) break
      const part = asked(next.value)
      bytes += part.length
      if (bytes > options.maxBytes) throw fileProblem(this.#target, path, `it is larger than ${options.maxBytes} bytes`)
      if (part.length > 0) yield part
    }
    await transfer.ended(path)
  }

  async upload(
    path: string,
    content: AsyncIterable<Uint8Array>,
    options: Omit<TransferOptions, 'maxBytes'>,
  ): Promise<void> {
    using _turn = await this.#turn()
    const staged = shellQuoted(`${path}.new`)
    await this.#send(
      `umask 077; mkdir -p ${shellQuoted(posix.dirname(path))} && cat > ${staged}`,
      path,
      content,
      options,
    )
    // A channel that breaks looks to the other side like the end of the file, so only a second command puts it in place.
    await this.#send(`mv ${staged} ${shellQuoted(path)}`, path, nothing(), options)
  }

  async #send(
    command: string,
    path: string,
    content: AsyncIterable<Uint8Array>,
    options: Omit<TransferOptions, 'maxBytes'>,
  ): Promise<void> {
    await using transfer = await this.#transfer(this.#asRoot(`sh -c ${shellQuoted(command)}`), options)
    const { channel } = transfer
    channel.resume()
    const ended = transfer.ended(path)
    // A command that fails reads no further, and its words are what tells.
    const early = ended.then(() => Promise.reject(lostProblem(this.#target, 'a file was not read to its end')))
    const write = async (): Promise<void> => {
      for await (const part of content) await Promise.race([early, new Promise((sent) => channel.write(part, sent))])
      channel.end()
    }
    early.catch(() => undefined)
    await transfer.unlessStopped(write())
    await ended
  }

  /** A free place among the channels of this connection. */
  async #turn(): Promise<Disposable> {
    if (this.#channels >= MAX_CHANNELS) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#channels++
    return {
      [Symbol.dispose]: () => {
        this.#channels--
        this.#waiting.shift()?.()
      },
    }
  }

  /** A command whose input or output is a file's content. */
  async #transfer(command: string, { timeoutMs, signal }: Omit<TransferOptions, 'maxBytes'>): Promise<Transfer> {
    const session = await this.#session(command, timeoutMs, signal)
    if (session === undefined) throw lostProblem(this.#target, 'the connection closed before a file was begun')
    const { channel, stderr, closed } = session
    const lost = (): Problem => lostProblem(this.#target, 'the connection ended in the middle of a file')
    const stopped = Promise.withResolvers<never>()
    stopped.promise.catch(() => undefined)
    const timer = setTimeout(
      () =>
        stopped.reject(lostProblem(this.#target, `a file was not through within ${Math.round(timeoutMs / 1000)} s`)),
      timeoutMs,
    )
    const aborted = (): void => stopped.reject(signal?.reason)
    signal?.addEventListener('abort', aborted, { once: true })
    return {
      channel,
      unlessStopped: (work) =>
        Promise.race([work, stopped.promise]).catch((error: unknown) => {
          throw isPremature(error) ? lost() : error
        }),
      ended: async (path) => {
        const exit = await Promise.race([closed, stopped.promise])
        if (exit === undefined) throw lost()
        if (exit !== 0) throw fileProblem(this.#target, path, stderr.text().trim().slice(-QUOTED_CHARACTERS))
      },
      [Symbol.asyncDispose]: async () => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', aborted)
        channel.close()
      },
    }
  }

  async #execute(text: string, timeoutMs: number, signal?: AbortSignal): Promise<RemoteResult | undefined> {
    const { machine, user } = this.#target
    const seconds = Math.ceil((timeoutMs + HOST_GRACE_MS) / 1_000)
    const shell = this.#asRoot(`timeout --kill-after=${KILL_AFTER_S} ${seconds} bash -s`)
    const session = await this.#session(shell, timeoutMs, signal)
    if (session === undefined) return undefined
    const result = await this.#result(session, `echo ${BEGIN}\n${text}`, timeoutMs, signal)
    if (user !== 'root' && result.exit === 1 && SUDO_REFUSED.test(result.stderr))
      throw new Problem({
        code: 'ssh.no-sudo',
        what: `${user} may not become root on ${machine} without a password`,
        where: machine,
        remedy: `As root on ${machine}: echo '${user} ALL=(ALL) NOPASSWD:ALL' > /etc/sudoers.d/slipway`,
        retry: 'never',
      })
    return result
  }

  /** sudo would say in the host's language why it refuses. */
  #asRoot(command: string): string {
    return this.#target.user === 'root' ? command : `env LC_ALL=C sudo -n ${command}`
  }

  /** Waits while the server has no place for it (MaxSessions); `undefined` when the connection is gone. */
  async #session(command: string, timeoutMs: number, signal?: AbortSignal): Promise<Session | undefined> {
    for (let waited = 0, pause = REFUSED_MS.first; ; pause = Math.min(2 * pause, REFUSED_MS.most)) {
      signal?.throwIfAborted()
      const started = await this.#start(command)
      if (!(started instanceof Error)) return started
      const refused = 'reason' in started && typeof started.reason === 'number'
      if (!refused || waited >= timeoutMs) throw lostProblem(this.#target, `starting a session: ${started.message}`)
      await sleep(pause)
      waited += pause
    }
  }

  #start(command: string): Promise<Session | Error | undefined> {
    return new Promise((resolve) => {
      const gone = (): void => resolve(undefined)
      if (!this.open) return gone()
      this.#client.once('close', gone)
      try {
        this.#client.exec(command, (error, channel) => {
          this.#client.removeListener('close', gone)
          resolve(error ?? sessionOn(channel))
        })
      } catch {
        // The other side has ended the connection, which is not closed yet.
        this.end()
        gone()
      }
    })
  }

  #result(
    { channel, stderr, closed }: Session,
    text: string,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<RemoteResult> {
    return new Promise((resolve, reject) => {
      const stdout = new Tail()
      const asked = afterGreeting()
      let unfinished: unknown
      let overdue: NodeJS.Timeout | undefined
      const stop = (why: unknown): void => {
        unfinished ??= why
        channel.signal('TERM')
        channel.close()
        overdue ??= setTimeout(ended, STOP_MS)
      }
      const aborted = (): void => stop(signal?.reason)
      const timer = setTimeout(
        () => stop(lostProblem(this.#target, `the script did not end within ${Math.round(timeoutMs / 1000)} s`)),
        timeoutMs,
      )
      signal?.addEventListener('abort', aborted, { once: true })
      channel.on('data', (part: Buffer) => stdout.add(asked(part)))
      const ended = (exit?: number): void => {
        clearTimeout(timer)
        clearTimeout(overdue)
        signal?.removeEventListener('abort', aborted)
        if (unfinished !== undefined) reject(unfinished)
        else if (exit === undefined)
          reject(lostProblem(this.#target, 'the connection ended before the script told its result'))
        else resolve({ exit, stdout: stdout.text(), stderr: stderr.text() })
      }
      void closed.then(ended)
      if (signal?.aborted === true) return aborted()
      channel.end(text)
    })
  }

  end(): void {
    this.open = false
    this.#client.end()
    this.#client.destroy()
  }
}

/** A command that has been started. */
interface Session {
  readonly channel: ClientChannel
  readonly stderr: Tail
  /** Its exit status, once its output is read; `undefined` where none came. */
  readonly closed: Promise<number | undefined>
}

/** To be called at once: the end of a short command may have come together with the word that it began. */
function sessionOn(channel: ClientChannel): Session {
  const stderr = new Tail()
  let exit: number | undefined
  channel.stderr.on('data', (part: Buffer) => stderr.add(part))
  channel.on('exit', (code: number | null, name?: string) => {
    exit = code ?? 128 + signalNumber(name)
  })
  // A command that ends early leaves nobody to read the rest of its input.
  channel.on('error', () => undefined)
  return { channel, stderr, closed: new Promise((resolve) => channel.once('close', () => resolve(exit))) }
}

/** A file on its way. */
interface Transfer extends AsyncDisposable {
  readonly channel: ClientChannel
  /** Rejects as soon as time is up or the caller has stopped, whatever the other side does. */
  unlessStopped<T>(work: Promise<T>): Promise<T>
  /** Waits for the exit status. @throws Problem `ssh.file`, `ssh.lost` */
  ended(path: string): Promise<void>
}

async function* nothing(): AsyncIterable<Uint8Array> {
  // No bytes.
}

/** A stream that was closed before its end: Node's code for it. */
function isPremature(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ERR_STREAM_PREMATURE_CLOSE'
}

/** Gives of each part of an output what comes after the line {@link BEGIN}. */
function afterGreeting(): (part: Buffer) => Buffer {
  const line = `${BEGIN}\n`
  let before: Buffer | undefined = Buffer.alloc(0)
  return (part) => {
    if (before === undefined) return part
    const read = Buffer.concat([before, part])
    const at = read.indexOf(line)
    // The line may come in two parts.
    before = at < 0 ? read.subarray(-line.length) : undefined
    return at < 0 ? Buffer.alloc(0) : read.subarray(at + line.length)
  }
}

/** The last bytes of an output. */
class Tail {
  #parts: Buffer[] = []
  #size = 0

  add(part: Buffer): void {
    this.#parts.push(part)
    this.#size += part.length
    // Joined only now and then, so that a long output costs little.
    if (this.#size > 2 * MAX_OUTPUT_BYTES) {
      const kept = Buffer.concat(this.#parts).subarray(-MAX_OUTPUT_BYTES)
      this.#parts = [kept]
      this.#size = kept.length
    }
  }

  text(): string {
    return Buffer.concat(this.#parts).subarray(-MAX_OUTPUT_BYTES).toString('utf8')
  }
}

/** Signals have the names of the protocol: `TERM`, in some servers `SIGTERM`. */
function signalNumber(name: string | undefined): number {
  const full = `SIG${(name ?? 'KILL').replace(/^SIG/, '')}`
  return Object.entries(constants.signals).find(([known]) => known === full)?.[1] ?? constants.signals.SIGKILL
}

function lostProblem(target: SshTarget, what: string): Problem {
  return new Problem({
    code: 'ssh.lost',
    what: `${target.machine}: ${redact(what)}`,
    where: target.machine,
    remedy: 'What was reached is looked at first when it is tried again.',
    retry: 'now',
  })
}

function fileProblem(target: SshTarget, path: string, why: string): Problem {
  return new Problem({
    code: 'ssh.file',
    what: `${target.machine}: ${path}: ${redact(why)}`,
    where: target.machine,
    remedy: `See that the disk of ${target.machine} is not full and that the file can be read and written by root.`,
    retry: 'later',
  })
}

async function openLine(target: SshTarget, expected: string, dial: Dial, identity: SshIdentity): Promise<Line> {
  const { machine, address, port, user } = target
  const where = { where: machine }
  const { privateKey, publicKey } = await identity.site()
  const socket = await dial(address, port, { timeoutMs: DIAL_TIMEOUT_MS }).catch((error: unknown) => {
    throw unreachable(target, error)
  })
  const wanted = Buffer.from(sshBlob(expected))
  const client = new Client()
  let seen: Buffer | undefined
  return new Promise((resolve, reject) => {
    const fail = (problem: Problem): void => {
      client.destroy()
      socket.destroy()
      reject(problem)
    }
    client.once('ready', () => {
      client.removeAllListeners('error')
      client.removeAllListeners('close')
      resolve(new Line(client, target))
    })
    client.on('error', (error: Error & { readonly level?: string }) => {
      if (seen !== undefined && !seen.equals(wanted))
        fail(
          new Problem({
            code: 'ssh.host-key-changed',
            what: `${machine} at ${address} answers with another host key than the expected one`,
            ...where,
            remedy:
              target.hostKey.from === 'spec'
                ? 'If the machine was installed anew on purpose, write its new host key into the spec; otherwise find out who answers there.'
                : `Find out who answers there. If it is ${machine} itself with a new key, delete ${identity.hostKeyFile(machine)} on the runner: the next plan records the new one.`,
            retry: 'never',
          }),
        )
      else if (error.level === 'client-authentication')
        fail(
          new Problem({
            code: 'ssh.login',
            what: `${machine} does not let ${user} log in with the runner's key`,
            ...where,
            remedy: `As ${user} on ${machine}: echo '${publicKey}' >> ~/.ssh/authorized_keys`,
            retry: 'never',
          }),
        )
      else fail(unreachable(target, error))
    })
    client.on('close', () => fail(unreachable(target, new Error('the connection closed during login'))))
    client.connect({
      sock: socket,
      username: user,
      privateKey,
      readyTimeout: LOGIN_TIMEOUT_MS,
      keepaliveInterval: KEEP_ALIVE_MS,
      keepaliveCountMax: 3,
      algorithms: { serverHostKey: algorithmsOf(expected) },
      hostVerifier: (key: Buffer) => {
        seen = key
        return key.equals(wanted)
      },
    })
  })
}

type HostKeyAlgorithms = ('ssh-ed25519' | 'ecdsa-sha2-nistp256' | 'rsa-sha2-512' | 'rsa-sha2-256')[]

/** The server must prove the very key that is expected, although it has keys of other types too. */
function algorithmsOf(key: string): HostKeyAlgorithms {
  const type = key.trim().split(/\s+/)[0]
  if (type === 'ssh-rsa') return ['rsa-sha2-512', 'rsa-sha2-256']
  if (type === 'ecdsa-sha2-nistp256') return ['ecdsa-sha2-nistp256']
  return ['ssh-ed25519']
}

function unreachable(target: SshTarget, error: unknown): Problem {
  const why = error instanceof Error ? error.message : String(error)
  return new Problem(
    {
      code: 'ssh.unreachable',
      what: `${target.machine} does not answer SSH at ${target.address}:${target.port}: ${redact(why)}`,
      where: target.machine,
      remedy: 'See whether the machine is on, has this address, and lets the runner reach its SSH port.',
      retry: 'now',
    },
    { cause: error },
  )
}

async function offeredHostKey(
  dial: Dial,
  address: string,
  port: number,
  signal?: AbortSignal,
): Promise<string | undefined> {
  signal?.throwIfAborted()
  const socket = await dial(address, port, { timeoutMs: DIAL_TIMEOUT_MS }).catch(() => undefined)
  if (socket === undefined) return undefined
  const client = new Client()
  return new Promise((resolve) => {
    const done = (key: string | undefined): void => {
      signal?.removeEventListener('abort', aborted)
      client.destroy()
      socket.destroy()
      resolve(key)
    }
    const aborted = (): void => done(undefined)
    signal?.addEventListener('abort', aborted, { once: true })
    client.on('error', () => done(undefined))
    client.on('close', () => done(undefined))
    client.connect({
      sock: socket,
      username: 'slipway',
      readyTimeout: LOGIN_TIMEOUT_MS,
      algorithms: { serverHostKey: ['ssh-ed25519', 'ecdsa-sha2-nistp256', 'rsa-sha2-512', 'rsa-sha2-256'] },
      hostVerifier: (key: Buffer) => {
        done(`${typeOf(key)} ${key.toString('base64')}`)
        return false
      },
    })
  })
}

function typeOf(blob: Buffer): string {
  return blob.subarray(4, 4 + blob.readUInt32BE(0)).toString('latin1')
}
