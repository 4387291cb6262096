import type { SshTarget } from '../../src/core/model/steps/host.ts'

/** What a script on a machine gave. */
export interface RemoteResult {
  readonly exit: number
  readonly stdout: string
  readonly stderr: string
}

export interface TransferOptions {
  /** For the whole of it. */
  readonly timeoutMs: number
  readonly maxBytes: number
  readonly signal?: AbortSignal
}

/**
 * Commands on machines, over one SSH connection per machine. A script is a fixed text of the release; parameters are
 * set as shell variables before it, each quoted by one function. Script and parameters travel on standard input, so
 * nothing of them is in any process list.
 */
export interface Remote {
  /**
   * Runs a script with `bash -s`, as root (`sudo -n` for other users).
   * @param parameters - Shell variables; values may be secret.
   * @throws Problem `ssh.unreachable` (retry now), `ssh.host-key-changed` (never), `ssh.login` (never), `ssh.lost`
   *   when the connection ended and the result is unknown (now), `ssh.no-sudo` (never).
   */
  run(
    target: SshTarget,
    script: string,
    parameters: Readonly<Record<string, string>>,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<RemoteResult>
  /**
   * The bytes of a file, as root, piece by piece as they are asked for: a large one is never whole in memory. Ends with a
   * problem when the file is longer than `maxBytes`, or is not there.
   * @param path - A fixed path of the release; it stands in the process list.
   * @throws Problem as {@link Remote.run}, and `ssh.file`.
   */
  download(target: SshTarget, path: string, options: TransferOptions): AsyncIterable<Uint8Array>
  /** Writes a file as root, mode 0600, whole or not at all; its folder is made when it is not there. */
  upload(
    target: SshTarget,
    path: string,
    content: AsyncIterable<Uint8Array>,
    options: Omit<TransferOptions, 'maxBytes'>,
  ): Promise<void>
  /** The host key that answers at an address, without logging in; `undefined` while nothing answers. */
  offeredHostKey(address: string, port: number, signal?: AbortSignal): Promise<string | undefined>
  /** Whether a device accepts or refuses a TCP connection at this address. */
  isAddressInUse(address: string, port: number): Promise<boolean>
  close(): Promise<void>
}
