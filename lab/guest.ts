import { connect } from 'node:net'

const POLL_INTERVAL_MS = 200
const GREETING_MS = 2_000

/** The interface that containers and virtual machines share. */
export interface Guest extends AsyncDisposable {
  readonly name: string
  readonly address: string
  /** The tail of the console output. */
  console(): string
  /** Waits until the SSH port responds. cloud-init may still be running. */
  waitForSsh(): Promise<void>
  readonly isOn: boolean
  /** Stops the machine immediately. Data already written to disk is preserved. */
  cutPower(): Promise<void>
  /** Shuts down cleanly, and cuts the power if that takes too long. The disk is preserved. */
  shutDown(): Promise<void>
  /** Does nothing if the machine is already on. */
  powerOn(): void
  /**
   * Runs a script as root without SSH, as from the console. Tests use it to break a machine.
   * @returns The script's output.
   */
  run(script: string): Promise<string>
  /** Network interfaces as a guest agent would report them; `undefined` early in the boot. */
  interfaces(): Promise<readonly GuestNetworkInterface[] | undefined>
}

export interface GuestNetworkInterface {
  readonly name: string
  readonly mac: string
  readonly addresses: readonly { readonly address: string; readonly prefix: number; readonly family: 'ipv4' | 'ipv6' }[]
}

/**
 * Waits for the machine's SSH banner.
 * @throws Error with the console output if the machine powers off, or after `withinMs`.
 */
export async function waitForSsh(computer: Guest, withinMs: number, isWanted: () => boolean): Promise<void> {
  const until = Date.now() + withinMs
  while (!(await greets(computer.address))) {
    if (!isWanted() || Date.now() > until)
      throw new Error(
        `${computer.name} is not responding at ${computer.address}:22. Console output:\n${computer.console()}`,
      )
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
  }
}

function greets(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port: 22, timeout: GREETING_MS })
    const done = (answer: boolean): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('data', () => done(true))
    socket.once('error', () => done(false))
    socket.once('timeout', () => done(false))
    socket.once('close', () => done(false))
  })
}
