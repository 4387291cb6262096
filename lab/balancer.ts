import { Agent, request } from 'node:https'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'

/** Typical for an API load balancer: frequent enough that clients barely notice a failure. */
const CHECK_EVERY_MS = 1_000
const CHECK_MS = 3_000
const CONNECT_MS = 3_000
/** After this many consecutive failed checks, connections to the target are closed. */
const CUT_OFF_AT = 3

export interface Balancer extends AsyncDisposable {
  readonly port: number
  /** Addresses of the targets that report ready. */
  ready(): readonly string[]
}

/**
 * A round-robin TCP load balancer for the API servers that pass `/readyz`. Connections are refused while none is ready.
 * Connections to a server that goes down are closed, like HAProxy's `on-marked-down shutdown-sessions`: an API server
 * without etcd keeps connections open but never responds, so a kubelet that stayed connected would go NotReady.
 * @param address - The listen address.
 * @param targets - Addresses of the API servers, which listen on port 6443.
 */
export async function openBalancer(address: string, targets: readonly string[]): Promise<Balancer> {
  const up = new Set<string>()
  const missed = new Map<string, number>()
  const sessions = new Map(targets.map((target) => [target, new Set<Socket>()]))
  const sockets = new Set<Socket>()
  let turn = 0
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    return socket.on('error', () => socket.destroy()).once('close', () => sockets.delete(socket))
  }
  const server = createServer({ noDelay: true }, (client) => {
    track(client)
    const now = targets.filter((target) => up.has(target))
    const target = now[turn++ % now.length]
    if (target === undefined) return client.destroy()
    const behind = track(connect({ host: target, port: 6443, timeout: CONNECT_MS, noDelay: true }))
    behind.once('connect', () => behind.setTimeout(0))
    sessions.get(target)!.add(behind)
    behind.once('timeout', () => behind.destroy())
    client.once('close', () => behind.destroy())
    behind.once('close', () => {
      sessions.get(target)!.delete(behind)
      client.destroy()
    })
    client.pipe(behind).pipe(client)
    return undefined
  })
  // Health checks need no certificate verification. The connection is reused between checks.
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false })
  const check = async (target: string): Promise<void> => {
    if (await isReady(target, agent)) {
      missed.delete(target)
      up.add(target)
      return
    }
    up.delete(target)
    missed.set(target, (missed.get(target) ?? 0) + 1)
    if (missed.get(target) === CUT_OFF_AT) for (const session of sessions.get(target)!) session.destroy()
  }
  const timer = setInterval(() => void Promise.all(targets.map(check)), CHECK_EVERY_MS)
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(0, address, resolve))
  return {
    port: (server.address() as AddressInfo).port,
    ready: () => targets.filter((target) => up.has(target)),
    async [Symbol.asyncDispose]() {
      clearInterval(timer)
      agent.destroy()
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

function isReady(target: string, agent: Agent): Promise<boolean> {
  return new Promise((resolve) => {
    const asked = request({ host: target, port: 6443, path: '/readyz', timeout: CHECK_MS, agent }, (answer) => {
      answer.resume()
      resolve(answer.statusCode === 200)
    })
    asked.once('timeout', () => asked.destroy())
    asked.once('error', () => resolve(false))
    asked.once('close', () => resolve(false))
    asked.end()
  })
}
