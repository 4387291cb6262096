import { constants } from 'node:os'
import { posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type AnyAuthMethod, Client, type ClientChannel } from 'ssh2'
import { messageOf, Problem } from '../../src/core/base/problem.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { redact } from '../../src/secrets/redact.ts'
import { sshBlob, type SshKeyPair } from '../../src/secrets/ssh-key.ts'
import { isAddressInUse } from './address-probe.ts'
import type { Dial } from './https-agent.ts'
import type { PipeEnd, Remote, RemoteResult, TransferOptions } from './remote.ts'
import { scriptText, shellQuoted } from './shell.ts'
import { pipeCommands, type PipedCommand } from './ssh/pipe.ts'
import { assertSudoAllowed, type Elevate, type Elevation, sudoWith } from './ssh/sudo.ts'
import { runUserSession, type UserStreams } from './ssh/user-session.ts'
import { traceScript } from './trace.ts'
import { algorithmsOf } from './ssh/host-key-algorithms.ts'

/** TCP connect timeout on a LAN. A booting machine refuses connections or does not respond. */
const DIAL_TIMEOUT_MS = 8_000
/** For key exchange and login, which take seconds on a small machine that is installing packages. */
const LOGIN_TIMEOUT_MS = 20_000
/**
 * How long to wait for a stopped script to exit. OpenSSH keeps the channel open until then, and does not forward
 * signals to root's commands. The result is unknown either way.
 */
const STOP_MS = 5_000
/**
 * The host kills a script this long after the caller's timeout. A dropped connection does not end a script, and a retry
 * must not find it still running.
 */
const HOST_GRACE_MS = 5_000
/** Delay between SIGTERM and SIGKILL from the host's `timeout` command. */
const KILL_AFTER_S = 10
/** A dead connection is detected within three intervals. */
const KEEP_ALIVE_MS = 10_000
/** sshd allows ten sessions per connection (MaxSessions); two stay free. */
const MAX_CHANNELS = 8
/** Backoff for refused sessions. It starts short, because sshd frees a slot just after it closes a channel. */
const SESSION_RETRY_MS = { first: 20, max: 1_000 }
/** Maximum bytes kept from the end of stdout and of stderr. */
const MAX_OUTPUT_BYTES = 1024 * 1024

/** Separates the command's output from any banner that the login shell's startup files print. */
const BEGIN = 'slipway-output-begins'

/** How much of a failed transfer's stderr is quoted. */
const QUOTED_CHARACTERS = 300

/** The part of the keystore that the SSH client needs. */
export interface SshIdentity {
  site(): Promise<SshKeyPair>
  hostKey(machine: string): string | undefined
  hostKeyFile(machine: string): string
  /** The socket of an ssh-agent whose keys are tried after the runner's own. */
  readonly agent?: string
  /** Logs in with these instead of the runner's key and `agent`. */
  readonly methods?: (user: string) => AnyAuthMethod[]
}

/** Runs scripts over SSH. */
export function sshRemote(dial: Dial, identity: SshIdentity, elevate: Elevate = sudoWith()): Remote {
  const pool = new ConnectionPool(dial, identity, elevate)
  return {
    run: (target, script, parameters, options) => pool.run(target, script, parameters, options),
    async *download(target, path, options) {
      options.signal?.throwIfAborted()
      yield* (await pool.get(target)).download(path, options)
    },
    async upload(target, path, content, options) {
      options.signal?.throwIfAborted()
      await (await pool.get(target)).upload(path, content, options)
    },
    async pipe(from, to, options) {
      await using stack = new AsyncDisposableStack()
      const receiver = await (await pool.get(to.target)).startPiped(to, options, stack)
      const sender = await (await pool.get(from.target)).startPiped(from, options, stack)
      const pause = `no data has reached ${to.target.machine} for ${Math.round(options.stallMs / 1000)} s`
      await pipeCommands(sender, receiver, options, () => lostProblem(from.target, pause))
    },
    async userSession(target, command, attach) {
      const opened = await pool.get(target)
      using streams = attach()
      return await opened.userSession(command, streams)
    },
    async sshConnection(target, { timeoutMs, signal }) {
      // sudo removes the variable, so a script cannot read it.
      return (await (await pool.get(target)).exec('printenv SSH_CONNECTION', '', timeoutMs, signal)).stdout.trim()
    },
    offeredHostKey: (address, port, signal) => offeredHostKey(dial, address, port, signal),
    isAddressInUse: (address, port) => isAddressInUse(dial, address, port),
    close: () => pool.close(),
  }
}

/** Each machine's connection opens on first use and is reused. */
export class ConnectionPool {
  readonly #connections = new Map<string, Promise<Connection>>()
  readonly #dial: Dial
  readonly #identity: SshIdentity
  readonly #elevate: Elevate
  #closed = false

  constructor(dial: Dial, identity: SshIdentity, elevate: Elevate) {
    this.#dial = dial
    this.#identity = identity
    this.#elevate = elevate
  }

  async get(target: SshTarget): Promise<Connection> {
    if (this.#closed) throw new Error('this remote is closed')
    const expected = expectedKey(target, this.#identity)
    const name = `${target.user}@${target.address}:${target.port} ${expected}`
    const present = this.#connections.get(name)
    if (present !== undefined) {
      const usable = await present.catch(() => undefined)
      if (usable?.open === true) return usable
      // If several callers find the connection closed, only the first reopens it.
      if (this.#connections.get(name) !== present) return this.get(target)
    }
    const opening = openConnection(target, expected, this.#dial, this.#identity, this.#elevate)
    this.#connections.set(name, opening)
    return opening
  }

  async run(...[target, script, parameters, { timeoutMs, signal }]: Parameters<Remote['run']>): Promise<RemoteResult> {
    signal?.throwIfAborted()
    traceScript(`ssh ${target.user}@${target.address}`, script)
    const text = scriptText(script, parameters)
    const attempt = async () => (await this.get(target)).run(text, timeoutMs, signal)
    // A reboot is noticed only when the old connection is used, so retry once on a new one.
    const result = (await attempt()) ?? (this.#closed ? undefined : await attempt())
    if (result === undefined) throw lostProblem(target, 'the connection closed before the script started')
    return result
  }

  async close(): Promise<void> {
    this.#closed = true
    const open = [...this.#connections.values()]
    this.#connections.clear()
    for (const one of open) (await one.catch(() => undefined))?.end()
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
    remedy: "The key is recorded during the machine's first boot. Run the apply again.",
    retry: 'later',
  })
}

/** One SSH connection and its queue of callers waiting for a channel. */
class Connection {
  open = true
  readonly #client: Client
  readonly #target: SshTarget
  readonly #elevate: Elevate
  #elevation: Promise<Elevation> | undefined
  #channels = 0
  readonly #waiting: (() => void)[] = []

  constructor(client: Client, target: SshTarget, elevate: Elevate) {
    this.#elevate = elevate
    this.#client = client
    this.#target = target
    // After login, every fatal error is followed by `close`, which is handled below.
    client.on('error', () => undefined)
    client.on('close', () => {
      this.open = false
    })
  }

  /** @returns `undefined` if the connection closed before any of the script was sent. */
  async run(text: string, timeoutMs: number, signal?: AbortSignal): Promise<RemoteResult | undefined> {
    using _slot = await this.#acquireSlot()
    return await this.#execute(text, timeoutMs, signal)
  }

  async *download(path: string, options: TransferOptions): AsyncIterable<Uint8Array> {
    using _slot = await this.#acquireSlot()
    const root = await this.#root()
    await using transfer = await this.#transfer(`echo ${BEGIN}; ${root.command(`cat ${shellQuoted(path)}`)}`, options)
    transfer.channel.end(root.input)
    const parts = (transfer.channel as AsyncIterable<Buffer>)[Symbol.asyncIterator]()
    const stripBanner = bannerFilter()
    for (let bytes = 0; ;) {
      const next = await transfer.unlessStopped(parts.next())
      if (next.done === true) break
      const part = stripBanner(next.value)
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
    using _slot = await this.#acquireSlot()
    const staged = shellQuoted(`${path}.new`)
    await this.#send(
      `umask 077; mkdir -p ${shellQuoted(posix.dirname(path))} && cat > ${staged}`,
      path,
      content,
      options,
    )
    // To the host, a broken channel looks like the end of the file. A second command therefore moves the file into
    // place.
    await this.#send(`mv ${staged} ${shellQuoted(path)}`, path, noContent(), options)
  }

  async #send(
    command: string,
    path: string,
    content: AsyncIterable<Uint8Array>,
    options: Omit<TransferOptions, 'maxBytes'>,
  ): Promise<void> {
    const root = await this.#root()
    await using transfer = await this.#transfer(root.command(`sh -c ${shellQuoted(command)}`), options)
    const { channel } = transfer
    channel.resume()
    const ended = transfer.ended(path)
    // A failing command stops reading. Report its error instead of blocking on the write.
    const early = ended.then(() =>
      Promise.reject(lostProblem(this.#target, 'the host stopped reading before the end of the file')),
    )
    const write = async (): Promise<void> => {
      if (root.input !== '') channel.write(root.input)
      for await (const part of content) await Promise.race([early, new Promise((sent) => channel.write(part, sent))])
      channel.end()
    }
    early.catch(() => undefined)
    await transfer.unlessStopped(write())
    await ended
  }

  /** Starts one end of a pipe. Disposing of `stack` stops it. */
  async startPiped(
    { command, path }: PipeEnd,
    options: Omit<TransferOptions, 'maxBytes'>,
    stack: AsyncDisposableStack,
  ): Promise<PipedCommand> {
    stack.use(await this.#acquireSlot())
    const root = await this.#root()
    const transfer = stack.use(await this.#transfer(`echo ${BEGIN}; ${root.command(command)}`, options))
    options.signal?.throwIfAborted()
    if (root.input !== '') transfer.channel.write(root.input)
    const ended = transfer.ended(path)
    // It is awaited only if the other end starts too.
    ended.catch(() => undefined)
    return { channel: transfer.channel, output: bannerFilter(), ended }
  }

  /** Waits for a free channel slot on this connection. */
  async #acquireSlot(): Promise<Disposable> {
    if (this.#channels >= MAX_CHANNELS) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#channels++
    return {
      [Symbol.dispose]: () => {
        this.#channels--
        this.#waiting.shift()?.()
      },
    }
  }

  /** Starts a command that reads or writes a file's content. */
  async #transfer(command: string, { timeoutMs, signal }: Omit<TransferOptions, 'maxBytes'>): Promise<Transfer> {
    const session = await this.#session(command, timeoutMs, signal)
    if (session === undefined) throw lostProblem(this.#target, 'the connection closed before the file transfer started')
    const { channel, stderr, closed } = session
    const lost = (): Problem => lostProblem(this.#target, 'the connection closed during a file transfer')
    const stopped = Promise.withResolvers<never>()
    stopped.promise.catch(() => undefined)
    const timer = setTimeout(
      () =>
        stopped.reject(
          lostProblem(this.#target, `the file transfer did not finish within ${Math.round(timeoutMs / 1000)} s`),
        ),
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
    const seconds = Math.ceil((timeoutMs + HOST_GRACE_MS) / 1_000)
    const root = await this.#root()
    const shell = root.command(`timeout --kill-after=${KILL_AFTER_S} ${seconds} bash -s`)
    const session = await this.#session(shell, timeoutMs, signal)
    if (session === undefined) return undefined
    const result = await this.#result(session, `${root.input}echo ${BEGIN}\n${text}`, timeoutMs, signal)
    assertSudoAllowed(this.#target, result)
    return result
  }

  /** Runs a command as the login user. */
  async exec(command: string, input: string, timeoutMs: number, signal?: AbortSignal): Promise<RemoteResult> {
    const session = await this.#session(`echo ${BEGIN}; ${command}`, timeoutMs, signal)
    if (session === undefined) throw lostProblem(this.#target, 'the connection closed before the command started')
    return await this.#result(session, input, timeoutMs, signal)
  }

  async userSession(command: string | undefined, streams: UserStreams): Promise<number> {
    const lost = (what: string): Problem =>
      new Problem({ code: 'ssh.lost', what: `${this.#target.machine}: ${what}`, retry: 'later' })
    const exit = await runUserSession(this.#client, command, streams).catch((error: unknown) => {
      throw lost(`cannot start a session: ${messageOf(error)}`)
    })
    if (exit === undefined) throw lost('the connection closed before the session ended')
    return typeof exit === 'number' ? exit : 128 + signalNumber(exit)
  }

  #root(): Promise<Elevation> {
    this.#elevation ??= this.#elevate(this.#target, (command, input) =>
      this.exec(command, input, LOGIN_TIMEOUT_MS),
    ).catch((error: unknown) => {
      this.#elevation = undefined
      throw error
    })
    return this.#elevation
  }

  /** Retries while the server has no free session (MaxSessions). Returns `undefined` if the connection is closed. */
  async #session(command: string, timeoutMs: number, signal?: AbortSignal): Promise<Session | undefined> {
    for (let waited = 0, pause = SESSION_RETRY_MS.first; ; pause = Math.min(2 * pause, SESSION_RETRY_MS.max)) {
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
        // The host has ended the connection, but `close` has not fired yet.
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
      const stripBanner = bannerFilter()
      let unfinished: unknown
      let overdue: NodeJS.Timeout | undefined
      const stop = (reason: unknown): void => {
        unfinished ??= reason
        channel.signal('TERM')
        channel.close()
        overdue ??= setTimeout(ended, STOP_MS)
      }
      const aborted = (): void => stop(signal?.reason)
      const timer = setTimeout(
        () => stop(lostProblem(this.#target, `the script did not finish within ${Math.round(timeoutMs / 1000)} s`)),
        timeoutMs,
      )
      signal?.addEventListener('abort', aborted, { once: true })
      channel.on('data', (part: Buffer) => stdout.add(stripBanner(part)))
      const ended = (exit?: number): void => {
        clearTimeout(timer)
        clearTimeout(overdue)
        signal?.removeEventListener('abort', aborted)
        if (unfinished !== undefined) reject(unfinished)
        else if (exit === undefined)
          reject(lostProblem(this.#target, 'the connection closed before the script reported its exit status'))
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
  /** Resolves with the exit status after all output is read, or `undefined` if none arrived. */
  readonly closed: Promise<number | undefined>
}

/** Call this synchronously: a short command's exit may arrive together with the confirmation that it started. */
function sessionOn(channel: ClientChannel): Session {
  const stderr = new Tail()
  let exit: number | undefined
  channel.stderr.on('data', (part: Buffer) => stderr.add(part))
  channel.on('exit', (code: number | null, name?: string) => {
    exit = code ?? 128 + signalNumber(name)
  })
  // Writing fails if the command exits before it has read all its input.
  channel.on('error', () => undefined)
  return { channel, stderr, closed: new Promise((resolve) => channel.once('close', () => resolve(exit))) }
}

/** A file transfer in progress. */
interface Transfer extends AsyncDisposable {
  readonly channel: ClientChannel
  /** Rejects on timeout or abort, even if the host does not respond. */
  unlessStopped<T>(work: Promise<T>): Promise<T>
  /** Waits for the exit status. @throws Problem `ssh.file`, `ssh.lost` */
  ended(path: string): Promise<void>
}

async function* noContent(): AsyncIterable<Uint8Array> {
  // No bytes.
}

/** True for Node's error for a stream that closed before its end. */
function isPremature(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ERR_STREAM_PREMATURE_CLOSE'
}

/** Returns a filter that drops all output up to and including the {@link BEGIN} line. */
function bannerFilter(): (part: Buffer) => Buffer {
  const line = `${BEGIN}\n`
  let before: Buffer | undefined = Buffer.alloc(0)
  return (part) => {
    if (before === undefined) return part
    const read = Buffer.concat([before, part])
    const at = read.indexOf(line)
    // The line may be split across two chunks.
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
    // Concatenate only occasionally, which keeps long output cheap.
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

/** The SSH protocol names signals like `TERM`, but some servers send `SIGTERM`. */
function signalNumber(name: string | undefined): number {
  const full = `SIG${(name ?? 'KILL').replace(/^SIG/, '')}`
  return Object.entries(constants.signals).find(([known]) => known === full)?.[1] ?? constants.signals.SIGKILL
}

function lostProblem(target: SshTarget, what: string): Problem {
  return new Problem({
    code: 'ssh.lost',
    what: `${target.machine}: ${redact(what)}`,
    where: target.machine,
    remedy: 'A retry checks the current state before it changes anything.',
    retry: 'now',
  })
}

function fileProblem(target: SshTarget, path: string, reason: string): Problem {
  return new Problem({
    code: 'ssh.file',
    what: `${target.machine}: ${path}: ${redact(reason)}`,
    where: target.machine,
    remedy: `Check that the disk of ${target.machine} is not full and that root can read and write the file.`,
    retry: 'later',
  })
}

async function openConnection(
  target: SshTarget,
  expected: string,
  dial: Dial,
  identity: SshIdentity,
  elevate: Elevate,
): Promise<Connection> {
  const { machine, address, port, user } = target
  const where = { where: machine }
  const { privateKey, publicKey } = await identity.site()
  const socket = await dial(address, port, { timeoutMs: DIAL_TIMEOUT_MS }).catch((error: unknown) => {
    throw unreachable(target, error)
  })
  const expectedBlob = Buffer.from(sshBlob(expected))
  const client = new Client()
  let offered: Buffer | undefined
  return new Promise((resolve, reject) => {
    const fail = (problem: Problem): void => {
      client.destroy()
      socket.destroy()
      reject(problem)
    }
    client.once('ready', () => {
      client.removeAllListeners('error')
      client.removeAllListeners('close')
      resolve(new Connection(client, target, elevate))
    })
    client.on('error', (error: Error & { readonly level?: string }) => {
      // The agent could not sign with one key. The client goes on to the next.
      if (error.level === 'agent') return
      if (offered !== undefined && !offered.equals(expectedBlob))
        fail(
          new Problem({
            code: 'ssh.host-key-changed',
            what: `${machine} at ${address} presented an unexpected host key`,
            ...where,
            remedy:
              target.hostKey.from === 'spec'
                ? 'If you reinstalled the machine, set its new host key in the spec. Otherwise find out which device has this address.'
                : `Find out which device has this address. If it is ${machine} with a new key, delete ${identity.hostKeyFile(machine)} on the runner. The next plan records the new key.`,
            retry: 'never',
          }),
        )
      else if (error.level === 'client-authentication')
        fail(
          new Problem({
            code: 'ssh.login',
            what: `${machine} rejected the runner's SSH key${identity.agent === undefined ? '' : " and the ssh-agent's keys"} for user ${user}`,
            ...where,
            remedy: `Run as ${user} on ${machine}: echo '${publicKey}' >> ~/.ssh/authorized_keys`,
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
      ...(identity.agent === undefined ? {} : { agent: identity.agent }),
      ...(identity.methods && { authHandler: identity.methods(user) }),
      readyTimeout: LOGIN_TIMEOUT_MS,
      keepaliveInterval: KEEP_ALIVE_MS,
      keepaliveCountMax: 3,
      algorithms: { serverHostKey: algorithmsOf(expected) },
      hostVerifier: (key: Buffer) => {
        offered = key
        return key.equals(expectedBlob)
      },
    })
  })
}

function unreachable(target: SshTarget, error: unknown): Problem {
  const reason = messageOf(error)
  return new Problem(
    {
      code: 'ssh.unreachable',
      what: `${target.machine} is unreachable over SSH at ${target.address}:${target.port}: ${redact(reason)}`,
      where: target.machine,
      remedy: 'Check that the machine is running, has this address, and lets the runner reach its SSH port.',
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
