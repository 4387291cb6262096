import { expect, test } from 'vitest'
import { readKubeconfig } from '../../../../../runner/clients/kubeconfig.ts'
import { formerControlPlanes } from '../../../../../runner/facts/former-hosts.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { type Facts, noFacts } from '../../../../../src/core/model/facts.ts'
import type { PlannedStep } from '../../../../../src/core/model/step.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { newAgeKey } from '../../../../../src/secrets/age.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { ALL } from '../../../../support/wide-run.ts'
import { CP_1, K3S_TOKEN, only, simulatedSite, type Site, W_1 } from '../../../../unit/runner/simulated-site.ts'

const MEMBERSHIP = '/etc/rancher/k3s/config.yaml.d/50-slipway.yaml'
const SERVERS = ['cp-1', 'cp-2', 'cp-3']
const KILLED_AFTER = ['join-k3s/cp-2', 'switch-k3s-endpoint/w-1']

type Edit = (text: string) => string

/** The site's spec with only these machines. All that are named `cp-…` are servers. */
const specWith =
  (names: readonly string[], endpoint?: string): Edit =>
  (text) =>
    text
      .replace('gitops: { engine: flux }', 'gitops: none')
      .replace(/^ {2}endpoint: .*\n/m, endpoint === undefined ? '' : `  endpoint: ${endpoint}\n`)
      .replaceAll(/(name: cp-\d\n +role:) worker/g, '$1 control-plane')
      .replaceAll(/^ {4}- name: (\S+)\n(?: {6}.*\n)+/gm, (entry, name: string) => (names.includes(name) ? entry : ''))

const spare = (number: number) => ({ name: `cp-${number}`, address: `10.4.0.1${number}`, role: 'worker' }) as const

/** A runner that keeps its facts from one run to the next. */
function runnerOf(site: Site) {
  let facts: Facts | undefined
  async function plan(edit: Edit) {
    const { hands } = site.changed(edit)
    facts = await gatherFacts(hands.spec, hands, facts)
    const lan: Lan = { ...hands, leavingControlPlanes: () => formerControlPlanes(hands.spec, facts) }
    const made = planCluster(hands.spec, blueprint(hands.spec), facts)
    return { ...made, steps: made.plan?.steps ?? [], lan }
  }
  async function run(made: Awaited<ReturnType<typeof plan>>, selected?: (step: PlannedStep) => boolean) {
    expect(made.problems).toEqual([])
    const { outcome, done } = await site.run(made.plan!, selected, made.lan)
    expect(outcome).toEqual({ outcome: 'succeeded' })
    return done.flatMap((line) => /^(?!await-)(\S+) applied$/.exec(line)?.[1] ?? [])
  }
  /** Returns the steps that changed something. Nothing is left to plan afterwards. */
  async function apply(edit: Edit) {
    const applied = await run(await plan(edit))
    expect(await plan(edit)).toMatchObject({ steps: [], problems: [] })
    return applied
  }
  /** As `apply`, but the runner is killed and plans again: in the wide run, after each step. */
  async function applyInterrupted(edit: Edit) {
    const [applied, started] = [[] as string[], new Set<string>()]
    for (;;) {
      const made = await plan(edit)
      const next = made.steps.find(({ id }) => !started.has(id) && (ALL || KILLED_AFTER.includes(id)))
      if (next === undefined) return [...applied, ...(await apply(edit))]
      started.add(next.id)
      applied.push(...(await run(made, (step) => made.steps.indexOf(step) <= made.steps.indexOf(next))))
    }
  }
  return { plan, run, apply, applyInterrupted }
}

const members = ({ world }: Site) => world.kube.clusters.flatMap((one) => one.etcdMembers().map(({ name }) => name))
const restarts = ({ world }: Site, name: string) =>
  world.hosts.mutations(name).filter((what) => what.startsWith('systemctl restart k3s')).length

/** The server URLs of the runner and of these nodes. */
function urls({ world, keys }: Site, names: readonly string[]) {
  const configured = names.map((name) => /^server: (.*)$/m.exec(world.hosts.readFile(name, MEMBERSHIP) ?? '')?.[1])
  return [...new Set([readKubeconfig(keys.kubeconfig()!).server, ...configured])]
}

test('replaces the only server, grows to three behind kube-vip, and moves to another virtual IP', async () => {
  const { recipient } = await newAgeKey()
  await using site = await simulatedSite({
    machines: [CP_1, spare(2), spare(3), W_1],
    kubernetes: '{ distribution: k3s, version: 1.36, firewall: managed }',
    cni: '{ kind: flannel }',
    endpoint: '{ address: 10.4.0.11 }',
    more: `backup: { etcd: { recipients: [${recipient}] } }`,
    prepared: false,
  })
  const { hosts, lan } = site.world
  const runner = runnerOf(site)
  await runner.apply(specWith(['cp-1', 'w-1']))
  const agentToken = site.keys.k3sAgentToken()
  // Only the leaving server knows the tokens, as after a manual rotation.
  site.keys.recordK3sToken('outdated')
  site.keys.recordK3sAgentToken(undefined)

  const replaced = specWith(['cp-2', 'w-1'])
  const applied = await runner.applyInterrupted(replaced)
  expect(applied.filter((id) => !/^(prepare-host|label-node|snapshot-etcd)/.test(id))).toEqual([
    'begin-endpoint-move/home',
    'admit-control-plane/cp-1',
    'join-k3s/cp-2',
    'switch-k3s-endpoint/cp-2',
    'switch-k3s-endpoint/w-1',
    'finish-endpoint-move/home',
    'drain-node/cp-1',
    'remove-node/cp-1',
  ])
  expect(kindsCoveredBy('test/integration/runner/distributions/k3s/endpoint.test.ts')).toEqual(['switch-k3s-endpoint'])
  expect(site.lan.backups.list().map(({ reason }) => reason)).toContain('before replacing cp-1')
  expect([members(site), urls(site, ['cp-2', 'w-1'])]).toEqual([['cp-2'], ['https://10.4.0.12:6443']])
  expect([await site.keys.k3sToken(), site.keys.k3sAgentToken()]).toEqual([K3S_TOKEN, agentToken])
  expect([restarts(site, 'cp-2'), restarts(site, 'w-1')]).toEqual([1, 2])

  // Without facts, a plan takes the successor for the server that creates the cluster.
  const { hands } = site.changed(replaced)
  const { plan: fromNothing } = planCluster(hands.spec, blueprint(hands.spec), noFacts('home'))
  site.keys.forgetKubeconfig()
  expect((await site.run(fromNothing!, only('init-k3s'), hands)).done).toEqual(['init-k3s/cp-2 applied'])
  expect([restarts(site, 'cp-2'), urls(site, ['cp-2'])]).toEqual([1, ['https://10.4.0.12:6443']])

  const all = [...SERVERS, 'w-1']
  expect((await runner.apply(specWith(all, '{ address: 10.4.0.10 }'))).join()).not.toContain('drain-node')
  expect([members(site), urls(site, all)]).toEqual([['cp-2', 'cp-1', 'cp-3'], ['https://10.4.0.10:6443']])

  const other = specWith(all, '{ address: 10.4.0.20 }')
  expect((await runner.plan(other)).problems).toMatchObject([{ code: 'plan.virtual-ip-changed' }])
  lan.name('k8s.home.example', '10.4.0.13')
  for (const name of all) await hosts.runAsRoot(name, 'echo 10.4.0.13 k8s.home.example >> /etc/hosts')
  const named = specWith(all, '{ address: k8s.home.example, managedBy: external }')
  expect((await runner.plan(named)).plan?.notes).toContainEqual(expect.stringContaining('keeps announcing 10.4.0.10'))
  await runner.apply(named)
  expect(urls(site, all)).toEqual(['https://k8s.home.example:6443'])
  await runner.apply(other)
  expect(urls(site, all)).toEqual(['https://10.4.0.20:6443'])
})

test('on a tailnet, three servers behind a load balancer replace the only one', async () => {
  await using site = await simulatedSite({
    machines: [CP_1, spare(2), spare(3), spare(4), W_1],
    kubernetes: '{ distribution: k3s, version: 1.36, tailnet: { connection: home-tailnet } }',
    cni: '{ kind: flannel }',
    tailscale: true,
    endpoint: '{ address: 10.4.0.11 }',
    prepared: false,
  })
  const { hosts, kube } = site.world
  site.useTailnetKey(hosts.tailnet.newKey())
  const runner = runnerOf(site)
  await runner.apply(specWith(['cp-1', 'w-1']))
  const cluster = kube.clusters[0]!
  const names = ['cp-2', 'cp-3', 'cp-4', 'w-1']
  const balanced = specWith(names, '{ address: 10.4.0.30, port: 8443, managedBy: external }')

  const stale = specWith(names, '{ address: 10.4.0.11, managedBy: external }')
  expect((await runner.plan(stale)).problems).toMatchObject([{ code: 'plan.endpoint-leaves', where: 'cp-1' }])

  // An agent that is switched forgets the servers that it knows.
  const made = await runner.plan(balanced)
  const switchAgent = async () =>
    (await site.run(made.plan!, ({ id }) => id === 'switch-k3s-endpoint/w-1', made.lan)).outcome
  const problem = { code: 'k3s.endpoint', what: expect.stringContaining('no route to host') as string }
  expect(await switchAgent()).toMatchObject({ failed: [{ problem }] })
  expect(urls(site, ['w-1'])).toEqual(['https://10.4.0.11:6443'])

  cluster.loadBalancer('10.4.0.30:8443', 'up')
  await runner.apply(balanced)
  expect([members(site), urls(site, names)]).toEqual([names.slice(0, 3), ['https://10.4.0.30:8443']])

  // A switch that was killed before the restart is finished.
  const before = restarts(site, 'w-1')
  hosts.writeFile('w-1', '/run/slipway-k3s-server', '')
  expect(await runner.apply(balanced)).toEqual(['switch-k3s-endpoint/w-1'])
  expect(restarts(site, 'w-1')).toBe(before + 1)

  // A working node with another endpoint is corrected without a restart.
  await hosts.runAsRoot('w-1', `sed -i s/10.4.0.30/10.4.0.31/ ${MEMBERSHIP}`)
  expect(await runner.apply(balanced)).toEqual(['switch-k3s-endpoint/w-1'])
  expect([restarts(site, 'w-1'), urls(site, names)]).toEqual([before + 1, ['https://10.4.0.30:8443']])

  // One that starts with it has no cached servers, and is restarted once it is corrected.
  await hosts.runAsRoot('w-1', `sed -i s/10.4.0.30/10.4.0.31/ ${MEMBERSHIP}; systemctl restart k3s-agent`)
  await expect.poll(async () => (await runner.plan(balanced)).steps[0]?.step).toMatchObject({ restart: true })
  expect(await runner.apply(balanced)).toEqual(['switch-k3s-endpoint/w-1'])
})
