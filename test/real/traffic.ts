import { setTimeout as sleep } from 'node:timers/promises'

/** Connectivity between nodes, as seen from a pod on each. */
export interface Traffic {
  readonly nodes: readonly string[]
  /** `a>b`: a pod on node a fetched the page of the pod on node b by its IP address. */
  readonly byAddress: readonly string[]
  /** The nodes whose pod fetched a page by service name, which tests DNS and the service proxy. */
  readonly byName: readonly string[]
}

/**
 * A new Service reaches all proxies within seconds, or longer on a busy machine. A restored control plane also lists
 * stale pods until their kubelets report.
 */
const TIMEOUT_MS = 90_000
const AGAIN_MS = 3_000

/** Exits on SIGTERM. A web server running as PID 1 would ignore it and delay the machine's shutdown. */
export const SERVE = 'httpd -p 8080 -h /tmp; trap exit TERM; while true; do sleep 3600 & wait; done'

/** busybox 1.35 comes from the local registry like every other image. */
const OBJECTS = `apiVersion: apps/v1
kind: DaemonSet
metadata: { name: web, namespace: default }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      tolerations: [{ operator: Exists }]
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: docker.io/library/busybox:1.35.0
          command: [sh, -c, 'echo "$NODE" > /tmp/index.html; ${SERVE}']
          env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1 }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: default }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
`

/**
 * Runs a small web server on every node and requests each from each.
 * @param run - Runs a script as root on a control plane.
 */
export async function traffic(run: (script: string) => Promise<string>): Promise<Traffic> {
  await run(`${KUBECTL} apply -f - <<'EOF'\n${OBJECTS}EOF\n${KUBECTL} rollout status ds/web --timeout=110s`)
  const end = Date.now() + TIMEOUT_MS
  for (;;) {
    const { nodes, byAddress, byName } = await look(run)
    const whole = byAddress.length === nodes.length ** 2 && byName.length === nodes.length
    if (whole || Date.now() > end) return { nodes, byAddress, byName }
    await sleep(AGAIN_MS)
  }
}

async function look(run: (script: string) => Promise<string>): Promise<Traffic> {
  const pods = (
    JSON.parse(await run(`${KUBECTL} get pods -l app=web -o json`)) as {
      readonly items: readonly {
        readonly metadata: { readonly name: string; readonly deletionTimestamp?: string }
        readonly spec: { readonly nodeName: string }
        readonly status: { readonly podIP?: string }
      }[]
    }
  ).items.filter(({ metadata }) => metadata.deletionTimestamp === undefined)
  const get = (url: string): string => `echo "$(timeout 5 wget -qO- ${url})"`
  const gets = [
    ...pods.map(({ status }) => get(`http://${status.podIP}:8080/`)),
    get('http://web.default.svc.cluster.local/'),
  ]
  const answers = await Promise.all(
    pods.map(({ metadata }) =>
      run(`${KUBECTL} exec ${metadata.name} -- sh -c '${gets.join('; ')}' 2>/dev/null || true`),
    ),
  )
  const nodes = pods.map(({ spec }) => spec.nodeName)
  const byAddress: string[] = []
  const byName: string[] = []
  for (const [n, from] of nodes.entries()) {
    const lines = answers[n]!.split('\n').map((line) => line.trim())
    byAddress.push(...nodes.filter((to, m) => lines[m] === to).map((to) => `${from}>${to}`))
    if (nodes.includes(lines[nodes.length] ?? '')) byName.push(from)
  }
  return { nodes: nodes.sort(), byAddress: byAddress.sort(), byName: byName.sort() }
}

/** The result of {@link traffic} for healthy nodes with these names. */
export function allTraffic(...nodes: readonly string[]): Traffic {
  return { nodes, byAddress: nodes.flatMap((from) => nodes.map((to) => `${from}>${to}`)), byName: nodes }
}

const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
