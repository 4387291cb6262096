import { withJsonSocket } from './json-socket.ts'

/** Everything except jobs responds immediately, unless the host is overloaded. */
const RESPONSE_TIMEOUT_MS = 20_000
/** Long enough to save or load a gigabyte of memory on a busy disk. */
const JOB_MS = 120_000
const POLL_INTERVAL_MS = 50

/**
 * Sends one QMP command.
 * @param socket - The monitor's socket.
 * @returns The response; `undefined` if QEMU is not running.
 * @throws Error with QEMU's message if the command fails. @see
 * https://www.qemu.org/docs/master/interop/qemu-qmp-ref.html
 */
export async function qmpCommand(
  socket: string,
  command: string,
  parameters: Readonly<Record<string, unknown>> = {},
): Promise<unknown> {
  return withJsonSocket(socket, RESPONSE_TIMEOUT_MS, async ({ send, receive }) => {
    const answer = async (): Promise<unknown> => {
      for (;;) {
        const line = await receive()
        if ('error' in line) throw new Error(`${command}: ${(line['error'] as { desc: string }).desc}`)
        if ('return' in line) return line['return']
      }
    }
    send({ execute: 'qmp_capabilities' })
    await answer()
    send({ execute: command, arguments: parameters })
    return answer()
  })
}

/** Starts a QMP background job and waits for it to finish. */
export async function qmpJob(
  socket: string,
  command: string,
  parameters: Readonly<Record<string, unknown>>,
): Promise<void> {
  const id = command
  await qmpCommand(socket, command, { 'job-id': id, ...parameters })
  const until = Date.now() + JOB_MS
  for (;;) {
    const jobs = (await qmpCommand(socket, 'query-jobs')) as readonly Job[] | undefined
    const job = jobs?.find((one) => one.id === id)
    if (job === undefined) throw new Error(`${command}: QEMU ended`)
    if (job.status === 'concluded') {
      await qmpCommand(socket, 'job-dismiss', { id })
      if (job.error !== undefined) throw new Error(`${command}: ${job.error}`)
      return
    }
    if (Date.now() > until) throw new Error(`${command} did not finish within ${JOB_MS / 1_000} s`)
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
  }
}

/** An entry of the `query-jobs` response. */
interface Job {
  readonly id: string
  readonly status: string
  readonly error?: string
}
