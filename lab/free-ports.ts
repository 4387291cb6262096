import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * Below Kubernetes' node ports and the kernel's ephemeral range. The kernel may give an ephemeral port to any other
 * socket while the program that it was meant for starts or restarts.
 */
const FIRST_PORT = 20_000
const LAST_PORT = 29_999

let nextPort = FIRST_PORT

/** Returns distinct unused TCP ports. No other caller, in any process, gets them until this process exits. */
export async function freePorts(address: string, count: number): Promise<readonly number[]> {
  const ports: number[] = []
  while (ports.length < count) {
    const port = nextPort++
    if (port > LAST_PORT) throw new Error(`No port from ${FIRST_PORT} to ${LAST_PORT} is free on ${address}.`)
    if ((await reserve(port)) && (await canListen(address, port))) ports.push(port)
  }
  return ports
}

/** The UDP port of the same number is the lock. It leaves the TCP port free, and the kernel releases it at exit. */
async function reserve(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref()
  const isReserved = await isBound(once(socket.bind(port, '127.0.0.1'), 'listening'))
  if (!isReserved) socket.close()
  return isReserved
}

async function canListen(address: string, port: number): Promise<boolean> {
  const server = createServer().listen(port, address)
  const isFree = await isBound(once(server, 'listening'))
  if (isFree) await server[Symbol.asyncDispose]()
  return isFree
}

async function isBound(listening: Promise<unknown>): Promise<boolean> {
  try {
    await listening
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
    throw error
  }
}
