import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { awaitHost } from '../../../../runner/host/await-host.ts'
import { escapeLastField, prepareHost } from '../../../../runner/host/prepare-host.ts'
import { nftables } from '../../../../runner/host/firewall/nftables.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import type { Step, StepKind } from '../../../../src/core/model/step.ts'
import { newSshKey } from '../../../../src/secrets/ssh-key.ts'
import { MAKING, vmSite } from '../vm-site.ts'
import { simulatedSite, CP_1, impatient, only } from '../simulated-site.ts'
import { proxmoxApi } from '../../../../runner/providers/proxmox/connect.ts'

const PREPARED = [...MAKING, 'prepare-host'] as const satisfies readonly StepKind[]
const context = (): Parameters<typeof prepareHost.check>[2] => ({
  progress: () => undefined,
  signal: new AbortController().signal,
  deadline: Date.now() + 60_000,
})

type Site = Awaited<ReturnType<typeof vmSite>>
const machineOf = (site: Site) => site.world.hosts.names()[0] ?? ''
const preparation = (site: Site): Step<'prepare-host'> => {
  const step = site.plan().steps.find((planned) => planned.step.kind === 'prepare-host')?.step
  if (step?.kind !== 'prepare-host') throw new Error('nothing is to be prepared')
  return step
}

describe('preparing a host', () => {
  test('check is read-only, apply is idempotent, and drift is corrected', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    const machine = machineOf(site)
    const step = preparation(site)
    const fresh = site.world.hosts.mutations(machine).length
    expect(await prepareHost.check(step, site.lan, context())).toBe('needed')
    expect(site.world.hosts.mutations(machine)).toHaveLength(fresh)

    await prepareHost.apply(step, site.lan, context())
    expect(await prepareHost.check(step, site.lan, context())).toBe('done')
    const done = site.world.hosts.mutations(machine).length
    await prepareHost.apply(step, site.lan, context())
    expect(site.world.hosts.mutations(machine)).toHaveLength(done)
    expect(site.world.hosts.readFile(machine, '/var/lib/slipway/prepared')).toBe(`${step.recipeDigest}\n`)

    const file = step.recipe.files.find(({ restarts }) => restarts.length > 0)
    if (file === undefined) throw new Error('no file of the recipe restarts anything')
    site.world.hosts.writeFile(machine, file.path, 'changed by hand\n')
    expect(await prepareHost.check(step, site.lan, context())).toBe('needed')
    await prepareHost.apply(step, site.lan, context())
    expect(site.world.hosts.readFile(machine, file.path)).toBe(file.content)
    const since = site.world.hosts.mutations(machine).slice(done)
    for (const unit of file.restarts) expect(since.join('\n')).toContain(`systemctl restart ${unit}`)
    expect(since.join('\n')).not.toContain('apt-get')
  })

  test('leaves a node unchanged if it has the recipe of an earlier release', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), PREPARED)
    const old = preparation(site)
    const files = old.recipe.files.map((file) => ({ ...file, content: `${file.content}# fixed\n` }))
    const fixed = { ...old, recipe: { ...old.recipe, files }, recipeDigest: 'f'.repeat(64) }
    const check = (earlierDigests: string[]) => prepareHost.check({ ...fixed, earlierDigests }, site.lan, context())
    expect(await check([old.recipeDigest])).toBe('done')
    expect(await check(['e'.repeat(64)])).toBe('needed')
  })

  test('detects and names each manual change', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), PREPARED)
    const step = preparation(site)
    const files = step.recipe.files.map(({ path }) => path)
    const key = Object.keys(step.recipe.sysctls)[0] ?? ''
    const masked = step.recipe.services.find(({ state }) => state === 'masked')?.unit ?? ''
    const hostname = step.recipe.hostname
    const drifts: Readonly<Record<string, string>> = {
      [`host name ${hostname}`]: 'hostnamectl set-hostname other',
      'own name in /etc/hosts': "printf '127.0.0.1 localhost\\n10.4.0.9 nas' > /etc/hosts",
      [`mask ${masked}`]: `systemctl unmask ${masked}`,
      'no swap in fstab': "printf '\\n/dev/sda2 none swap sw 0 0' >> /etc/fstab",
      '/etc/modules-load.d/slipway.conf': 'echo more >> /etc/modules-load.d/slipway.conf',
      '/etc/sysctl.d/90-slipway.conf': 'rm /etc/sysctl.d/90-slipway.conf',
      'signing key of kubernetes': 'echo other > /etc/apt/keyrings/slipway-kubernetes.from',
      '/etc/apt/sources.list.d/slipway-kubernetes.list': 'echo more >> /etc/apt/sources.list.d/slipway-kubernetes.list',
      'package conntrack': 'apt-get -q -y remove conntrack',
      'hold kubelet': 'apt-mark unhold kubelet',
      [files[0] ?? '']: `chmod 0600 ${files[0]}`,
      [files[1] ?? '']: `printf '\\0more' >> ${files[1]}`,
      'no /etc/of-old': "echo '/etc/of-old -' >> /var/lib/slipway/files; echo old > /etc/of-old",
      'enable containerd.service': 'systemctl disable containerd.service',
      'start chrony.service': 'systemctl stop chrony.service',
      record: 'echo none > /var/lib/slipway/prepared',
    }
    for (const drift of Object.values(drifts)) {
      const { exit, stderr } = await site.lan.remote.run(step.target, drift, {}, { timeoutMs: 60_000 })
      expect(`${drift}: ${exit} ${exit === 0 ? '' : stderr}`).toBe(`${drift}: 0 `)
    }
    const said: string[] = []
    const { remote } = site.lan
    const listening: Lan = {
      ...site.lan,
      remote: {
        ...remote,
        run: async (...asked) => {
          const result = await remote.run(...asked)
          said.push(...result.stdout.split('\n').filter((line) => /^(needed|changed) /.test(line)))
          return result
        },
      },
    }
    expect(await prepareHost.check(step, listening, context())).toBe('needed')
    expect(said.splice(0)).toEqual([`needed host name ${hostname}`])
    await prepareHost.apply(step, listening, context())
    expect(said.splice(0).toSorted()).toEqual(
      [...Object.keys(drifts), 'restart of containerd.service '].map((name) => `changed ${name}`).toSorted(),
    )
    expect(await prepareHost.check(step, site.lan, context())).toBe('done')
    const names = site.world.hosts.readFile(machineOf(site), '/etc/hosts')
    expect(names).toBe(`127.0.0.1 localhost\n10.4.0.9 nas\n127.0.1.1 ${hostname}\n`)
    // Tested separately, because rewriting the file sets all of them.
    await site.lan.remote.run(step.target, `sysctl -w ${key}=3`, {}, { timeoutMs: 60_000 })
    expect(await prepareHost.check(step, listening, context())).toBe('needed')
    await prepareHost.apply(step, listening, context())
    expect(said).toEqual([`needed kernel parameter ${key}`, `changed kernel parameter ${key}`])
    expect(await prepareHost.check(step, site.lan, context())).toBe('done')
  })

  test.for([
    '',
    'one line\n',
    'two\nlines',
    '  indented\n\n',
    ' ',
    '\n',
    '\tx\t',
    'back\\slash \\n \\0 \\c %s "q" \'q\' ä $x `x`\r\n',
  ])('writes the file content %j unchanged', (text) => {
    const script =
      'while read -r path content; do printf -v text %b "$content"; printf %s "$text"; done <<LIST\n$FILES\nLIST\n'
    const FILES = `/etc/x ${escapeLastField(text)}`
    expect(execFileSync('bash', ['--norc', '-c', script], { env: { FILES }, encoding: 'utf8' })).toBe(text)
  })

  test('completes an interrupted restart', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), PREPARED)
    const machine = machineOf(site)
    const step = preparation(site)
    site.world.hosts.writeFile(machine, '/var/lib/slipway/restarts', 'containerd.service\n')
    expect(await prepareHost.check(step, site.lan, context())).toBe('needed')
    await prepareHost.apply(step, site.lan, context())
    expect(site.world.hosts.mutations(machine).at(-1)).toContain('systemctl restart containerd')
    expect(await prepareHost.check(step, site.lan, context())).toBe('done')
  })

  test('survives a held package lock, a lost connection and a reboot', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    site.world.setFaults({
      hosts: {
        aptLock: { calls: [1] },
        connectionResetAfter: { calls: [2], match: 'bash -s' },
        rebootDuring: { calls: [1], match: 'apt-get install' },
      },
    })
    const { outcome } = await site.run(site.lan, site.plan(), ['prepare-host'])
    expect(outcome).toEqual({ outcome: 'succeeded' })
  })

  test('first finishes an installation that a power failure interrupted', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    const machine = machineOf(site)
    const step = preparation(site)
    const installing = prepareHost.apply(step, site.lan, context()).catch(() => undefined)
    while (!site.world.hosts.host(machine).dpkgInterrupted) await new Promise((resolve) => setImmediate(resolve))
    await site.world.hosts.crash(machine)
    await installing
    await site.world.hosts.start(machine)
    expect(await prepareHost.check(step, site.lan, context())).toBe('needed')
    // Another process is completing the installation, and the runner waits for it.
    const host = site.world.hosts.host(machine)
    let looks = 0
    host.aptLock = Object.defineProperty({ pid: 99, program: 'dpkg', untilMs: 0 }, 'untilMs', {
      get: () => (++looks < 4 ? Infinity : 0),
    })
    await prepareHost.apply(step, site.lan, context())
    expect(site.world.hosts.mutations(machine)).toContain('dpkg --configure -a')
    expect(await prepareHost.check(step, site.lan, context())).toBe('done')
  })

  test('removes the firewall when the spec disables it', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    const { hosts } = site.world
    const machine = machineOf(site)
    const open = preparation(site)
    const rules = [{ protocol: 'tcp', ports: '22', from: [], why: 'SSH' }] as const
    const closed = { ...open, recipe: { ...open.recipe, firewall: { kind: 'managed', rules } } } as const
    await prepareHost.apply(closed, site.lan, context())
    const left = () =>
      ['/etc/slipway/firewall.nft', '/etc/systemd/system/slipway-firewall.service'].filter(
        (path) => hosts.readFile(machine, path) !== undefined,
      )
    expect(left()).toHaveLength(2)
    expect(await prepareHost.check(open, site.lan, context())).toBe('needed')
    await prepareHost.apply(open, site.lan, context())
    expect(left()).toEqual([])
    expect(await prepareHost.check(open, site.lan, context())).toBe('done')
  })

  test("reports a full disk with the host's error", async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    // The disk fills up only after the requirements were checked.
    for (const { name } of site.lan.spec.machines)
      site.world.hosts.writeFile(name, '/usr/local/bin/df', '#!/bin/bash\necho /dev/sda1 1000 100 900 10% /\n', 0o755)
    site.world.setFaults({ hosts: { diskFull: { probability: 1, match: 'bash -s' } } })
    const { outcome } = await site.run(site.lan, site.plan(), ['prepare-host'])
    expect(outcome).toMatchObject({ failed: [{ problem: { code: 'host.prepare', retry: 'later' } }] })
  })
})

describe('packages on a previously used host', () => {
  const DOCKER = 'https://download.docker.com/linux/debian bookworm stable'
  const LISTS = '/etc/apt/sources.list.d'
  const prepare = (site: Awaited<ReturnType<typeof simulatedSite>>) => site.run(site.firstPlan(), only('prepare-host'))

  test("does not remove the user's packages", async () => {
    await using site = await simulatedSite({ prepared: false, machines: [CP_1] })
    const { hosts } = site.world
    await hosts.runAsRoot('cp-1', 'apt-get -q update && apt-get -qy install docker.io')
    const { outcome } = await prepare(site)
    const what = "cp-1: to install the node's packages, apt would remove docker.io"
    expect(outcome).toMatchObject({ failed: [{ problem: { code: 'host.removes-others', what } }] })
    expect(await hosts.runAsRoot('cp-1', 'command -v dockerd kubelet')).toMatchObject({ stdout: '/usr/sbin/dockerd\n' })
    // A package that Slipway's own replaces may be removed.
    await hosts.runAsRoot('cp-1', 'apt-get -qy remove docker.io')
    expect((await prepare(site)).outcome).toEqual({ outcome: 'succeeded' })
  })

  test('tolerates dead sources and sources that list the same repository with another key', async () => {
    await using site = await simulatedSite({ prepared: false, machines: [CP_1] })
    const { hosts } = site.world
    const key = await hosts.runAsRoot(
      'cp-1',
      '/usr/lib/apt/apt-helper download-file https://download.docker.com/linux/debian/gpg /etc/apt/keyrings/docker.asc',
    )
    expect(key.exit).toBe(0)
    hosts.writeFile('cp-1', `${LISTS}/docker.list`, `deb [signed-by=/etc/apt/keyrings/docker.asc] ${DOCKER}\n`)
    hosts.writeFile('cp-1', `${LISTS}/old.list`, 'deb http://ppa.example/of-2019 focal main\n')
    expect((await prepare(site)).outcome).toEqual({ outcome: 'succeeded' })
    expect((await hosts.runAsRoot('cp-1', 'apt-get -qy install tree')).exit).toBe(0)
    expect((await prepare(site)).done).toEqual(['prepare-host/cp-1 already'])

    hosts.writeFile('cp-1', `${LISTS}/docker.list`, '')
    expect((await prepare(site)).outcome).toEqual({ outcome: 'succeeded' })
    expect(hosts.readFile('cp-1', `${LISTS}/slipway-docker.list`)).toContain('signed-by=/etc/apt/keyrings/slipway-')
  })

  test.for([{}, { os: 'debian-13' }] as const)('downloads a replaced signing key again: %j', async (os) => {
    await using site = await simulatedSite({ prepared: false, machines: [CP_1], ...os })
    const { hosts } = site.world
    expect((await prepare(site)).outcome).toEqual({ outcome: 'succeeded' })
    hosts.writeFile('cp-1', '/etc/apt/keyrings/slipway-kubernetes.asc', 'the old one\n')
    await hosts.runAsRoot('cp-1', 'apt-get -qy remove --allow-change-held-packages kubectl')
    expect((await prepare(site)).outcome).toEqual({ outcome: 'succeeded' })
  })
})

describe('the first login to a new VM', () => {
  const awaiting = (site: Site): Step<'await-host'> => {
    const step = site.plan().steps.find((planned) => planned.step.kind === 'await-host')?.step
    if (step?.kind !== 'await-host') throw new Error('the plan has no await-host step')
    return step
  }

  test('does not trust a VM without the ownership marker', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), ['fetch-image', 'create-vm', 'start-vm'])
    site.world.proxmox.control.setConfig(401, { description: 'not ours' })
    const { outcome } = await site.run(site.lan, site.plan(), ['await-host'])
    expect(outcome).toMatchObject({ failed: [{ problem: { code: 'proxmox.vm-not-ours' } }] })
    expect(site.lan.keys.hostKey('cp-1')).toBeUndefined()
  })

  test('fails if the host key changes later', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    site.lan.keys.recordHostKey('cp-1', (await newSshKey('')).publicKey)
    const lan = await site.lanOf(site.spec)
    const { outcome } = await site.run(lan, site.plan(), ['await-host'])
    const file = site.lan.keys.hostKeyFile('cp-1')
    expect(outcome).toMatchObject({
      failed: [{ problem: { code: 'ssh.host-key-changed', retry: 'never', remedy: expect.stringContaining(file) } }],
    })
    expect(awaiting(site).target.hostKey).toEqual({ from: 'recorded' })
    rmSync(file)
    expect((await site.run(lan, site.plan(), ['await-host'])).outcome).toEqual({ outcome: 'succeeded' })
  })

  test("keeps a prepared machine's host key when Proxmox rewrites its cloud-init drive", async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), PREPARED)
    const api = proxmoxApi(site.lan, 'lab')
    site.world.proxmox.control.setConfig(401, { name: 'other', searchdomain: 'home.arpa' })
    for (const power of ['stop', 'start'])
      await api.change('POST', `/nodes/pve1/qemu/401/status/${power}`, {}, { timeoutMs: 60_000 })
    const lan = await site.lanOf(site.spec)
    expect((await site.run(lan, site.plan(), ['await-host'])).outcome).toEqual({ outcome: 'succeeded' })
  })
})

describe('a machine that rejects the login', () => {
  const KEYS = '/home/debian/.ssh/authorized_keys'

  test('fails at once if only the user can grant access', async () => {
    await using site = await simulatedSite({ prepared: false, machines: [CP_1] })
    site.world.hosts.writeFile('cp-1', KEYS, '')
    const { outcome } = await site.run(site.firstPlan(), only('await-host'), impatient(site.lan))
    expect(outcome).toMatchObject({
      failed: [{ problem: { code: 'ssh.login', remedy: expect.stringContaining('authorized_keys') } }],
    })
  })

  test('is retried while cloud-init may grant access, then reported as a login failure', async () => {
    await using site = await vmSite()
    await site.run(site.lan, site.plan(), MAKING)
    const step = site.plan().steps.find((planned) => planned.step.kind === 'await-host')?.step as Step<'await-host'>
    const machine = machineOf(site)
    site.world.hosts.writeFile(machine, `/home/${step.target.user}/.ssh/authorized_keys`, '')
    // An existing session stays logged in.
    const lan = await site.lanOf(site.spec)
    expect(await awaitHost.check(step, lan, context())).toBe('needed')
    const late = { ...context(), deadline: Date.now() }
    await expect(awaitHost.apply(step, lan, late)).rejects.toMatchObject({ code: 'ssh.login' })
  })
})

test('reports a blocking ufw before any change, with the command that fixes it', async () => {
  await using site = await simulatedSite({ prepared: false })
  const { hosts } = site.world
  await hosts.runAsRoot('cp-1', 'apt-get update; apt-get -y install ufw iptables; ufw allow ssh; ufw --force enable')
  const before = hosts.mutations('cp-1').length
  const run = () => site.run(site.firstPlan(), only('await-host', 'prepare-host'))
  const { outcome } = await run()
  expect(outcome).toMatchObject({ failed: [{ problem: { code: 'host.firewall', where: 'cp-1' } }] })
  expect(hosts.mutations('cp-1')).toHaveLength(before)
  const [command = ''] = /for from in 10\.244\.0\.0\/16 10\.4\.0\.21\/32; .* done/.exec(JSON.stringify(outcome)) ?? []
  await hosts.runAsRoot('cp-1', command)
  expect((await run()).outcome).toEqual({ outcome: 'succeeded' })
})

test('a cloud-init failure clears after a manual fix and a reboot', async () => {
  await using site = await simulatedSite({ prepared: false, machines: [CP_1] })
  const { hosts } = site.world
  await hosts.ready('cp-1')
  const result = { v1: { datasource: 'nocloud', errors: ["('scripts_user', RuntimeError('1 failed'))"] } }
  hosts.writeFile('cp-1', '/run/cloud-init/result.json', JSON.stringify(result, null, 1))
  const run = () => site.run(site.firstPlan(), only('await-host'))
  const remedy = expect.stringContaining('and reboot')
  expect((await run()).outcome).toMatchObject({ failed: [{ problem: { code: 'host.cloud-init', remedy } }] })
  await hosts.crash('cp-1')
  await hosts.start('cp-1')
  expect((await run()).outcome).toEqual({ outcome: 'succeeded' })
})

test('firewall rules use a separate nftables table', () => {
  const text = nftables([
    { protocol: 'tcp', ports: '22', from: [], why: 'SSH' },
    { protocol: 'udp', ports: '8472', from: ['10.4.0.0/24', '10.5.0.0/24'], why: 'VXLAN' },
    { mark: '0x200/0xf00', why: 'proxy' },
  ])
  expect(text).toContain('meta mark & 0xf00 == 0x200 accept comment "proxy"')
  expect(text).toContain('delete table inet slipway')
  expect(text).toContain('tcp dport 22 accept comment "SSH"')
  expect(text).toContain('ip saddr { 10.4.0.0/24, 10.5.0.0/24 } udp dport 8472 accept')
})
