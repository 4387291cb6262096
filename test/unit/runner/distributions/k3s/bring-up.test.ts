import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { issue, readCa } from '../../../../../sim/kube/pki.ts'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { acceleratedClock } from '../../../../support/fast-clock.ts'
import {
  simulatedSite,
  CP_1,
  impatient,
  K3S_TOKEN,
  only,
  W_1,
  withoutRepository,
  type Site,
} from '../../simulated-site.ts'

const YEAR_MS = 366 * 86_400_000

const failures = ({ outcome }: Awaited<ReturnType<Site['run']>>) =>
  outcome.outcome === 'stopped'
    ? outcome.failed.map(({ step, problem }) => `${step}: ${problem.code} ${problem.what}`)
    : []

describe('a server and an agent', () => {
  let site: Site
  beforeAll(async () => {
    site = await simulatedSite({
      prepared: false,
      kubernetes: '{ distribution: k3s, version: 1.36 }',
      cni: '{ kind: flannel }',
    })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('form a cluster, with the token only in a file that only root can read', async () => {
    const { hosts } = site.world
    const plan = site.firstPlan()
    const { outcome, events, done } = await site.run(plan, withoutRepository)
    expect(failures({ outcome, events, done })).toEqual([])
    expect(done).toContain('init-k3s/cp-1 applied')
    expect(done).toContain('join-k3s/w-1 applied')
    const kube = await site.lan.kube()
    expect(await kube.version()).toBe('v1.36.4+k3s1')
    expect((await kube.list('v1', 'Node')).map(({ metadata }) => metadata.name).toSorted()).toEqual(['cp-1', 'w-1'])
    for (const name of ['cp-1', 'w-1']) {
      expect(hosts.mutations(name).filter((what) => what.startsWith('k3s'))).toHaveLength(1)
      const { stdout } = await hosts.runAsRoot(name, 'stat -c %a /etc/rancher/k3s/token /etc/rancher/k3s/config.yaml')
      expect(stdout).toBe('600\n600\n')
      expect(hosts.readFile(name, '/etc/rancher/k3s/config.yaml.d/50-slipway.yaml')).not.toContain(K3S_TOKEN)
    }
    for (const token of [K3S_TOKEN, site.keys.k3sAgentToken()!])
      expect(JSON.stringify([plan, events, hosts.commands(), hosts.processes()])).not.toContain(token)
  })

  test('a second pass changes nothing, and nothing is left to plan', async () => {
    const before = ['cp-1', 'w-1'].map((name) => site.world.hosts.mutations(name).length)
    const again = await site.run(site.firstPlan(), withoutRepository)
    expect(failures(again)).toEqual([])
    expect(again.done.filter((line) => line.endsWith(' applied'))).toEqual([])
    expect(['cp-1', 'w-1'].map((name) => site.world.hosts.mutations(name).length)).toEqual(before)
    const { plan, problems } = await site.changed((text) => text).plan()
    expect(problems).toEqual([])
    expect(plan?.steps.map(({ id }) => id)).toEqual(['point-engine/flux', 'await-cluster/home'])
  })

  test("a runner that lost its state recovers the cluster's token", async () => {
    let token = 'made-anew'
    let admin: string | undefined
    const keys = {
      ...site.lan.keys,
      kubeconfig: () => admin,
      recordKubeconfig: (text: string) => void (admin = text),
      k3sToken: async () => token,
      recordK3sToken: (found: string) => void (token = found),
    }
    const before = site.world.hosts.mutations('cp-1').length
    const ran = await site.run(site.firstPlan(), only('init-k3s'), { ...site.lan, keys })
    expect(failures(ran)).toEqual([])
    expect(token).toBe(K3S_TOKEN)
    expect(admin).toContain('certificate-authority-data')
    expect(site.world.hosts.mutations('cp-1').slice(before)).toEqual([])
  })

  test('the runner fetches the admin kubeconfig that K3s renewed before its own copy expires', async () => {
    const { pki } = site.world.kube.clusters[0]!
    const authority = await readCa(pki.get('/etc/kubernetes/pki/ca.crt')!, pki.get('/etc/kubernetes/pki/ca.key')!)
    const admin = { commonName: 'kubernetes-admin', organizations: ['system:masters'], usages: ['client'] as const }
    const { pem, keyPem } = await issue(authority, admin, Date.now() - YEAR_MS)
    const fresh = site.keys.kubeconfig()!
    const base64 = (text: string) => Buffer.from(text).toString('base64')
    site.keys.recordKubeconfig(
      fresh
        .replace(/(client-certificate-data: ).*/, `$1${base64(pem)}`)
        .replace(/(client-key-data: ).*/, `$1${base64(keyPem)}`),
    )
    await expect((await site.lan.kube()).list('v1', 'Node')).rejects.toThrow('Unauthorized')
    const { plan } = await site.changed((text) => text).plan()
    expect(plan?.steps.map(({ id }) => id)).toEqual(['point-engine/flux', 'await-cluster/home'])
    expect(site.keys.kubeconfig()).toBe(fresh)
  })

  test('an interrupted join is planned again although the Node already exists', async () => {
    await site.world.hosts.runAsRoot('w-1', 'mv /var/lib/slipway/joined /var/lib/slipway/making')
    const unchanged = site.changed((text) => text)
    const { plan } = await unchanged.plan()
    expect(plan?.steps.map(({ id }) => id)).toContain('join-k3s/w-1')
    expect(failures(await site.run(plan!, withoutRepository, unchanged.hands))).toEqual([])
    expect((await unchanged.plan()).plan?.steps.map(({ id }) => id)).not.toContain('join-k3s/w-1')
  })

  test('a changed server setting restarts only that server', async () => {
    const changed = site.changed((text) => text.replace('1.36 }', '1.36, disable: [traefik] }'))
    const { plan } = await changed.plan()
    expect(plan?.steps.filter(({ machine }) => machine !== undefined).map(({ id, impact }) => [id, impact])).toEqual([
      ['prepare-host/cp-1', 'restart'],
    ])
    expect(failures(await site.run(plan!, withoutRepository, changed.hands))).toEqual([])
    expect(site.world.hosts.mutations('cp-1').at(-1)).toBe('systemctl restart k3s.service')
  })

  test('a stopped server is started, unless a restore stopped it', async () => {
    const { hosts } = site.world
    const unchanged = site.changed((text) => text)
    const before = await gatherFacts(site.lan.spec, site.lan)
    expect(before.machines['cp-1']?.host).not.toHaveProperty('k3sStopped')
    await hosts.runAsRoot('cp-1', 'systemctl stop k3s.service')
    const { plan } = await unchanged.plan(before)
    expect(plan?.steps.map(({ id }) => id)).toEqual(['start-k3s/cp-1', 'await-cluster/home'])
    expect(kindsCoveredBy('test/unit/runner/distributions/k3s/bring-up.test.ts')).toEqual(['start-k3s'])
    const start = async () => (await site.run(plan!, only('start-k3s'))).done
    await hosts.runAsRoot('cp-1', 'echo earlier > /var/lib/slipway/restoring')
    expect(await start()).toEqual(['start-k3s/cp-1 already'])
    await hosts.runAsRoot('cp-1', 'rm /var/lib/slipway/restoring')
    expect(await start()).toEqual(['start-k3s/cp-1 applied'])
    expect(await start()).toEqual(['start-k3s/cp-1 already'])
    expect(await (await site.lan.kube()).version()).toBe('v1.36.4+k3s1')
  })

  test('the distribution and datastore are immutable', async () => {
    const codes = async (change: (text: string) => string) =>
      (await site.changed(change).plan()).problems.map(({ code }) => code)
    expect(await codes((text) => text.replace('1.36 }', '1.36, datastore: sqlite }'))).toEqual([
      'plan.datastore-changed',
    ])
    expect(
      await codes((text) => text.replace('distribution: k3s, version: 1.36', 'distribution: kubeadm, version: 1.36')),
    ).toContain('plan.distribution-changed')
  })

  test("destroying the cluster removes K3s and Slipway's state from the hosts", async () => {
    const ended = site.changed((text) => text.replace('spec:\n', 'spec:\n  lifecycle: destroy\n'))
    const { plan, problems } = await ended.plan()
    expect(problems).toEqual([])
    expect(plan?.steps.map(({ id }) => id).slice(0, 2)).toEqual(['reset-host/w-1', 'reset-host/cp-1'])
    expect(failures(await site.run(plan!, ({ step }) => step.kind === 'reset-host', ended.hands))).toEqual([])
    for (const name of ['cp-1', 'w-1']) {
      const { stdout } = await site.world.hosts.runAsRoot(
        name,
        'ls -d /usr/local/bin/k3s /etc/rancher/k3s /var/lib/rancher/k3s/agent /var/lib/slipway /etc/systemd/system/k3s.service /etc/systemd/system/k3s-agent.service 2>/dev/null; true',
      )
      expect(stdout).toBe('')
    }
  })
})

test('a setting that an agent rejects stops the run at the first agent', async () => {
  await using site = await simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36 }',
    cni: '{ kind: flannel }',
    machines: [CP_1, W_1, { ...W_1, name: 'w-2', address: '10.4.0.22' }],
  })
  expect(failures(await site.run(site.firstPlan(), withoutRepository))).toEqual([])
  // It takes effect at the next restart.
  const dropIn = 'kubelet-arg+: [feature-gates=UnknownGate=true]\n'
  for (const name of ['w-1', 'w-2'])
    site.world.hosts.writeFile(name, '/etc/rancher/k3s/config.yaml.d/90-own.yaml', dropIn)
  const changed = site.changed((text) => text.replace('1.36 }', '1.36, kubelet: { maxPods: 77 } }'))
  const { plan } = await changed.plan()
  const run = await site.run(
    plan!,
    ({ step, machine }) => step.kind === 'prepare-host' && machine !== 'cp-1',
    changed.hands,
  )
  expect(failures(run)).toEqual([expect.stringMatching(/^prepare-host\/w-1: host.prepare .*restarting k3s-agent/)])
  expect(site.world.hosts.readFile('w-2', '/etc/rancher/k3s/config.yaml')).not.toContain('max-pods=77')
  expect((await changed.plan()).plan?.steps.map(({ id }) => id)).toContain('prepare-host/w-1')
})

test('an unreachable endpoint can be corrected', async () => {
  await using site = await simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36 }',
    cni: '{ kind: flannel }',
    machines: [CP_1],
    endpoint: '{ address: 10.4.0.99, keptBy: external }',
  })
  const begin = only('prepare-host', 'init-k3s')
  const first = await site.run(site.firstPlan(), begin, impatient({ ...site.lan, clock: acceleratedClock(10_000) }))
  expect(failures(first)).toEqual([expect.stringContaining('k3s.endpoint')])
  const corrected = site.changed((text) => text.replace('10.4.0.99, keptBy: external', '10.4.0.11'))
  const { plan } = await corrected.plan()
  expect(failures(await site.run(plan!, begin, corrected.hands))).toEqual([])
  expect(await (await site.lan.kube()).version()).toBe('v1.36.4+k3s1')
})

describe('a host on which another tool', () => {
  let site: Site
  beforeAll(async () => {
    site = await simulatedSite({ kubernetes: '{ distribution: k3s, version: 1.36 }', cni: '{ kind: flannel }' })
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test.each([
    ['has run K3s', 'cp-1', '/etc/rancher/k3s/k3s.yaml', 'apiVersion: v1\n'],
    ['has set up K3s', 'w-1', '/etc/rancher/k3s/config.yaml', 'write-kubeconfig-mode: "0644"\n'],
  ])('%s is left alone', async (_what, name, path, content) => {
    site.world.hosts.writeFile(name, path, content)
    const { problems } = await site.changed((text) => text).plan()
    expect(problems).toEqual([expect.objectContaining({ code: 'plan.host-not-ours', where: name })])
    const { outcome } = await site.run(
      site.firstPlan(),
      ({ step, machine }) => machine === name && step.kind !== 'label-node',
    )
    expect(outcome).toMatchObject({ outcome: 'stopped', failed: [{ problem: { code: 'host.another-cluster' } }] })
    expect(site.world.hosts.readFile(name, path)).toBe(content)
    expect(site.world.hosts.mutations(name)).toEqual([])
    await site.world.hosts.runAsRoot(name, `rm ${path}`)
  })
})
