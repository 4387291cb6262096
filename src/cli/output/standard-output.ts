import { writeSync } from 'node:fs'

const STANDARD_OUTPUT = 1

/**
 * Standard output without the stream that Node has for it, which takes as long to make as a hundred values to open. That
 * stream is left what cannot be written at once, since the reader is slow or gone, and everything after it.
 */
export class StandardOutput {
  #streamed = false

  write(content: string | Uint8Array): void {
    let rest = typeof content === 'string' ? Buffer.from(content) : content
    try {
      while (!this.#streamed && rest.length > 0) rest = rest.subarray(writeSync(STANDARD_OUTPUT, rest))
    } catch {
      if (!this.#streamed) process.stdout.on('error', unlessGone)
      this.#streamed = true
    }
    if (rest.length > 0) process.stdout.write(rest)
  }
}

/** A reader that has seen enough, as `head` has, wants nothing more; a run that was told to it goes on. */
function unlessGone(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error
}
