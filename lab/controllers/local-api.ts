import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { join } from 'node:path'
import { runCommandWith } from '../command.ts'
import { freePorts } from '../free-ports.ts'
import { startProcess, type LocalProcess } from './local-process.ts'

/** Startup takes eight seconds on a busy host, and ten times as long during builds. */
const START_MS = 90_000
const POLL_INTERVAL_MS = 200
const RESPONSE_TIMEOUT_MS = 30_000
/** Validity of the certificates, which serve one run of the lab. */
const DAYS = '2'

export interface ApiResponse {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
}

/** A Kubernetes API without nodes: etcd, kube-apiserver and kube-controller-manager as host processes. */
export interface LocalApi extends AsyncDisposable {
  readonly host: string
  readonly port: number
  /** The admin kubeconfig, as kubeadm writes it: self-contained, with a client certificate. */
  readonly kubeconfig: string
  /** Sends a request as the admin. `body` is sent as JSON with the content type `type`. */
  call(method: string, path: string, body?: unknown, type?: string): Promise<ApiResponse>
}

/** Paths of the binaries. */
export interface ApiBinaries {
  readonly etcd: string
  readonly 'kube-apiserver': string
  readonly 'kube-controller-manager': string
}

/**
 * @param address - Where the API listens; etcd and the controller manager listen on loopback.
 * @param folder - Certificates, data and logs.
 */
export async function openLocalApi(address: string, folder: string, programs: ApiBinaries): Promise<LocalApi> {
  const parts = new AsyncDisposableStack()
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    await certificates(folder, address)
    const [clients, peers, kcm] = await freePorts('127.0.0.1', 3)
    const [port] = await freePorts(address, 1)
    const at = (name: string): string => join(folder, name)
    const start = (name: string, command: readonly string[]): LocalProcess =>
      parts.use(startProcess(name, command, { folder }))
    start('etcd', [
      programs.etcd,
      '--name=lab',
      `--data-dir=${at('data')}`,
      // The data is discarded with the lab.
      '--unsafe-no-fsync',
      `--listen-client-urls=http://127.0.0.1:${clients}`,
      `--advertise-client-urls=http://127.0.0.1:${clients}`,
      `--listen-peer-urls=http://127.0.0.1:${peers}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${peers}`,
      `--initial-cluster=lab=http://127.0.0.1:${peers}`,
    ])
    const server = start('kube-apiserver', [
      programs['kube-apiserver'],
      `--etcd-servers=http://127.0.0.1:${clients}`,
      `--bind-address=${address}`,
      `--secure-port=${port}`,
      `--client-ca-file=${at('ca.crt')}`,
      `--tls-cert-file=${at('server.crt')}`,
      `--tls-private-key-file=${at('server.key')}`,
      '--authorization-mode=Node,RBAC',
      '--allow-privileged=true',
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=10.96.0.0/16',
      '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
      `--service-account-key-file=${at('sa.pub')}`,
      `--service-account-signing-key-file=${at('sa.key')}`,
    ])
    const kubeconfig = kubeconfigOf(folder, address, port!)
    writeFileSync(at('kubeconfig'), kubeconfig, { mode: 0o600 })
    const call = caller(folder, address, port!)
    await until(server, async () => (await call('GET', '/readyz')).status === 200)
    const manager = start('kube-controller-manager', [
      programs['kube-controller-manager'],
      `--kubeconfig=${at('kubeconfig')}`,
      '--bind-address=127.0.0.1',
      `--secure-port=${kcm}`,
      `--cert-dir=${at('manager')}`,
      '--leader-elect=false',
      `--root-ca-file=${at('ca.crt')}`,
      `--service-account-private-key-file=${at('sa.key')}`,
      // The lab's nodes send no heartbeats.
      '--controllers=*,-node-lifecycle-controller,-taint-eviction-controller',
    ])
    await until(
      manager,
      async () => (await call('GET', '/api/v1/namespaces/default/serviceaccounts/default')).status === 200,
    )
    return { host: address, port: port!, kubeconfig, call, [Symbol.asyncDispose]: () => parts.disposeAsync() }
  } catch (error) {
    await parts.disposeAsync()
    throw error
  }
}

async function until(process: LocalProcess, true_: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + START_MS
  while (!(await true_().catch(() => false))) {
    if (process.exit() !== undefined || Date.now() > end)
      throw new Error(`${process.name} did not start. Last output:\n${process.logs()}`)
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
  }
}

/** Generates a CA, the server and admin certificates, and the service account signing key. */
async function certificates(folder: string, address: string): Promise<void> {
  const openssl = (words: string): Promise<string> => runCommandWith({ folder }, 'openssl', ...words.split(' '))
  const key = (name: string): Promise<string> => openssl(`ecparam -name prime256v1 -genkey -noout -out ${name}.key`)
  await key('ca')
  await openssl(`req -x509 -new -key ca.key -subj /CN=lab -days ${DAYS} -out ca.crt`)
  const names = ['kubernetes', 'kubernetes.default', 'kubernetes.default.svc', 'kubernetes.default.svc.cluster.local']
  const alternatives = [`IP:${address}`, ...names.map((name) => `DNS:${name}`)].join(',')
  for (const [name, subject, extensions] of [
    ['server', '/CN=kube-apiserver', `subjectAltName=${alternatives}\nextendedKeyUsage=serverAuth\n`],
    ['admin', '/O=system:masters/CN=kubernetes-admin', 'extendedKeyUsage=clientAuth\n'],
  ] as const) {
    await key(name)
    writeFileSync(join(folder, `${name}.ext`), extensions)
    await openssl(`req -new -key ${name}.key -subj ${subject} -out ${name}.csr`)
    await openssl(
      `x509 -req -in ${name}.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days ${DAYS} -extfile ${name}.ext -out ${name}.crt`,
    )
  }
  await openssl('genrsa -out sa.key 2048')
  await openssl('rsa -in sa.key -pubout -out sa.pub')
}

function kubeconfigOf(folder: string, address: string, port: number): string {
  const base64 = (name: string): string => readFileSync(join(folder, name)).toString('base64')
  return `apiVersion: v1
kind: Config
clusters:
- name: lab
  cluster: { server: 'https://${address}:${port}', certificate-authority-data: ${base64('ca.crt')} }
users:
- name: admin
  user: { client-certificate-data: ${base64('admin.crt')}, client-key-data: ${base64('admin.key')} }
contexts:
- name: lab
  context: { cluster: lab, user: admin }
current-context: lab
`
}

function caller(folder: string, host: string, port: number): LocalApi['call'] {
  const read = (name: string): Buffer => readFileSync(join(folder, name))
  const agent = new Agent({ keepAlive: true, ca: read('ca.crt'), cert: read('admin.crt'), key: read('admin.key') })
  return (method, path, body, type = 'application/json') =>
    new Promise((resolve, reject) => {
      const headers = { accept: 'application/json', 'x-request-id': randomUUID(), 'content-type': type }
      const sent = request({ host, port, method, path, agent, headers, timeout: RESPONSE_TIMEOUT_MS }, (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const text = Buffer.concat(chunks).toString('utf8')
          resolve({ status: response.statusCode ?? 0, body: text.startsWith('{') ? JSON.parse(text) : { text } })
        })
      })
      sent.on('timeout', () => sent.destroy(new Error(`${method} ${path}: no response`)))
      sent.on('error', reject)
      sent.end(body === undefined ? undefined : JSON.stringify(body))
    })
}
