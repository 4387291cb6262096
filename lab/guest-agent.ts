import { withJsonSocket, NoResponseError, type JsonSocket } from './json-socket.ts'

/** Proxmox VE also waits three seconds for the agent. */
const PING_TIMEOUT_MS = 3_000
/** The commands used here return quickly; scripts in the guest are polled, not awaited in one call. */
const RESPONSE_TIMEOUT_MS = 20_000
/** Makes the agent discard any partial input. */
const SENTINEL = Buffer.from([0xff])

/**
 * Sends a command to the QEMU guest agent.
 * @param socket - QEMU's end of the virtual serial port.
 * @param number - A unique number, to distinguish this response from late responses to earlier commands.
 * @returns The response; `undefined` if no agent is running.
 * @throws Error with the agent's message if the command fails. @see
 * https://www.qemu.org/docs/master/interop/qemu-ga-ref.html
 */
export async function callGuestAgent(
  socket: string,
  number: number,
  command: string,
  parameters: Readonly<Record<string, unknown>> = {},
): Promise<{ readonly answer: unknown } | undefined> {
  try {
    const alive = await withJsonSocket(socket, PING_TIMEOUT_MS, synchronize(number))
    if (alive === undefined) return undefined
    return await withJsonSocket(socket, RESPONSE_TIMEOUT_MS, async (one) => {
      await synchronize(number + 1)(one)
      one.send({ execute: command, arguments: parameters })
      const line = await one.receive()
      if ('error' in line) throw new Error(`${command}: ${(line['error'] as { desc: string }).desc}`)
      return { answer: line['return'] }
    })
  } catch (error) {
    if (error instanceof NoResponseError) return undefined
    throw error
  }
}

/** Discards responses until the agent echoes the number. */
function synchronize(number: number) {
  return async ({ send, receive }: JsonSocket): Promise<true> => {
    send({ execute: 'guest-sync-delimited', arguments: { id: number } }, SENTINEL)
    while ((await receive())['return'] !== number);
    return true
  }
}
