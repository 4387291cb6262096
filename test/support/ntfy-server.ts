import { spawn } from 'node:child_process'
import { vi } from 'vitest'
import { program } from '../integration/programs/program.ts'
import { freePort } from './free-port.ts'

export interface NtfyServer extends Disposable {
  readonly topicUrl: string
  /** The topic's messages, oldest first. */
  messages(): Promise<readonly Readonly<Record<string, unknown>>[]>
}

/** Starts a real ntfy server that keeps its messages in memory. */
export async function startNtfy(): Promise<NtfyServer> {
  const address = `127.0.0.1:${await freePort()}`
  const server = spawn(program('ntfy'), ['serve', '--listen-http', address], { stdio: 'ignore' })
  const topicUrl = `http://${address}/homelab`
  try {
    await vi.waitFor(() => fetch(`http://${address}/v1/health`), { timeout: 60_000, interval: 200 })
  } catch (error) {
    server.kill()
    throw error
  }
  return {
    topicUrl,
    async messages() {
      const lines = (await (await fetch(`${topicUrl}/json?poll=1`)).text()).split('\n').filter((line) => line !== '')
      return lines.map((line) => JSON.parse(line) as Record<string, unknown>)
    },
    [Symbol.dispose]: () => void server.kill(),
  }
}
