import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { artifactDirectory, ensureArtifacts } from '../../lab/artifacts/artifact.ts'
import { runCommand } from '../../lab/command.ts'
import type { ImageSet } from '../../lab/components/image-set.ts'
import { pebble } from '../../lab/components/pebble.ts'
import type { LabNetwork } from '../../lab/network.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'

/** The host that `acme: letsencrypt-staging` uses. Only the lab's own DNS server resolves it, to Pebble. */
const HOST = 'acme-staging-v02.api.letsencrypt.org'
const API_PORT = 14_000
const MANAGEMENT_PORT = 15_000

/** Pebble in the place of Let's Encrypt, so that the component's ClusterIssuer runs unchanged. */
export interface AcmeServer extends AsyncDisposable {
  /** The same images, with a CA bundle that trusts this server's API. */
  trustedBy(set: ImageSet): ImageSet
  /** Starts Pebble. It validates challenges from outside the cluster, with the network's DNS server. */
  start(network: LabNetwork): Promise<void>
  /** Saves the root of the certificates that Pebble issues, and returns the file's path. */
  saveRoot(): Promise<string>
  log(): string
}

export async function acmeServer(): Promise<AcmeServer> {
  await ensureArtifacts(ARTIFACT_CACHE, [pebble])
  const parts = new AsyncDisposableStack()
  const folder = parts.adopt(mkdtempSync(join(tmpdir(), 'slipway-acme-')), (path) => rmSync(path, { recursive: true }))
  const [certificate, privateKey] = [join(folder, 'api.crt'), join(folder, 'api.key')]
  const selfSigned = `req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=pebble -addext subjectAltName=DNS:${HOST}`
  await runCommand('openssl', ...selfSigned.split(' '), '-out', certificate, '-keyout', privateKey)
  const cert = readFileSync(certificate, 'utf8')
  let address = ''
  let log = ''
  return {
    trustedBy: (set) => ({
      ...set,
      images: async (folderOf) =>
        (await set.images(folderOf)).map((image) => {
          if ('archive' in image) throw new TypeError(`cannot add a CA to the archive of ${image.reference}`)
          return {
            ...image,
            layers: [...image.layers, { files: { 'etc/ssl/certs/ca-certificates.crt': { text: cert } } }],
          }
        }),
    }),
    async start(network) {
      address = network.gateway
      const config = join(folder, 'pebble.json')
      const listeners = {
        listenAddress: `${address}:${API_PORT}`,
        managementListenAddress: `${address}:${MANAGEMENT_PORT}`,
      }
      writeFileSync(
        config,
        JSON.stringify({ pebble: { ...listeners, certificate, privateKey, httpPort: 80, tlsPort: 443 } }),
      )
      const child = spawn(
        join(artifactDirectory(ARTIFACT_CACHE, pebble), 'root/usr/bin/pebble'),
        ['-config', config, '-dnsserver', `${address}:53`],
        // By default Pebble sleeps and rejects nonces at random.
        { env: { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0' }, stdio: ['ignore', 'pipe', 'pipe'] },
      )
      parts.defer(() => void child.kill())
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (log += chunk.toString()))
      await once(child, 'spawn')

      // Let's Encrypt has its directory at `/directory`, and Pebble at `/dir`.
      const proxy = createServer({ cert, key: readFileSync(privateKey) }, (incoming, response) => {
        const { method, headers, url } = incoming
        const target = { host: address, port: API_PORT, servername: HOST, ca: cert }
        const outgoing = request({ ...target, method, headers, path: url === '/directory' ? '/dir' : url }, (reply) =>
          reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
        )
        incoming.pipe(outgoing.on('error', () => response.destroy()))
      })
      await once(proxy.listen(443, address), 'listening')
      parts.defer(() => proxy.close().closeAllConnections())
      network.names.set(HOST, address)
    },
    async saveRoot() {
      const root = join(folder, 'root.crt')
      const direct = ['--noproxy', '*', '--resolve', `${HOST}:${MANAGEMENT_PORT}:${address}`, '--cacert', certificate]
      await runCommand('curl', '-fsS', ...direct, '--output', root, `https://${HOST}:${MANAGEMENT_PORT}/roots/0`)
      return root
    },
    log: () => log,
    [Symbol.asyncDispose]: () => parts.disposeAsync(),
  }
}
