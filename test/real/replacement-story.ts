// What the stories that replace machines share: a pull request whose run is interrupted, and clients that measure gaps.
import { readFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { expect } from 'vitest'
import { localPath } from '../../lab/artifacts/local-path.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { starterPolicy } from '../../templates/starters/repository.ts'
import type { ComponentCluster } from './component-cluster.ts'
import { type DatabaseClient, startWriter, type Writer } from './database-clients.ts'
import { FILE, REPOSITORY } from './environment.ts'
import { type Fault, watchFor } from './faults.ts'
import { mergeWhenChecked, propose } from './proposals.ts'
import { stepTimings } from './step-timings.ts'
import { SERVE } from './traffic.ts'

const REQUEST_MS = 2_000
const PROBE_INTERVAL_MS = 250
const LEDGER_PORT = 30_080

export const LOCAL_PATH = {
  reference: `docker.io/rancher/local-path-provisioner:v${localPath.version}`,
  artifact: localPath,
  user: 'root',
} as const

/** The policy of a user who works alone. */
export const ONE_APPROVAL = { 'slipway.policy.yaml': starterPolicy(1).replace('coolingOff: 10m', 'coolingOff: 0s') }

/** The spec in the checkout. */
export const currentSpec = ({ checkout }: ComponentCluster): string => readFileSync(join(checkout.folder, FILE), 'utf8')

/**
 * Opens a pull request with what the commands changed, merges it, approves its run if that waits, and expects it to be done.
 * @param killAt - Where the runner is killed and started again.
 * @param objects - The plan must name these, because facts that are a minute old can predate a new volume or budget.
 * @returns the plan's comment and the run's.
 */
export async function applyCommands(
  cluster: ComponentCluster,
  branch: string,
  commands: string,
  killAt?: Pick<Fault, 'step' | 'afterMs'>,
  objects: readonly string[] = [],
): Promise<{ readonly plan: string; readonly run: string }> {
  const { site, checkout } = cluster
  const pull = await propose(cluster, branch, commands)
  const namesAll = (body: string): boolean => objects.every((name) => body.includes(name))
  if (!namesAll(await site.plan(pull))) await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway plan')
  const plan = await cluster.until('the plan', async () => {
    const body = await site.plan(pull)
    expect(body).toSatisfy(namesAll)
    return body
  })
  console.log(plan)
  const faults: readonly Fault[] = killAt === undefined ? [] : [{ ...killAt, what: 'runner', when: 'intent' }]
  const watch = watchFor(site, faults)
  await mergeWhenChecked(cluster, pull)
  const first = await watch.meanwhile(site.run(pull, (body) => /### .*: (waiting|done|failed|refused)/.test(body)))
  if (/### .*: waiting/.test(first)) {
    console.log(first)
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  }
  const run = await watch.meanwhile(site.run(pull))
  console.log(`${run}\n${stepTimings(site)}`)
  expect(run).toContain('### `home`: done')
  expect(await watch.end()).toEqual(faults)
  await checkout.run('git switch --quiet main && git pull --quiet')
  expect(await site.stepsLeft(currentSpec(cluster))).toEqual([])
  return { plan, run }
}

/** Resolves to whether an API server is ready at this address. */
export function isApiReady(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const options = { agent: false, rejectUnauthorized: false, signal: AbortSignal.timeout(REQUEST_MS) }
    get(`https://${host}:6443/readyz`, options, (response) => resolve(response.resume().statusCode === 200)).once(
      'error',
      () => resolve(false),
    )
  })
}

/** Measures the longest time in which the API is ready at none of these addresses. */
export function watchApi(...hosts: readonly string[]): Disposable & { longestGapSeconds(): number } {
  let [last, gap] = [performance.now(), 0]
  const measure = (): number => (gap = Math.max(gap, performance.now() - last))
  const probe = async (host: string): Promise<void> => {
    if (!(await isApiReady(host))) return
    measure()
    last = performance.now()
  }
  const timer = setInterval(() => hosts.forEach((host) => void probe(host)), PROBE_INTERVAL_MS)
  return { longestGapSeconds: () => Math.round(measure() / 100) / 10, [Symbol.dispose]: () => clearInterval(timer) }
}

/**
 * An app that appends each request's number to a file before it responds.
 * @param node - Where it starts. The preference does not keep it there.
 */
export const ledgerApp = (node: string): string => `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ledger, namespace: default }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ledger, namespace: default }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: ledger } }
  template:
    metadata: { labels: { app: ledger } }
    spec:
      affinity: { nodeAffinity: ${preferring(node)} }
      containers:
        - name: ledger
          image: docker.io/library/busybox:1.35.0
          command:
            - sh
            - -c
            - |
              mkdir -p /tmp/cgi-bin
              cat > /tmp/cgi-bin/log <<'CGI'
              #!/bin/sh
              set -e
              [ -z "$QUERY_STRING" ] || echo "$QUERY_STRING" >> /data/log
              printf 'Content-Type: text/plain\\r\\n\\r\\n'
              cat /data/log
              CGI
              chmod +x /tmp/cgi-bin/log
              ${SERVE}
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 }
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: ledger } }]
---
apiVersion: v1
kind: Service
metadata: { name: ledger, namespace: default }
spec: { type: NodePort, selector: { app: ledger }, ports: [{ port: 8080, nodePort: ${LEDGER_PORT} }] }
`

export function preferring(node: string): string {
  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] }
  return JSON.stringify({ preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] })
}

/** Sends each request to all of these nodes, because any of them may leave. */
export function ledgerClient(...hosts: readonly string[]): DatabaseClient {
  const request = async (host: string, query: string): Promise<readonly number[]> => {
    const response = await fetch(`http://${host}:${LEDGER_PORT}/cgi-bin/log?${query}`, {
      signal: AbortSignal.timeout(REQUEST_MS),
    })
    const lines = (await response.text()).split('\n')
    if (!response.ok || !lines.includes(query)) throw new Error(`${host} did not store ${query}: ${response.status}`)
    return lines.map(Number)
  }
  const send = (query: string): Promise<readonly number[]> => Promise.any(hosts.map((host) => request(host, query)))
  return { append: async (_, value) => void (await send(String(value))), read: () => send('') }
}

export interface Client extends AsyncDisposable {
  /** Waits for a new write, reports the longest gap, and returns the acknowledged writes that the app does not have. */
  lostWrites(): Promise<readonly number[]>
}

/** Resolves once the app has acknowledged a write. The gap counts from there. */
export async function keepWriting(
  cluster: ComponentCluster,
  name: string,
  client: DatabaseClient,
  password = '',
): Promise<Client> {
  await cluster.until(`the first write to ${name}`, () => client.append(password, 0), 300)
  const writer: Writer = startWriter(client, async () => password)
  return {
    async lostWrites() {
      const before = writer.acknowledged.length
      await cluster.until(`a new write to ${name}`, () => expect(writer.acknowledged.length).toBeGreaterThan(before))
      const acknowledged = [...writer.acknowledged]
      const stored = new Set(await cluster.until(`the content of ${name}`, () => client.read(password)))
      console.log(`${name}: ${acknowledged.length} writes, longest gap ${writer.longestGapSeconds.toFixed(1)} s`)
      return acknowledged.filter((value) => !stored.has(value))
    },
    [Symbol.asyncDispose]: async () => writer[Symbol.asyncDispose](),
  }
}

/** An administrator's key, for `authorizedKeys`. */
export async function openAdminKey({ checkout }: ComponentCluster, name: string) {
  const { privateKey, publicKey } = await newSshKey(name)
  checkout.put(`../${name}.key`, privateKey)
  const options = `-F none -i ../${name}.key -o IdentitiesOnly=yes -o BatchMode=yes -o UserKnownHostsFile=../${name}.hosts -o StrictHostKeyChecking=accept-new`
  return {
    publicKey: publicKey.trim(),
    /** `root` if the key gives root on the machine, or else the error of `ssh`. */
    logIn: async (address: string): Promise<string> =>
      (await checkout.run(`ssh ${options} -o LogLevel=error slipway@${address} sudo whoami || true`)).trim(),
  }
}
