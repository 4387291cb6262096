import { unescape } from 'node:querystring'
import { expect, test } from 'vitest'
import { gatherFacts } from '../../../../../runner/facts/gather.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { ProxmoxApi } from '../../../../../runner/providers/proxmox/api.ts'
import { proxmoxApi } from '../../../../../runner/providers/proxmox/connect.ts'
import { ensureBaselineSpec, forgetAppliedSpec, recordAppliedSpec } from '../../../../../runner/state/applied-spec.ts'
import { Problem } from '../../../../../src/core/base/problem.ts'
import type { Facts } from '../../../../../src/core/model/facts.ts'
import { FactsJson } from '../../../../../src/core/protocol/wire.ts'
import { bareKey } from '../../../../../src/core/providers/proxmox/access.ts'
import { newSshKey } from '../../../../../src/secrets/ssh-key.ts'
import { kindsCoveredBy } from '../../../../e2e/step-coverage.ts'
import { clusterText, MAKING, parsed, vmSite } from '../../vm-site.ts'
import { stubClient } from './stub-client.ts'

const newKey = async (): Promise<string> => bareKey((await newSshKey('')).publicKey)
const [LAPTOP, DESKTOP, BY_HAND] = [await newKey(), await newKey(), await newKey()]
const USER_KEYS = '/home/slipway/.ssh/authorized_keys'
const ROOT_KEYS = '/root/.ssh/authorized_keys'
const DROP_INS = '/etc/systemd/network/10-netplan-eth0.network.d'
const APPLIED = kindsCoveredBy('test/unit/runner/providers/proxmox/access.test.ts').map(
  (kind) => `${kind}/cp-1 applied`,
)

const source = (keys: readonly string[], ...more: string[]): string =>
  ['image: debian-13', `authorizedKeys: ${JSON.stringify(keys)}`, ...more].join('\n      ')

/** A running VM that was created with the laptop's key. */
async function accessSite() {
  const site = await vmSite({ source: source([`${LAPTOP} laptop`]) })
  await site.run(site.lan, site.plan(), MAKING)
  const { hosts, proxmox } = site.world
  const planFor = async (text: string) => {
    const spec = parsed(clusterText({ source: text }))
    const lan = await site.lanOf(spec)
    const facts = FactsJson.parse(JSON.parse(JSON.stringify(await gatherFacts(spec, lan)))) as Facts
    const plan = site.plan(spec, facts)
    return { spec, lan, facts, plan, isPlanned: plan.steps.some(({ step }) => step.kind === 'set-vm-access') }
  }
  return {
    ...site,
    planFor,
    async apply(text: string, wrap = (lan: Lan) => lan) {
      const { lan, plan } = await planFor(text)
      return await site.run(wrap(lan), plan, ['set-vm-access'])
    },
    runnerKey: bareKey((await site.lan.keys.site()).publicKey),
    read: (path: string) => hosts.readFile('cp-1', path),
    write: (path: string, text: string) => hosts.writeFile('cp-1', path, text, 0o600),
    shell: async (command: string) => (await hosts.runAsRoot('cp-1', command)).stdout,
    config: () => proxmox.control.vm(401)?.config ?? {},
    seededKeys: () => unescape(String(proxmox.control.vm(401)?.config['sshkeys'])).split('\n'),
  }
}

/** Intercepts the changes that a step requests from Proxmox. */
const intercepting =
  (see: (path: string) => void) =>
  (lan: Lan): Lan => {
    const api = proxmoxApi(lan, 'lab')
    const change: ProxmoxApi['change'] = async (method, path, body, options) => {
      see(path)
      return await api.change(method, path, body, options)
    }
    return { ...lan, providerClient: stubClient({ ...api, change }) }
  }

test("replaces a key for the user and root, and keeps the runner's and those added by hand", async () => {
  await using site = await accessSite()
  const { runnerKey } = site
  const options = 'no-port-forwarding,command="echo \'Please login as the user \\"slipway\\"\';exit 142"'
  await site.shell(`printf '%s' '# ${DESKTOP}\n${BY_HAND} mine' >> ${USER_KEYS}; mkdir -p /root/.ssh`)
  site.write(ROOT_KEYS, `${options} ${LAPTOP}\r\n${options} ${runnerKey}\n`)
  const requests: string[] = []
  const { done } = await site.apply(
    source([`${DESKTOP} desktop`, runnerKey]),
    intercepting((path) => void requests.push(path)),
  )
  expect(done).toEqual(APPLIED)
  expect(site.read(USER_KEYS)).toBe(`${runnerKey}\n# ${DESKTOP}\n${BY_HAND} mine\n${DESKTOP}\n`)
  expect(await site.shell(`stat -c '%U %a' ${USER_KEYS}`)).toBe('slipway 600\n')
  expect(site.read(ROOT_KEYS)).toBe(`${options} ${runnerKey}\n`)
  expect(site.seededKeys()).toEqual([DESKTOP, runnerKey])
  expect(requests.at(-1)).toBe('/nodes/pve1/qemu/401/cloudinit')
  // The instance ID has changed, and the VM was not prepared yet.
  expect(site.read('/etc/cloud/cloud.cfg.d/99-slipway.cfg')).toContain('manual_cache_clean: true')

  // The runner's key stays although the spec listed it, and so does that of a runner which created the VM.
  site.world.proxmox.control.setConfig(401, { sshkeys: encodeURIComponent([DESKTOP, runnerKey, BY_HAND].join('\n')) })
  expect((await site.apply(source([]))).done).toEqual(APPLIED)
  expect(site.read(USER_KEYS)).toBe(`${runnerKey}\n# ${DESKTOP}\n${BY_HAND} mine\n`)
  expect(site.seededKeys()).toEqual([runnerKey, BY_HAND])
  const { isPlanned, plan } = await site.planFor(source([]))
  expect(isPlanned).toBe(false)
  expect(plan.notes).toContainEqual(expect.stringContaining(`${BY_HAND.slice(-12)} stays on cp-1`))
})

test('changes no key file that would lock the runner out or cannot be written, and undoes an interrupted change', async () => {
  await using site = await accessSite()
  const before = site.read(USER_KEYS)
  const glued = `${site.runnerKey} ${LAPTOP}\n`
  await site.shell(`echo '${glued.trim()}' > ${USER_KEYS}`)
  expect((await site.apply(source([]))).outcome).toMatchObject({ failed: [{ problem: { code: 'host.access' } }] })
  expect(site.read(USER_KEYS)).toBe(glued)

  await site.shell(`printf '%s' '${before}' > ${USER_KEYS}`)
  const { disk } = site.world.hosts.host('cp-1')
  const { freeBytes } = disk
  disk.freeBytes = 0
  expect((await site.apply(source([DESKTOP]))).outcome).toMatchObject({ outcome: 'stopped' })
  disk.freeBytes = freeBytes
  expect(site.read(USER_KEYS)).toBe(before)

  const refusing = intercepting(() => {
    throw new Problem({ code: 'proxmox.refused', what: 'no', retry: 'later' })
  })
  expect((await site.apply(source([DESKTOP]), refusing)).outcome).toMatchObject({ outcome: 'stopped' })
  expect(site.read(USER_KEYS)).toContain(DESKTOP)
  // The reverted spec agrees with the cloud-init settings, but not with the guest.
  expect((await site.apply(source([LAPTOP]))).done).toEqual(APPLIED)
  expect(site.read(USER_KEYS)).toBe(`${site.runnerKey}\n${LAPTOP}\n`)
  expect((await site.planFor(source([LAPTOP]))).isPlanned).toBe(false)
})

test('sets the DNS servers and the search domain with systemd-networkd and with ifupdown', async () => {
  await using site = await accessSite()
  site.write('/run/slipway-resolv.conf', 'nameserver 10.4.0.1\n')
  const dns = ['nameservers: [10.4.0.53, 10.4.0.54]', 'searchDomain: lan.test']
  expect((await site.apply(source([LAPTOP], ...dns))).done).toEqual(APPLIED)
  expect(site.read(`${DROP_INS}/slipway-dns.conf`)).toMatch(/\n\[Network\]\nDNS=\nDNS=10.4.0.53 10.4.0.54\n$/)
  expect(site.read(`${DROP_INS}/slipway-domain.conf`)).toMatch(/\nDomains=\nDomains=lan.test\n$/)
  expect(site.read('/run/slipway-resolv.conf')).toBe('nameserver 10.4.0.53\nnameserver 10.4.0.54\n')
  expect(site.config()).toMatchObject({ nameserver: '10.4.0.53 10.4.0.54', searchdomain: 'lan.test' })
  expect((await site.apply(source([LAPTOP], dns[0]!))).done).toEqual(APPLIED)
  expect(site.read(`${DROP_INS}/slipway-domain.conf`)).toMatch(/\]\nDomains=\n$/)
  expect(site.config()).not.toHaveProperty('searchdomain')

  // Some other program writes resolv.conf, so the change cannot count as done.
  await site.shell('rm -r /run/systemd/network /run/systemd/resolve; mkdir -p /etc/network/interfaces.d')
  const last = source([LAPTOP], 'nameservers: [10.4.0.9]')
  expect((await site.apply(last)).outcome).toMatchObject({ failed: [{ problem: { code: 'host.access' } }] })

  const interfaces = (server: string) =>
    `auto lo\niface lo inet loopback\n    dns-nameservers ${server}\n\nauto eth0\niface eth0 inet static\n`
  site.write('/etc/network/interfaces.d/50-cloud-init', interfaces('10.4.0.1'))
  site.write('/etc/resolv.conf', 'options rotate\nnameserver 10.4.0.1\n')
  expect((await site.apply(last)).done).toEqual(APPLIED)
  expect(site.read('/etc/network/interfaces.d/50-cloud-init')).toBe(interfaces('10.4.0.9'))
  expect(site.read('/etc/resolv.conf')).toBe('options rotate\nnameserver 10.4.0.9\n')
})

test('leaves a difference from an earlier release pending until the spec changes, even if that run fails', async () => {
  await using site = await accessSite()
  site.keys.remove('clusters/local/home/vm-access/cp-1.json')
  const unknown = await site.planFor(source([]))
  expect(unknown.isPlanned).toBe(false)
  ensureBaselineSpec(site.keys, 'local', unknown.spec, unknown.facts)
  expect((await site.planFor(source([]))).isPlanned).toBe(false)
  expect((await site.planFor(source([DESKTOP]))).isPlanned).toBe(true)

  site.keys.remove('clusters/local/home/baseline-spec')
  recordAppliedSpec(site.keys, 'local', unknown.spec)
  const unchanged = await site.planFor(source([]))
  expect(unchanged.isPlanned).toBe(false)
  expect(unchanged.plan.notes).toContainEqual(expect.stringMatching(/^Host fixes are pending on cp-1 .* still works/))
  const edited = await site.planFor(source([DESKTOP]))
  forgetAppliedSpec(site.keys, 'local', edited.spec)
  expect((await site.apply(source([DESKTOP]))).done).toEqual(APPLIED)
  expect(site.seededKeys()).toEqual([DESKTOP, site.runnerKey])

  const { plan } = await site.planFor(source([DESKTOP], 'cpuType: EPYC', 'vlan: 7'))
  expect(plan.notes?.filter((note) => note.includes('slipway node replace'))).toHaveLength(2)
})
