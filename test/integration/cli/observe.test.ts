import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { journalOf } from '../../../runner/index.ts'
import { saveLogin } from '../../../sim/ssh/tailscaled.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import { type E2eEnvironment, e2eEnvironment, FILE } from '../../e2e/environment.ts'
import { exampleSite } from '../example-site.ts'
import { program } from '../programs/program.ts'
import { runningCluster } from './running-cluster.ts'
import { wideTest } from '../../support/breadth.ts'

const LAUNCHER = join(import.meta.dirname, '../../../bin/slipway.js')
const PATIENT = { timeout: 60_000, interval: 200 }
const OPEN_SCHEMA = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }

let site: E2eEnvironment
let cluster: Awaited<ReturnType<typeof runningCluster>>

beforeAll(async () => {
  site = await e2eEnvironment({ sops: true })
  cluster = await runningCluster(site, FILE, site.spec)
}, 300_000)
afterAll(async () => {
  cluster[Symbol.dispose]()
  await site[Symbol.asyncDispose]()
})

async function apply(object: object): Promise<void> {
  const { node } = site.world.hosts.host('cp-1')
  // A custom resource has to wait for its CRD.
  const attempt = async () => (await node!.cluster.kubectl(['apply', '-f', '-'], JSON.stringify(object))).stderr
  await expect.poll(attempt, PATIENT).toBe('')
}

/** The findings about the cluster itself, as `state about: what`. Every complaint must have a remedy. */
async function doctor(on = cluster, name = 'home'): Promise<string> {
  const findings = (await on.run('doctor', '--json')).json[0]!['findings'] as Finding[]
  const own = findings.filter(({ about }) => about.startsWith(`${name} `) || about === 'proxmox capacity')
  expect(own.filter(({ state, remedy }) => /problem|warning/.test(state) && !remedy)).toEqual([])
  return own.map(({ state, about, what }) => `${state} ${about.replace(`${name} `, '')}: ${what}`).join('\n')
}

test("status names a failing unit of the user's, and sync a suspended one", async () => {
  const { cluster: kube } = site.world.hosts.host('cp-1').node!
  const sourceRef = { kind: 'GitRepository', namespace: 'flux-system', name: 'flux-system' }
  const unit = (suspend: boolean) => ({
    apiVersion: 'kustomize.toolkit.fluxcd.io/v1',
    kind: 'Kustomization',
    metadata: { namespace: 'default', name: 'wiki' },
    spec: { interval: '1m', path: './missing', prune: true, sourceRef, suspend },
  })
  await apply(unit(false))
  onTestFinished(async () => void (await kube.kubectl(['-n', 'default', 'delete', 'kustomization', 'wiki'], '')))
  await expect
    .poll(async () => (await cluster.run('status')).out, PATIENT)
    .toMatch(/Flux \S+: failed at \w+: Kustomization default\/wiki: BuildFailed[^]*apart from what is noted above/)
  await apply(unit(true))
  expect(await cluster.run('sync', 'home')).toMatchObject({
    status: 1,
    out: expect.stringContaining('(not applied)\n  Kustomization default/wiki: Suspended\n'),
  })
})

test('status --pods lists the pods of all namespaces or of one', async () => {
  const all = await cluster.run('status', '--pods')
  expect(all.out).toMatch(/kube-system +kube-apiserver-cp-1 +1\/1 +Running +0 +\S+ +cp-1/)
  expect(all.status).toBe(0)
  const { json } = await cluster.run('status', '--pods', '-n', 'flux-system', '--json')
  const [{ pods }] = json[0]!['clusters'] as [{ pods: { namespace: string }[] }]
  expect(new Set(pods.map(({ namespace }) => namespace))).toEqual(new Set(['flux-system']))
  expect(await cluster.run('status', '--pods', '-n', 'typo', '--json')).toMatchObject({
    status: 1,
    json: [{ clusters: [{ problems: [{ code: 'cli.option' }] }] }],
  })
})

test.each([
  ['--watch', 'needs an interactive terminal'],
  ['-n default', 'needs --pods or --watch'],
  ['--pods -n ../nodes', 'is not a namespace name'],
  ['--pods --database app.db', 'no record of pods'],
])('status %s is rejected', async (flags, message) => {
  const { status, err } = await cluster.run('status', ...flags.split(' '))
  expect(err).toContain(message)
  expect(status).toBe(1)
})

test('doctor passes a healthy cluster without changing a host', async () => {
  const mutations = () => ['cp-1', 'w-1'].map((name) => site.world.hosts.host(name).mutations.length)
  const before = mutations()
  expect((await doctor()).split('\n').map((line) => line.split(':')[0])).toEqual([
    ...['proxmox capacity', 'nodes', 'services', 'ports', 'certificates', 'GitOps', 'SOPS'].map(
      (name) => `fine ${name}`,
    ),
    // Its spec takes none.
    'warning backups',
  ])
  expect(mutations()).toEqual(before)
})

test('doctor still checks the hosts when the API is down', async () => {
  const { hosts } = site.world
  await hosts.runAsRoot('w-1', 'systemctl stop kubelet')
  await hosts.runAsRoot('cp-1', 'mv /etc/kubernetes/manifests/kube-apiserver.yaml /root/')
  const { cluster: control } = hosts.host('cp-1').node!
  control.staticPods('cp-1', 'stopped')
  const found = await doctor()
  control.staticPods('cp-1', 'running')
  await hosts.runAsRoot('cp-1', 'mv /root/kube-apiserver.yaml /etc/kubernetes/manifests/')
  await hosts.runAsRoot('w-1', 'systemctl start kubelet')
  expect(found).toContain('problem services: kubelet is inactive on w-1')
  expect(found).toContain('problem ports: cp-1 cannot connect to w-1:10250 (kubelet)')
  expect(found).toContain('problem ports: w-2 cannot connect to cp-1:6443 (API)')
  expect(found).toContain('problem API: ')
})

/** Runs `status --watch` in a tmux server of its own, and records whether it restores the terminal's modes. */
function watch() {
  const socket = crypto.randomUUID().slice(0, 8)
  const tmux = (...argv: readonly string[]): string =>
    execFileSync(program('tmux'), ['-u', '-f', '/dev/null', '-S', join(cluster.folder, `tmux-${socket}`), ...argv], {
      cwd: cluster.folder,
      encoding: 'utf8',
    })
  writeFileSync(
    join(cluster.folder, 'watch.sh'),
    `echo earlier output; modes=$(stty -g)
'${process.execPath}' '${LAUNCHER}' status --watch ${cluster.globals.join(' ')}
echo "exit $?"; [ "$modes" = "$(stty -g)" ] && echo modes restored; read -r _\n`,
  )
  tmux('new-session', '-d', '-x', '110', '-y', '32', 'bash watch.sh')
  onTestFinished(() => void tmux('kill-server'))
  const screen = (): string => tmux('capture-pane', '-p')
  return {
    tmux,
    screen,
    keys: (...keys: readonly string[]) => tmux('send-keys', ...keys),
    shows: async (pattern: RegExp | string) => {
      await expect.poll(screen, PATIENT).toMatch(pattern)
    },
  }
}

test('status --watch shows the cluster, and survives hostile text, a resize and a lost API', async () => {
  const { tmux, screen, keys, shows } = watch()
  await shows('Nodes 3/3 ready (no usage: the metrics API is not available)')
  expect(screen()).toMatch(/Flux: ready at [0-9a-f]{7}\nJob: \d+ steps done/)
  expect(screen()).toMatch(/kubernetes +kube-system +healthy/)

  await apply({
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'nodes.metrics.k8s.io' },
    spec: {
      group: 'metrics.k8s.io',
      scope: 'Cluster',
      names: { plural: 'nodes', singular: 'nodemetrics', kind: 'NodeMetrics' },
      versions: [{ name: 'v1beta1', served: true, storage: true, schema: { openAPIV3Schema: OPEN_SCHEMA } }],
    },
  })
  const usage = { cpu: '1000000000n', memory: '1048576Ki' }
  await apply({ apiVersion: 'metrics.k8s.io/v1beta1', kind: 'NodeMetrics', metadata: { name: 'cp-1' }, usage })
  await apply({
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: 'hostile', namespace: 'default' },
    involvedObject: { kind: 'Pod', name: 'web', namespace: 'default' },
    type: 'Warning',
    reason: 'BackOff',
    lastTimestamp: '2099-01-01T00:00:00Z',
    message: `\u001B]2;injected\u0007\u001B[2J\n${'long '.repeat(40)}last-word`,
  })
  const at = new Date().toISOString()
  await journalOf(site.keys).record({ at, job: 'j-2', cluster: 'home', step: 'drain-node/w-1', kind: 'intent' })
  await journalOf(site.keys).record({ at, job: 'j-3', cluster: 'other', step: 'drain-node/x-1', kind: 'intent' })
  keys('r')
  await shows(/cp-1 +Ready .* 50% .* \d+%[^]*Warning +BackOff +pod\/web/)
  await shows('Job: running drain-node/w-1')

  keys('Down')
  await shows(/> +w-1 /)
  keys('Left', 'Enter')
  await shows(/message: \\u\{1b\}\]2;injected[^]*last-word/)
  expect(tmux('display-message', '-p', '#{pane_title}')).not.toContain('injected')
  keys('Enter', 'Left')
  await shows('▶ Pods')

  tmux('resize-window', '-x', '60', '-y', '12')
  await shows(/^home: updated.*\n(?:.*\n){10}q quit.*\n$/)
  tmux('resize-window', '-x', '80', '-y', '24')
  await shows(/^home: updated.*\n(?:.*\n){22}q quit.*\n$/)

  const { cluster: control } = site.world.hosts.host('cp-1').node!
  control.staticPods('cp-1', 'stopped')
  keys('r')
  await shows(/Cannot read the cluster, retrying[^]*cp-1 +Ready/)
  control.staticPods('cp-1', 'running')
  await shows(/^home: updated.*\nFlux/)

  keys('q')
  await shows(/^earlier output\nexit 0\nmodes restored\n+$/)
  expect(tmux('display-message', '-p', '#{alternate_on} #{cursor_flag}')).toBe('0 1\n')
})

test('status --watch restores the terminal after Ctrl-C', async () => {
  const { screen, keys, shows } = watch()
  await shows('q quit')
  await shows('Nodes ')
  keys('C-c')
  await expect.poll(screen, PATIENT).toMatch(/^earlier output\nexit 0\nmodes restored\n+$/)
})

wideTest('doctor checks the tailnet and the GPUs of a K3s cluster', async () => {
  await using k3s = await exampleSite({
    name: 'd-k3s-tailnet',
    host: () => ({ os: 'ubuntu-24.04', tailscale: true }),
    prepare({ world: { hosts } }, { machines }) {
      for (const { name, address } of machines) {
        const login = hosts.tailnet.register(name, hosts.tailnet.newKey())
        if ('refused' in login) throw new Error(login.refused)
        hosts.tailnet.move(name, address)
        saveLogin(hosts.host(name), { ...login, wantRunning: true })
      }
    },
  })
  using checkout = await runningCluster(k3s, k3s.file, k3s.text)
  const healthy = await doctor(checkout, 'd-k3s-tailnet')
  expect(healthy).toMatch(/^fine nodes.*\nfine tailnet.*\nfine services: active: k3s, k3s-agent\nfine ports/)
  // The simulator runs no GPU operator.
  expect(healthy).toContain('problem GPUs: allocatable: 0 of 4 on gpu-box')

  await k3s.world.hosts.crash('laptop')
  k3s.world.hosts.tailnet.move('gpu-box', '100.101.1.9')
  const broken = await doctor(checkout, 'd-k3s-tailnet')
  expect(broken).toContain('warning nodes: laptop is unreachable over SSH')
  expect(broken).toContain('problem tailnet: gpu-box has tailnet address 100.101.1.9, but its node uses 100.101.1.3')
})
