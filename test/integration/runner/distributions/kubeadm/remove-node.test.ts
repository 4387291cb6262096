import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { conditionOf } from '../../../../../src/core/model/conditions.ts'
import type { Plan } from '../../../../../src/core/model/plan.ts'
import type { PlannedStep, Step } from '../../../../../src/core/model/step.ts'
import { claims } from '../../../../../runner/workflows/adopt.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import { targetOf } from '../../../../../runner/host/ssh-target.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { planCluster } from '../../../../../src/core/planner/plan-cluster.ts'
import { vm } from '../../../../unit/core/plan-spec.ts'
import { simulatedSite, CP_1, MIRROR_NOTES, only, W_1, type Site } from '../../../../unit/runner/simulated-site.ts'

const planned = (step: Step, id: string): PlannedStep => ({
  id,
  step,
  after: [],
  impact: 'drain',
  summary: '',
  uses: [],
})

test('drains and removes a worker, and a second run changes nothing', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host', 'init-control-plane', 'join-node'))
  const target = plan.steps.flatMap(({ id, step }) =>
    id === 'join-node/w-1' && step.kind === 'join-node' ? [step.target] : [],
  )[0]
  if (target === undefined) throw new Error('the plan has no join of w-1')
  const leaving: Plan = {
    ...plan,
    steps: [
      planned({ kind: 'drain-node', cluster: 'home', node: 'w-1', timeoutSeconds: 60 }, 'drain-node/w-1'),
      {
        ...planned({ kind: 'remove-node', cluster: 'home', node: 'w-1', role: 'worker', target }, 'remove-node/w-1'),
        after: ['drain-node/w-1'],
      },
    ],
  }
  await site.world.hosts.runAsRoot('w-1', 'echo earlier > /var/lib/slipway/restoring')
  expect((await site.run(leaving)).done).toEqual(['drain-node/w-1 applied', 'remove-node/w-1 applied'])
  expect(site.world.hosts.host('w-1').disk.names('/var/lib/slipway')).not.toContain('restoring')
  const nodes = await (await site.lan.kube()).list('v1', 'Node')
  expect(nodes.map(({ metadata }) => metadata.name)).toEqual(['cp-1'])
  expect(site.world.hosts.readFile('w-1', '/etc/kubernetes/kubelet.conf')).toBeUndefined()
  // Automatic updates and the host's own firewall are restored.
  const left = await site.world.hosts.runAsRoot(
    'w-1',
    'systemctl is-enabled apt-daily-upgrade.timer unattended-upgrades.service kubelet.service; ls /etc/slipway; apt-mark showhold',
  )
  expect(left.stdout).not.toMatch(/masked|kube/)
  expect((await site.run(leaving)).done).toEqual(['drain-node/w-1 already', 'remove-node/w-1 already'])
})

const ALONE = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'alone', namespace: 'default' },
  spec: { nodeName: 'w-1', containers: [{ name: 'alone', image: 'alone:1' }] },
}
const HA = {
  machines: [
    CP_1,
    { name: 'cp-2', address: '10.4.0.12', role: 'control-plane' as const },
    { name: 'cp-3', address: '10.4.0.13', role: 'control-plane' as const },
    W_1,
  ],
  endpoint: '{ address: 10.4.0.10, port: 6443, keptBy: external }',
}
const made = only('await-host', 'prepare-host', 'init-control-plane', 'apply-component', 'join-node', 'await-cluster')
const joined = only('await-host', 'prepare-host', 'init-control-plane', 'init-k3s', 'join-node', 'join-k3s')
const members = (site: Site) => site.world.kube.clusters[0]?.etcdMembers().map(({ name }) => name)
const failures = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped' ? outcome.failed.map(({ step, problem }) => `${step}: ${problem.code}`) : []
/** The spec without two machines. */
const without =
  (...names: readonly string[]) =>
  (text: string) =>
    names.reduce((left, name) => left.replace(new RegExp(`    - name: ${name}\\n(      .*\\n)*`), ''), text)

/** A LAN that records the scripts' standard input, which includes the certificate keys. */
function listening({ lan }: Site) {
  const certificateKeys = new Set<string>()
  const hands: typeof lan = {
    ...lan,
    remote: {
      ...lan.remote,
      async run(target, script, parameters, options) {
        for (const [, key] of (parameters['CONFIG'] ?? '').matchAll(/certificateKey: "?([0-9a-f]{64})/g))
          certificateKeys.add(key!)
        return lan.remote.run(target, script, parameters, options)
      },
    },
  }
  return { hands, certificateKeys }
}

/** A LAN that records etcd's members whenever a machine is reset. */
function watching({ lan }: Site, hands: typeof lan, look: () => readonly string[] | undefined) {
  const seen: string[] = []
  const remote: typeof lan.remote = {
    ...lan.remote,
    async run(target, script, parameters, options) {
      if (script.includes('kubeadm reset')) seen.push(`${target.machine}: ${look()?.join(' ')}`)
      return lan.remote.run(target, script, parameters, options)
    },
  }
  return { hands: { ...hands, remote }, seen }
}

/** Everything a run exposes: commands and processes on hosts, reported events and stored state. */
function readable({ world, folder }: Site, { events, outcome }: Awaited<ReturnType<Site['run']>>): string {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8', withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => readFileSync(join(entry.parentPath, entry.name), 'latin1'))
  return [
    ...world.hosts.commands().map(({ command }) => command),
    ...world.hosts.processes(),
    ...world.hosts.names().flatMap((name) => world.hosts.mutations(name)),
    JSON.stringify([events, outcome]),
    ...files,
  ].join('\n')
}

test('removes two of three control planes one at a time, each from etcd first', async () => {
  await using site = await simulatedSite(HA)
  const { hands, certificateKeys } = listening(site)
  const making = await site.run(site.firstPlan(), made, hands)
  expect(failures(making)).toEqual([])
  expect(certificateKeys.size).toBe(2)
  const read = readable(site, making)
  expect(read).toContain('join-node/cp-3')
  for (const key of certificateKeys) expect(read).not.toContain(key)
  expect(members(site)).toEqual(['cp-1', 'cp-2', 'cp-3'])
  const seen = await gatherFacts(site.spec, site.lan)
  const later = site.changed(without('cp-1', 'cp-3'))
  const { plan } = planCluster(later.hands.spec, blueprint(later.hands.spec), seen)
  const leaves = only('drain-node', 'remove-node')
  const watched = watching(site, later.hands, () => members(site))
  const first = await site.run(plan!, leaves, watched.hands)
  expect(failures(first)).toEqual([])
  // With two members, one alone has no quorum to remove the other.
  expect(watched.seen).toEqual(['cp-1: cp-2 cp-3', 'cp-3: cp-2'])
  expect(members(site)).toEqual(['cp-2'])
  for (const name of ['cp-1', 'cp-3']) {
    expect(site.world.hosts.mutations(name)).toContain('kubeadm reset')
    expect(site.world.hosts.readFile(name, '/etc/kubernetes/manifests/etcd.yaml')).toBeUndefined()
  }
  const nodes = await (await site.lan.kube()).list('v1', 'Node')
  expect(nodes.map(({ metadata }) => metadata.name)).toEqual(['cp-2', 'w-1'])
  expect((await site.run(plan!, only('remove-node'), later.hands)).done).toEqual([
    'remove-node/cp-1 already',
    'remove-node/cp-3 already',
  ])
})

test('resets a machine that is removed from the spec even if its Node was deleted', async () => {
  await using site = await simulatedSite()
  expect(failures(await site.run(site.firstPlan(), joined))).toEqual([])
  const seen = await gatherFacts(site.spec, site.lan)
  await (await site.lan.kube()).delete({ apiVersion: 'v1', kind: 'Node', name: 'w-1' })
  const { hands, plan: look } = site.changed(without('w-1'))
  const removals = only('remove-node')
  expect((await site.run((await look(seen)).plan!, removals, hands)).done).toEqual(['remove-node/w-1 applied'])
  expect(site.world.hosts.readFile('w-1', '/etc/kubernetes/kubelet.conf')).toBeUndefined()
  expect((await look(seen)).plan?.steps.filter(removals)).toEqual([])
})

test('does not reset a host that now belongs to another cluster, even with a leftover marker', async () => {
  await using site = await simulatedSite()
  expect(failures(await site.run(site.firstPlan(), joined))).toEqual([])
  const seen = await gatherFacts(site.spec, site.lan)
  const kube = await site.lan.kube()
  const { hands, plan: look } = site.changed(without('w-1'))
  const before = (await look(seen)).plan!
  const ending = site.changed((text) => text.replace('spec:\n', 'spec:\n  lifecycle: destroy\n'))
  const ended = (await ending.plan()).plan!
  const theirs = Buffer.from('-----BEGIN CERTIFICATE-----\nTheirs==\n-----END CERTIFICATE-----\n').toString('base64')
  const config = `clusters:\n- cluster:\n    certificate-authority-data: ${theirs}\n`
  site.world.hosts.writeFile('w-1', '/etc/kubernetes/kubelet.conf', config)
  // The plan predates the move, or the old Node still exists. The Node is deleted and the machine is untouched.
  expect((await site.run(before, only('remove-node'), hands)).done).toEqual(['remove-node/w-1 applied'])
  expect(await kube.get({ apiVersion: 'v1', kind: 'Node', name: 'w-1' })).toBeUndefined()
  expect((await look(seen)).plan?.steps.filter(only('remove-node'))).toEqual([])
  // Nor is it reset when the old cluster is destroyed with the machine still in its spec, or if it never had the
  // marker.
  expect((await ending.plan()).plan?.steps.map(({ id }) => id)).toEqual(['reset-host/cp-1'])
  const resets = await site.run(ended, ({ machine }) => machine === 'w-1', ending.hands)
  expect(resets.done).toEqual(['reset-host/w-1 already'])
  const claimed = await claims(site.lan, new AbortController().signal)
  expect(claimed.map(({ machine, state }) => `${machine} ${state}`)).toEqual(['cp-1 ours', 'w-1 other'])
  site.world.hosts.writeFile('w-1', '/var/lib/slipway/cluster', '')
  expect((await look(seen)).plan?.steps.filter(only('remove-node'))).toEqual([])
  expect(site.world.hosts.readFile('w-1', '/etc/kubernetes/kubelet.conf')).toBe(config)
})

test('removes a node without a reset if another host has its address', async () => {
  await using site = await simulatedSite()
  const plan = site.firstPlan()
  expect(failures(await site.run(plan, joined))).toEqual([])
  const [own, other] = ['w-1', 'cp-1'].map((name) =>
    targetOf(
      site.spec.machines.find((one) => one.name === name)!,
      site.lan,
    ),
  )
  const target = { ...own!, address: other!.address }
  const step = planned({ kind: 'remove-node', cluster: 'home', node: 'w-1', role: 'worker', target }, 'remove-node/w-1')
  expect((await site.run({ ...plan, steps: [step] })).done).toEqual(['remove-node/w-1 applied'])
  expect(site.world.hosts.mutations('cp-1')).not.toContain('kubeadm reset')
})

test('removes a lost control plane through another one, but changes nothing if two are lost', async () => {
  await using site = await simulatedSite(HA)
  expect(failures(await site.run(site.firstPlan(), made))).toEqual([])
  await site.world.hosts.crash('cp-1')
  const lost = (name: string): Plan => ({
    ...site.firstPlan(),
    steps: [
      planned({ kind: 'remove-node', cluster: 'home', node: name, role: 'control-plane' }, `remove-node/${name}`),
    ],
  })
  expect((await site.run(lost('cp-1'))).outcome).toEqual({ outcome: 'succeeded' })
  expect(members(site)).toEqual(['cp-2', 'cp-3'])
  await site.world.hosts.crash('cp-3')
  // One of two members is down, so the API is unreachable and nothing changes.
  expect(failures(await site.run(lost('cp-2')))).toEqual([expect.stringMatching(/^remove-node\/cp-2: /)])
  expect(members(site)).toEqual(['cp-2', 'cp-3'])
})

test.each(['{ distribution: kubeadm, version: 1.36.3 }', '{ distribution: k3s, version: 1.36.3+k3s1 }'])(
  'removes a machine that is still in the spec only if it is lost, not if its VM is hidden: %s',
  async (kubernetes) => {
    await using site = await simulatedSite({ kubernetes })
    expect(failures(await site.run(site.firstPlan(), joined))).toEqual([])
    const machines = site.spec.machines.map((machine) => (machine.name === 'w-1' ? vm('w-1') : machine))
    const hands = { ...site.lan, spec: { ...site.spec, machines } }
    const rebuild: Plan = {
      ...site.firstPlan(),
      steps: [planned({ kind: 'remove-node', cluster: 'home', node: 'w-1', role: 'worker' }, 'remove-node/w-1')],
    }
    const nodes = async () => (await (await site.lan.kube()).list('v1', 'Node')).map(({ metadata }) => metadata.name)
    expect(failures(await site.run(rebuild, undefined, hands))).toEqual(['remove-node/w-1: kube.node-alive'])
    expect(await nodes()).toEqual(['cp-1', 'w-1'])
    await site.world.hosts.crash('w-1')
    expect((await site.run(rebuild, undefined, hands)).outcome).toEqual({ outcome: 'succeeded' })
    expect(await nodes()).toEqual(['cp-1'])
  },
)

test('blocks a drain on a pod without a controller until the user deletes it', async () => {
  await using site = await simulatedSite()
  expect(failures(await site.run(site.firstPlan(), made))).toEqual([])
  const kube = await site.lan.kube()
  await kube.apply([ALONE])
  const drain: Plan = {
    ...site.firstPlan(),
    steps: [planned({ kind: 'drain-node', cluster: 'home', node: 'w-1', timeoutSeconds: 60 }, 'drain-node/w-1')],
  }
  const { outcome } = await site.run(drain)
  expect(outcome).toMatchObject({
    failed: [{ problem: { code: 'kube.drain-unmanaged', what: expect.stringContaining('default/alone') } }],
  })
  expect((await kube.get({ apiVersion: 'v1', kind: 'Node', name: 'w-1' }))?.['spec']).not.toMatchObject({
    unschedulable: true,
  })
  expect(await kube.get({ apiVersion: 'v1', kind: 'Pod', namespace: 'default', name: 'alone' })).toBeDefined()
  await kube.delete({ apiVersion: 'v1', kind: 'Pod', namespace: 'default', name: 'alone' })
  expect((await site.run(drain)).outcome).toEqual({ outcome: 'succeeded' })
})

test('does not wait for the pods of an unreachable worker', async () => {
  await using site = await simulatedSite()
  expect(failures(await site.run(site.firstPlan(), made))).toEqual([])
  const kube = await site.lan.kube()
  await kube.apply([ALONE])
  await site.world.hosts.crash('w-1')
  const silent = async () =>
    conditionOf(await kube.get({ apiVersion: 'v1', kind: 'Node', name: 'w-1' }), 'Ready')?.status === 'Unknown'
  await vi.waitUntil(silent, { timeout: 120_000 })
  const leaving: Plan = {
    ...site.firstPlan(),
    steps: [
      planned({ kind: 'drain-node', cluster: 'home', node: 'w-1', timeoutSeconds: 8 }, 'drain-node/w-1'),
      {
        ...planned({ kind: 'remove-node', cluster: 'home', node: 'w-1', role: 'worker' }, 'remove-node/w-1'),
        after: ['drain-node/w-1'],
      },
    ],
  }
  expect((await site.run(leaving)).outcome).toEqual({ outcome: 'succeeded' })
})

test('annotates nodes when they join, and older nodes on the next run', async () => {
  await using site = await simulatedSite()
  expect(failures(await site.run(site.firstPlan(), made))).toEqual([])
  const ours = async () =>
    Object.entries((await gatherFacts(site.spec, site.lan)).kubernetes!.nodes).flatMap(([name, node]) =>
      node.ours === true ? [name] : [],
    )
  expect(await ours()).toEqual(['cp-1', 'w-1'])
  const kube = await site.lan.kube()
  const unmark = (name: string) =>
    kube.patch({ apiVersion: 'v1', kind: 'Node', name }, { metadata: { annotations: { 'slipway.dev/owner': null } } })
  await Promise.all(['cp-1', 'w-1'].map(unmark))
  expect(await ours()).toEqual([])
  const smaller = site.changed(without('w-1'))
  expect((await smaller.plan()).plan?.notes).toEqual([expect.stringContaining('Node `w-1`'), ...MIRROR_NOTES])
  const waits = only('await-cluster')
  expect((await site.run(site.firstPlan(), waits)).done).toEqual(['await-cluster/home applied'])
  expect(await ours()).toEqual(['cp-1', 'w-1'])
  expect((await site.run(site.firstPlan(), waits)).done).toEqual(['await-cluster/home already'])
  expect((await smaller.plan()).plan?.steps.map(({ id }) => id)).toContain('remove-node/w-1')
})
