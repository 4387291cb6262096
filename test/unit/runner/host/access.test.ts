import { expect, test, vi } from 'vitest'
import { admitNewMachines } from '../../../../runner/host/firewall/admit.ts'
import { simulatedSite, CP_1, only, type Site } from '../simulated-site.ts'

const FIREWALL = '/etc/slipway/firewall.nft'
const K3S = '{ distribution: k3s, version: 1.36 }'

async function prepare(site: Site, change: (text: string) => string) {
  const changed = site.changed(change)
  const { plan, problems } = await changed.plan()
  expect(problems).toEqual([])
  return (await site.run(plan!, only('await-host', 'prepare-host'), changed.hands)).outcome
}

test('SSH ranges are loaded only if they include the address that the host sees the runner connect from', async () => {
  await using site = await simulatedSite({
    machines: [CP_1],
    prepared: false,
    cni: '{ kind: flannel }',
    kubernetes: K3S,
  })
  const from = (cidr: string) => (text: string) =>
    text.replace('  machines:', `  access: { sshFrom: [${cidr}] }\n  machines:`)
  expect(await prepare(site, from('10.4.0.0/25'))).toMatchObject({
    failed: [{ problem: { code: 'host.ssh-lockout', remedy: expect.stringContaining('10.4.0.250/32') } }],
  })
  expect(site.world.hosts.readFile('cp-1', FIREWALL)).toBeUndefined()
  expect(await prepare(site, from('10.4.0.0/24'))).toMatchObject({ outcome: 'succeeded' })
  expect(site.world.hosts.readFile('cp-1', FIREWALL)).toContain('ip saddr { 10.4.0.0/24 } tcp dport 22 accept')
})

test("a leaving host's firewall is opened to new machines, and a failure does not stop the drain", async () => {
  await using site = await simulatedSite({ machines: [CP_1], prepared: false, cni: '{ kind: flannel }' })
  await prepare(site, (text) => text)
  const { target, mark } = site
    .firstPlan()
    .steps.flatMap(({ step }) => (step.kind === 'prepare-host' ? [step] : []))[0]!
  const rules = [{ protocol: 'udp', ports: '8472', from: ['10.5.0.3/32'], why: 'VXLAN' }] as const
  const drain = { kind: 'drain-node', cluster: 'home', node: 'cp-1', timeoutSeconds: 60 } as const
  const context = {
    progress: vi.fn<(text: string) => void>(),
    signal: new AbortController().signal,
    deadline: Infinity,
  }
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/cluster', `${mark}\n`)
  const run = vi.spyOn(site.lan.remote, 'run')
  await admitNewMachines({ ...drain, admit: { target, mark, rules } }, site.lan, context)
  expect(run.mock.lastCall?.[2]['RULES']).toBe(
    'add rule inet slipway input ip saddr { 10.5.0.3/32 } udp dport 8472 accept\n',
  )
  expect(context.progress).not.toHaveBeenCalled()
  await admitNewMachines({ ...drain, admit: { target, mark: 'another', rules } }, site.lan, context)
  expect(context.progress).toHaveBeenCalledWith(expect.stringContaining('could not open the firewall of cp-1'))
})

test('the plan names a missing sudo', async () => {
  await using site = await simulatedSite({ machines: [CP_1], user: 'ada', prepared: false, cni: '{ kind: flannel }' })
  await site.world.hosts.runAsRoot('cp-1', 'rm /usr/bin/sudo')
  expect((await site.changed((text) => text).plan()).problems).toMatchObject([{ code: 'ssh.no-sudo', where: 'cp-1' }])
})

const asWorkstation = (text: string) => text.replace(/( +)role: control-plane/, '$&\n$1workstation: true')
const state = async (site: Site) =>
  (
    await site.world.hosts.runAsRoot(
      'cp-1',
      'hostname; grep swap /etc/fstab; systemctl is-enabled apt-daily.timer apt-daily-upgrade.timer',
    )
  ).stdout

test('a workstation keeps its name, swap and update settings, also when it is reset', async () => {
  await using site = await simulatedSite({ machines: [CP_1], prepared: false, cni: '{ kind: flannel }' })
  const { hosts } = site.world
  await hosts.runAsRoot(
    'cp-1',
    "hostnamectl set-hostname desk; echo '/swapfile none swap sw 0 0' >> /etc/fstab; systemctl mask apt-daily.timer",
  )
  const before = await state(site)
  expect(before).toMatch(/^desk\n.*swap.*\nmasked\nenabled\n$/s)
  expect(await prepare(site, asWorkstation)).toMatchObject({ outcome: 'succeeded' })
  expect(await state(site)).toBe(before)
  expect(hosts.readFile('cp-1', '/etc/slipway/kubelet.conf.d/60-settings.conf')).toContain('failSwapOn: false')

  const destroyed = site.changed((text) => asWorkstation(text).replace('spec:', 'spec:\n  lifecycle: destroy'))
  const { done } = await site.run((await destroyed.plan()).plan!, only('reset-host'), destroyed.hands)
  expect(done).toEqual(['reset-host/cp-1 applied'])
  expect(await state(site)).toBe(before)
})

test('a prepared host that becomes a workstation gets its automatic updates back', async () => {
  await using site = await simulatedSite({
    machines: [CP_1],
    prepared: false,
    cni: '{ kind: flannel }',
    kubernetes: K3S,
  })
  await prepare(site, (text) => text)
  expect(await state(site)).toContain('masked\nmasked')
  await prepare(site, asWorkstation)
  expect(await state(site)).not.toContain('masked')
})

test("a running multipathd is reloaded once it has Longhorn's blacklist", async () => {
  await using site = await simulatedSite({ machines: [CP_1], prepared: false, os: 'ubuntu-24.04' })
  const mutated = vi.spyOn(site.world.hosts.host('cp-1'), 'mutated')
  const reloads = () => mutated.mock.calls.filter(([what]) => what === 'systemctl reload multipathd.service').length
  const withLonghorn = (text: string) =>
    text.replace('  machines:', '  components: { longhorn: { replicas: 1 } }\n  machines:')
  await prepare(site, (text) => text)
  expect(reloads()).toBe(0)
  expect(await prepare(site, withLonghorn)).toMatchObject({ outcome: 'succeeded' })
  await prepare(site, withLonghorn)
  expect(reloads()).toBe(1)
})
