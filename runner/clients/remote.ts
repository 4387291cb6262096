import type { SshTarget } from '../../src/core/model/steps/host.ts'
import type { UserStreams } from './ssh/user-session.ts'

/** The result of a script that ran on a machine. */
export interface RemoteResult {
  readonly exit: number
  readonly stdout: string
  readonly stderr: string
}

export interface TransferOptions {
  /** Time limit for the whole transfer. */
  readonly timeoutMs: number
  readonly maxBytes: number
  readonly signal?: AbortSignal
}

/** One end of {@link Remote.pipe}. The command appears in the process list, so it must not be secret. */
export interface PipeEnd {
  readonly target: SshTarget
  /** One program with its arguments, quoted for the shell. */
  readonly command: string
  /** What it reads or writes, for error messages. */
  readonly path: string
}

export interface PipeOptions extends Omit<TransferOptions, 'maxBytes'> {
  /** Time limit for a pause in the data. */
  readonly stallMs: number
  /** Receives the number of bytes so far. */
  readonly onProgress?: (bytes: number) => void
}

/**
 * Runs commands on machines, over one SSH connection each. Scripts are fixed texts that ship with Slipway, and
 * parameters are prepended as quoted shell variables. Both are sent on standard input, so neither appears in a process
 * list.
 */
export interface Remote {
  /**
   * Runs a script with `bash -s`, as root (through sudo for other users).
   * @param parameters - Shell variables; values may be secret.
   * @throws Problem `ssh.unreachable` (retry now), `ssh.host-key-changed` (never), `ssh.login` (never), `ssh.lost`
   *   when the connection ended and the result is unknown (now), `ssh.no-sudo` and `ssh.sudo-password` (never).
   */
  run(
    target: SshTarget,
    script: string,
    parameters: Readonly<Record<string, string>>,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<RemoteResult>
  /**
   * Streams a file as root, without buffering all of it. Fails if the file is missing or larger than `maxBytes`.
   * @param path - Must not be secret, because it appears in the process list.
   * @throws Problem as {@link Remote.run}, and `ssh.file`.
   */
  download(target: SshTarget, path: string, options: TransferOptions): AsyncIterable<Uint8Array>
  /** Writes a file atomically as root with mode 0600, creating its directory if needed. */
  upload(
    target: SshTarget,
    path: string,
    content: AsyncIterable<Uint8Array>,
    options: Omit<TransferOptions, 'maxBytes'>,
  ): Promise<void>
  /**
   * Streams the output of a command on one machine into a command on another. Both run as root.
   * @throws Problem as {@link Remote.download}.
   */
  pipe(from: PipeEnd, to: PipeEnd, options: PipeOptions): Promise<void>
  /**
   * Runs a user's command, or the login shell, as the login user and without a time limit.
   * @param attach - Called after the login, so that Ctrl-C still ends an attempt to connect.
   * @returns the exit status
   * @throws Problem as {@link Remote.run}.
   */
  userSession(target: SshTarget, command: string | undefined, attach: () => UserStreams): Promise<number>
  /** The connection as the host sees it: `client-address client-port server-address server-port`, or an empty string. */
  sshConnection(target: SshTarget, options: Omit<TransferOptions, 'maxBytes'>): Promise<string>
  /** The host key that a server presents, without logging in. `undefined` if the server is unreachable. */
  offeredHostKey(address: string, port: number, signal?: AbortSignal): Promise<string | undefined>
  /** Whether a device accepts or refuses a TCP connection at this address. */
  isAddressInUse(address: string, port: number): Promise<boolean>
  close(): Promise<void>
}
