import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { runCommand } from '../../lab/command.ts'
import { certManager } from '../../lab/components/cert-manager.ts'
import { metallb } from '../../lab/components/metallb.ts'
import { metricsServer } from '../../lab/components/metrics-server.ts'
import { pebble } from '../../lab/components/pebble.ts'
import { traefik } from '../../lab/components/traefik.ts'
import { parseClusterSpec } from '../../src/blueprint/spec.ts'
import { yamlDocument } from '../../src/core/gitops/manifest.ts'
import { hostRoute } from '../../templates/components/shared/routing.ts'
import { type AcmeServer, acmeServer } from './acme-server.ts'
import { missingForCi } from './artifact-cache.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { FILE } from './environment.ts'
import { codeBlocks } from './guide.ts'
import { expectUsage, missingForUsage } from './usage.ts'
import { skipWithout } from './prerequisites.ts'

const charts = {
  metallb: 'https://metallb.github.io/metallb',
  traefik: 'https://traefik.github.io/charts',
  'cert-manager': 'https://charts.jetstack.io',
  'metrics-server': 'https://kubernetes-sigs.github.io/metrics-server/',
}
const images = [metallb, traefik, metricsServer]
const missing = missingForComponents({ images: [...images, certManager], charts }) ?? missingForCi(pebble)

/** Served by the Ingress in the guide. */
const GUIDE_HOST = 'hello.example.org'
/** Served by the route that components with a `host` get, such as Grafana. */
const ROUTE_HOST = 'route.example.org'
/** In `cert-manager.certificates`. */
const LISTED_HOST = 'listed.example.org'
/** Served with a certificate from the cluster's own CA. */
const PRIVATE_HOST = 'private.example.org'
const WORKERS = ['w-1', 'w-2']
/** With two backends on each of two hops, this many responses in a row leave no dead one in use. */
const REQUESTS = 20
const CLUSTER_SECONDS = 600
/** curl's exit code for a certificate that it cannot verify. */
const CURL_UNTRUSTED = 60

/** One pod on each worker, which responds with the name of its node. */
const APP = `apiVersion: v1
kind: Namespace
metadata: { name: hello }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: hello, namespace: hello }
spec:
  selector: { matchLabels: { app: hello } }
  template:
    metadata: { labels: { app: hello } }
    spec:
      containers:
        - name: web
          image: docker.io/library/busybox:1.35.0
          command: [sh, -c, 'echo "hello from $NODE" > /tmp/index.html; exec httpd -f -p 8080 -h /tmp']
          env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
---
apiVersion: v1
kind: Service
metadata: { name: hello, namespace: hello }
spec: { selector: { app: hello }, ports: [{ port: 80, targetPort: 8080 }] }
`

const ingress = (name: string, host: string, annotations: string): string => `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: ${name}, namespace: hello, annotations: { ${annotations} } }
spec:
  tls: [{ hosts: [${host}], secretName: ${name} }]
  rules:
    - host: ${host}
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: hello, port: { number: 80 } } } }] }
`

/** No component with a `host` runs in the lab, so their route is rendered for the test's app. */
function componentRoute(text: string): string {
  const { spec, problems } = parseClusterSpec(text, FILE, {
    repository: { sshUrl: 'ssh://git@example.org/homelab.git', branch: 'main', knownHosts: [] },
  })
  if (spec === undefined) throw new Error(JSON.stringify(problems))
  return hostRoute(spec, { name: 'route', namespace: 'hello', host: ROUTE_HOST, service: 'hello', port: 80 })
    .flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
    .map((object) => yamlDocument(object))
    .join('---\n')
}

describe('the way into a cluster', skipWithout(missing), () => {
  let acme: AcmeServer
  let cluster: ComponentCluster
  let address: string
  let root: string

  beforeAll(async () => {
    acme = await acmeServer()
    cluster = await openComponentCluster({ images: [...images, acme.trustedBy(certManager)], charts })
    const { network } = cluster.site
    address = network.address(200)
    for (const host of [GUIDE_HOST, ROUTE_HOST, LISTED_HOST]) network.names.set(host, address)
    await acme.start(network)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return
    console.log(acme.log().split('\n').slice(-40).join('\n'))
    const kinds = 'clusterissuers,certificates,orders,challenges,ingresses,servicel2statuses'
    console.log(await cluster.kubectl('get', kinds, '-A', '-o', 'wide').catch(String))
    await cluster.explainFailure()
  })
  afterAll(async () => {
    await acme?.[Symbol.asyncDispose]()
    await cluster?.[Symbol.asyncDispose]()
  })

  /** A client on the LAN, outside the cluster. */
  const curl = (url: string, ...options: readonly string[]): Promise<string> =>
    runCommand('curl', '-fsS', '--max-time', '3', '--noproxy', '*', '--connect-to', `::${address}:`, ...options, url)
  const get = async (host: string, ca = root): Promise<string> =>
    (await curl(`https://${host}/`, '--cacert', ca)).trim()
  /** The worker whose MAC address this machine has learned for Traefik's address. */
  async function announcer(): Promise<string | undefined> {
    const neighbour = await runCommand('ip', 'neighbour', 'show', address)
    for (const name of WORKERS) {
      const machine = cluster.site.machine(name)
      if (machine.isOn && (await machine.interfaces())?.some(({ mac }) => neighbour.includes(`lladdr ${mac}`)))
        return name
    }
    return undefined
  }

  test('one pull request installs the components and publishes an app', async () => {
    const { network } = cluster.site
    const spec = cluster.spec(
      WORKERS.length,
      `  components:
    metallb: { addresses: [${network.address(200)}-${network.address(210)}] }
    traefik: { address: ${address}, replicas: 2 }
    cert-manager:
      issuer: { acme: letsencrypt-staging, email: ada@example.org, selfSigned: true }
      certificates: [{ name: listed, namespace: hello, dnsNames: [${LISTED_HOST}] }]
    ingress: { class: traefik, domain: example.org, issuer: letsencrypt-staging }
    metrics-server: { insecureKubeletTls: true }
`,
    )
    const guide = codeBlocks('publish-an-app.md', 'yaml').find((block) => block.includes('kind: Ingress')) ?? ''
    const applying = cluster.apply(spec, {
      'clusters/home/apps/hello.yaml': [
        APP,
        guide.replace('letsencrypt-prod', 'letsencrypt-staging'),
        componentRoute(spec),
        ingress('listed', LISTED_HOST, ''),
        ingress('private', PRIVATE_HOST, 'cert-manager.io/cluster-issuer: self-signed'),
      ].join('---\n'),
    })
    // This Service asks for an address before Traefik does. In `apps`, it would wait for the Middleware's CRD.
    const early = ['create', 'service', 'loadbalancer', 'early', '--tcp=80']
    await Promise.all([applying, cluster.until('the API', () => cluster.kubectl(...early), CLUSTER_SECONDS)])
    const addressOf = (namespace: string, name: string): Promise<string> =>
      cluster.kubectl('-n', namespace, 'get', 'service', name, '-o', 'jsonpath={.status..ip}')
    await cluster.until('two addresses', async () => {
      expect(await addressOf('traefik', 'traefik')).toBe(address)
      expect(await addressOf('default', 'early')).toBe(network.address(201))
    })
  })

  test('the app responds over HTTPS, with certificates from HTTP-01 challenges', async () => {
    root = await acme.saveRoot()
    for (const host of [GUIDE_HOST, ROUTE_HOST, LISTED_HOST]) {
      await cluster.until(`https://${host}`, async () => expect(await get(host)).toMatch(/^hello from w-[12]$/))
      expect(acme.log()).toContain(`Attempting to validate w/ HTTP: http://${host}:80/.well-known/acme-challenge/`)
    }
  })

  test("a client that trusts the cluster's own CA accepts its certificates", async () => {
    const ca = join(cluster.site.folder, 'cluster-ca.crt')
    await cluster.until(`https://${PRIVATE_HOST}`, async () => {
      const secret = ['-n', 'cert-manager', 'get', 'secret', 'self-signed-ca', '-o', 'jsonpath={.data.ca\\.crt}']
      writeFileSync(ca, Buffer.from(await cluster.kubectl(...secret), 'base64'))
      expect(await get(PRIVATE_HOST, ca)).toMatch(/^hello from/)
    })
    await expect(get(PRIVATE_HOST)).rejects.toMatchObject({ cause: { code: CURL_UNTRUSTED } })
  })

  test.each([GUIDE_HOST, ROUTE_HOST])('HTTP to %s is redirected to HTTPS', async (host) => {
    const format = ['--output', '/dev/null', '--write-out', '%{http_code} %{redirect_url}']
    expect(await curl(`http://${host}/page?a=1`, ...format)).toBe(`301 https://${host}/page?a=1`)
  })

  test('`slipway verify` passes', async () => {
    const output = await cluster.checkout.run('timeout 180 slipway verify home >&2')
    console.log(output)
    expect(output).toContain('is reachable from this machine')
    expect(output).toContain('5 of 5 chains are valid')
  })

  test('`status --watch` and the dashboard show usage and health', skipWithout(missingForUsage), async () => {
    expect.hasAssertions()
    await expectUsage(cluster, ['metallb', 'traefik', 'cert-manager', 'metrics-server'])
  })

  test('the address moves when its node loses power', async () => {
    await get(GUIDE_HOST)
    const first = await announcer()
    expect(WORKERS).toContain(first)
    const survivor = WORKERS.find((name) => name !== first)
    await cluster.site.machine(first!).cutPower()
    await cluster.until('the address to move', async () => {
      await get(GUIDE_HOST).catch(() => undefined)
      expect(await announcer()).toBe(survivor)
    })
    await cluster.until('every request to succeed', async () => {
      for (let sent = 0; sent < REQUESTS; sent++) expect(await get(GUIDE_HOST)).toBe(`hello from ${survivor}`)
    })
  })
})
