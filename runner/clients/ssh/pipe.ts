import type { Duplex } from 'node:stream'
import type { PipeOptions } from '../remote.ts'

/** A command that has been started, and whose login banner is filtered out of `output`. */
export interface PipedCommand {
  readonly channel: Duplex
  readonly output: (part: Buffer) => Buffer
  /** Rejects unless the command exits with status 0. */
  readonly ended: Promise<void>
}

/**
 * Feeds one command's output to another, and waits for both. It reads no faster than the receiver takes the data, so
 * the SSH windows bound its memory. It creates no promise per chunk, because each would live as long as the transfer.
 * @param stalled - Makes the error for a transfer in which no byte has moved for `stallMs`.
 */
export async function pipeCommands(
  sender: PipedCommand,
  receiver: PipedCommand,
  { stallMs, onProgress }: Pick<PipeOptions, 'stallMs' | 'onProgress'>,
  stalled: () => Error,
): Promise<void> {
  const stall = Promise.withResolvers<never>()
  const timer = setTimeout(() => stall.reject(stalled()), stallMs)
  let bytes = 0
  const forward = (part: Buffer): void => {
    const data = sender.output(part)
    if (data.length === 0) return
    timer.refresh()
    onProgress?.((bytes += data.length))
    if (!receiver.channel.write(data)) sender.channel.pause()
  }
  sender.channel.on('data', forward)
  receiver.channel.on('drain', () => sender.channel.resume()).resume()
  // The receiver gets its end of file only after a success, so that the sender's error is the one that is reported.
  const sent = sender.ended.then(() => void receiver.channel.end())
  // tar exits at the end of the archive, and may leave padding unread.
  const received = receiver.ended.then(() => void sender.channel.off('data', forward).resume())
  try {
    await Promise.race([Promise.all([sent, received]), stall.promise])
  } finally {
    clearTimeout(timer)
    // A channel closes only when its output has been read.
    sender.channel.off('data', forward).resume()
  }
}
