import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { serve } from '@hono/node-server'
import { messageOf, Problem } from '../core/base/problem.ts'
import type { Log } from '../ports/log.ts'
import { certificateReloader } from './certificate-reloader.ts'
import type { AppSettings, ListenAddress } from './settings/app.ts'

/** How often the TLS certificate's files are checked for a renewal. */
const CERTIFICATE_CHECK_MS = 15_000

/** Grace period for open requests at shutdown. */
const CLOSE_MS = 10_000

interface ListenOptions {
  readonly address: ListenAddress
  /** The variable that gave the address, for error messages. */
  readonly setting: string
  readonly tls: AppSettings['tls']
}

export interface Listener {
  /** With the actual port. */
  readonly address: ListenAddress
  close(): Promise<void>
}

/**
 * Serves HTTP, or HTTPS if there is a certificate.
 * @throws Problem `app.listen`
 */
export async function listen(
  fetch: (request: Request) => Response | Promise<Response>,
  options: ListenOptions,
  log: Log,
): Promise<Listener> {
  const { address, tls } = options
  const { host } = address
  const server = serve({
    fetch,
    hostname: host,
    port: address.port,
    ...(tls && { createServer: createTlsServer, serverOptions: { cert: tls.certificate, key: tls.key } }),
  })
  await new Promise<void>((resolve, reject) => {
    server.once('listening', () => resolve())
    server.once('error', (error) => reject(listenProblem(options, error)))
  })
  const { port } = server.address() as AddressInfo
  log.info('listening', { host, port, tls: tls !== undefined })

  const renewCertificate = tls && 'setSecureContext' in server ? certificateReloader(server, tls, log) : undefined
  const renewal = renewCertificate && setInterval(renewCertificate, CERTIFICATE_CHECK_MS)
  return {
    address: { host, port },
    async close() {
      clearInterval(renewal)
      const closed = new Promise<void>((resolve) => server.close(() => resolve()))
      if ('closeIdleConnections' in server) server.closeIdleConnections()
      const cut = new AbortController()
      const cutOff = sleep(CLOSE_MS, undefined, { signal: cut.signal })
        .then(() => 'closeAllConnections' in server && server.closeAllConnections())
        .catch(() => undefined)
      await closed
      cut.abort()
      await cutOff
    },
  }
}

function listenProblem({ address: { host, port }, setting }: ListenOptions, cause: unknown): Problem {
  return new Problem(
    {
      code: 'app.listen',
      what: `cannot listen on port ${port} of ${host}: ${messageOf(cause)}`,
      where: setting,
      remedy: 'Use an address of this machine and a free port. Ports below 1024 need root.',
      retry: 'never',
    },
    { cause },
  )
}
