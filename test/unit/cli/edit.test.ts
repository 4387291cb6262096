import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { NO_ORIGIN } from '../../../src/cli/workspace/clusters.ts'
import { mergeKubeconfig } from '../../../src/cli/workspace/merge-kubeconfig.ts'
import { slipway, temporaryRepository } from './console.ts'

const FILE = 'clusters/home/cluster.yaml'
const HOST_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIF7U4qAfI9pu0z1sCou5q8p5w2wZ6Cu7No1s6g2r4e5F'
const SPEC = `# My cluster
apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: {name: home}
spec:
  kubernetes:
    distribution: kubeadm
    version: 1.36   # upgrade in spring

  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-13, storage: local-lvm, bridge: vmbr0, gateway: 10.4.0.1 }
  machines:
  - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 2, memory: 4GiB, disk: 40GiB }
  - { name: 'w-{1..4}', role: worker, provider: pve, node: [pve1, pve2], id: 411.., address: 10.4.0.21../24, cores: 4, memory: 8GiB, disk: 60GiB }
  # under the desk
  - name: nuc
    role: worker
    host: 100.101.1.1 # tailnet
    hostKey: ${HOST_KEY}
    taints:
    - slow=true:NoSchedule

  # Flux, because it is small
  gitops: { engine: flux }
`

function repository(text = SPEC) {
  const created = temporaryRepository()
  onTestFinished(() => created[Symbol.dispose]())
  const { folder } = created
  mkdirSync(join(folder, 'clusters/home'), { recursive: true })
  writeFileSync(join(folder, FILE), text)
  return {
    folder,
    git: created.git,
    run: (...argv: string[]) => slipway(folder, argv, { environment: { PATH: `${folder}:/usr/bin:/bin` } }),
    read: () => readFileSync(join(folder, FILE), 'utf8'),
  }
}
const machinesOf = (text: string) => parseClusterSpec(text, FILE, { repository: NO_ORIGIN }).spec!.machines

test.each([
  [[], 'host'],
  [['--gpu-driver', 'none'], 'none'],
])('node add --gpus with the device plugin and %j gives the driver %s', async (flags, driver) => {
  const { run, read } = repository(`${SPEC}  components: { gpu-device-plugin: {} }\n`)
  const host = ['--host', 'ada@192.0.2.12', '--host-key', HOST_KEY.replace('4e5F', '4e5G')]
  expect(await run('node', 'add', 'home', 'gamer', ...host, '--gpus', '1', ...flags)).toMatchObject({ status: 0 })
  expect(machinesOf(read()).at(-1)?.gpus).toMatchObject({ count: 1, driver })
})

describe('config', () => {
  test('does not call a committed cluster new if no machine was inspected', async () => {
    const { run, git } = repository()
    git('add', '.')
    git('commit', '-m', 'Add home')
    const { status, out } = await run('config', 'set', 'home', 'machines.cp-1.cores', '8')
    expect([status, out]).toEqual([0, expect.stringContaining('home: the file is valid, but no machines were')])
  })

  test.each([
    ['kubernetes.version', '1.35', 'version: 1.36 ', 'version: 1.35 '],
    ['spec.machines.cp-1.cores', '8', 'cores: 2,', 'cores: 8,'],
    ['machines.w-{1..4}.memory', '16 GB', 'memory: 8GiB', 'memory: 16 GB'],
    ['gitops.interval', '5m', '{ engine: flux }', '{ engine: flux, interval: 5m }'],
    ['kubernetes.kubelet.maxPods', '50', 'spring\n', 'spring\n    kubelet:\n      maxPods: 50\n'],
    [
      'machines[2].labels.example.org/tier',
      'a',
      'NoSchedule\n',
      'NoSchedule\n    labels:\n      example.org/tier: a\n',
    ],
    ['machines.nuc.taints', '[]', '- slow=true:NoSchedule', '  []'],
  ])('set %s changes nothing else', async (key, value, before, after) => {
    for (const newline of ['\n', '\r\n']) {
      const { run, read } = repository(SPEC.replaceAll('\n', newline))
      const { status, out } = await run('config', 'set', 'home', key, value)
      expect([status, out]).toEqual([0, expect.stringContaining('home: a new cluster of 6 machines')])
      expect(read()).toBe(SPEC.replace(before, after).replaceAll('\n', newline))
      expect((await run('config', 'get', 'home', key)).out).toBe(`${value}\n`)
    }
  })

  test.each([
    ['machines.cp-1.address', '10.4.0.21/24', 'spec.address-taken'],
    ['kubernetes.verison', '1.35', 'version'],
    ['machines.w-5.cores', '8', 'has no item "w-5"'],
    ['machines.w-2.id', '411', '411'],
    ['machines.cp-1.cores', '2, memory: 9GiB', 'cores'],
  ])('set %s to %s fails and writes nothing', async (key, value, message) => {
    const { run, read } = repository()
    const { status, out, err } = await run('config', 'set', 'home', key, value)
    expect([status, out + err, read()]).toEqual([1, expect.stringContaining(message), SPEC])
  })

  test("a field is found in any letter case, but a key of the user's own is not", async () => {
    const text = SPEC.replace('cores: 2', 'Cores: 2').replace(
      'flux }',
      'flux, postBuild: { substitute: { ZONE: a } } }',
    )
    const { run, read } = repository(text)
    await run('config', 'set', 'home', 'machines.cp-1.cores', '3')
    await run('config', 'set', 'home', 'providers.pve.Bridge', 'vmbr1')
    await run('config', 'set', 'home', 'gitops.postbuild.substitute.zone', 'b')
    expect(read()).toBe(
      text.replace('Cores: 2', 'Cores: 3').replace('vmbr0', 'vmbr1').replace('ZONE: a', 'ZONE: a, zone: b'),
    )
    expect((await run('config', 'get', 'home', 'machines.nuc.hostkey')).out).toBe(`${HOST_KEY}\n`)
  })

  test('set writes new maps as blocks, and unfolds a line that grows too long', async () => {
    const { run, read } = repository(SPEC.replace('{ engine: flux }', '{ engine: flux } # small'))
    for (const [key, value] of [
      ['components.local-path.default', 'true'],
      ['components.metallb', '{ addresses: [10.4.0.200-10.4.0.220] }'],
      ['gitops.postBuild', `{ substitute: { VERSION: '1.30', DOMAIN: ${'a'.repeat(60)}.example } }`],
    ] as const)
      expect(await run('config', 'set', 'home', key, value)).toMatchObject({ status: 0 })
    expect(read().slice(SPEC.indexOf('  gitops:'))).toBe(`  gitops: # small
    engine: flux
    postBuild:
      substitute:
        VERSION: '1.30'
        DOMAIN: ${'a'.repeat(60)}.example
  components:
    local-path:
      default: true
    metallb: { addresses: [10.4.0.200-10.4.0.220] }
`)
  })

  test.each(['w-1', 'w-2', 'w-3', 'w-4'])('set changes only %s of a range', async (name) => {
    const block = SPEC.replace(
      /- \{ (name: 'w-.*) \}/,
      (_, fields: string) => `- ${fields.replaceAll(/, (?=\w+:)/g, '\n    ')}`,
    )
    for (const text of [SPEC, block]) {
      const { run, read } = repository(text)
      await run('config', 'set', 'home', `machines.${name}.cores`, '4')
      expect(read()).toBe(text)
      expect(await run('config', 'set', 'home', `machines.${name}.cores`, '8')).toMatchObject({ status: 0 })
      expect(machinesOf(read())).toEqual(
        machinesOf(text).map((one) => (one.name === name ? { ...one, cores: 8 } : one)),
      )
    }
  })

  test('does not change the aliases of an anchored value', async () => {
    const text = SPEC.replace('cores: 2', 'cores: &cores 2').replace('cores: 4', 'cores: *cores')
    const { run, read } = repository(text)
    expect([(await run('config', 'set', 'home', 'machines.cp-1.cores', '8')).err, read()]).toEqual([
      expect.stringContaining('cli.edit'),
      text,
    ])
    await run('config', 'set', 'home', 'machines.1.cores', '8')
    expect(read()).toBe(text.replace('*cores', '8'))
  })

  test('get reads a machine in a range', async () => {
    const { run } = repository()
    const get = async (key: string) => (await run('config', 'get', 'home', `machines.w-2${key}`)).out
    expect([await get('.id'), await get('.address'), await get('.role')]).toEqual([
      '412\n',
      '10.4.0.22/24\n',
      'worker\n',
    ])
    expect(await get('')).toContain('name: w-2\n')
  })

  test.each([
    ['node remove home w', ['w-1', 'w-2', 'w-3', 'w-4']],
    ['apply home --limit cp-1 n', ['nuc']],
    ['detach home --skip cp-1,n', ['cp-1,nuc']],
    ['config get home machines.n', ['machines.nuc']],
    ['node add home ', []],
    ['node remove ../.. ', []],
  ])('completes machine names in "%s"', async (line, expected) => {
    const { out } = await repository().run('completion', '--complete', '--', ...line.split(' '))
    expect(out.match(/^\S+/gm) ?? []).toEqual(expected)
  })

  test.each([
    ['', 'sets a maintenance window'],
    ["  upgrades: { window: { from: '01:00', to: '02:00' } }\n", 'changes the maintenance window'],
  ])('set names a change to the maintenance window after %j', async (before, phrase) => {
    const { out } = await repository(SPEC + before).run(
      'config',
      'set',
      'home',
      'upgrades.window',
      '{from: 2:00, to: 5:00}',
    )
    expect(out).toContain(`home: ${phrase}, `)
  })

  test('get fails for a key that is not set', async () => {
    expect(await repository().run('config', 'get', 'home', 'gitops.interval')).toMatchObject({ status: 1, out: '' })
  })
})

describe('node', () => {
  test('add prints the entries that runner.yaml lacks', async () => {
    const { run, folder } = repository()
    const lab = "{ kind: proxmox, url: 'https://pve.lan', tokenFile: token, tls: { check: system } }"
    const allow = `{ vmids: [401-414], nodes: [pve1, pve2], storages: [local, local-lvm], bridges: [vmbr0], steps: all,
      hosts: [10.4.0.0/28, 10.4.0.16/29, 10.4.0.24, 100.101.1.1] }`
    writeFileSync(join(folder, 'runner.yaml'), `clusters: [home]\nconnections: { lab: ${lab} }\nallow: ${allow}\n`, {
      mode: 0o600,
    })
    const { status, out } = await run('node', 'add', 'home', 'w-5', '--facts', 'none')
    expect([status, out]).toEqual([
      0,
      expect.stringContaining("    allow:\n      vmids: ['415']\n      hosts: [10.4.0.25]\n\n"),
    ])
  })

  test('add names runner.yaml if that file is invalid', async () => {
    const { run, folder } = repository()
    writeFileSync(join(folder, 'runner.yaml'), 'allow: {}\nallow: {}\n', { mode: 0o600 })
    expect((await run('node', 'add', 'home', 'w-5', '--facts', 'none')).out).toContain('runner.yaml:2:1 duplicate')
  })

  test("add gives a bare address the other VMs' prefix length", async () => {
    const { run, read } = repository()
    await run('node', 'add', 'home', 'w-5', '--address', '10.4.0.40')
    expect(read()).toContain('address: 10.4.0.40/24')
  })

  test('add copies a VM with the next id and address, and remove restores the file', async () => {
    const { run, read } = repository()
    const { out } = await run('node', 'add', 'home', 'big', '--memory', '32GiB', '--label', 'tier=a', 'size=1')
    expect(out).toContain('a new cluster of 7 machines')
    expect(machinesOf(read()).find(({ name }) => name === 'big')).toMatchObject({
      vmid: 415,
      address: '10.4.0.25',
      cores: 4,
      memoryMiB: 32_768,
      labels: { tier: 'a', size: '1' },
    })
    expect(read()).toContain('NoSchedule\n  - name: big\n    role: worker\n')
    await run('node', 'remove', 'home', 'big')
    expect(read()).toBe(SPEC)
  })

  test('add spreads control planes across the nodes, and skips the gateway', async () => {
    const { run, read } = repository(
      SPEC.replace('gateway: 10.4.0.1 ', 'gateway: 10.4.0.12 ').replace(
        '  providers:',
        '  endpoint: { address: 10.4.0.10, managedBy: kube-vip }\n  providers:',
      ),
    )
    const { out, err } = await run('node', 'add', 'home', 'cp-{2..3}', '--role', 'control-plane')
    expect(out + err).toContain('a new cluster of 8 machines')
    expect(machinesOf(read()).slice(1, 3)).toMatchObject([
      { node: 'pve2', vmid: 402, address: '10.4.0.13' },
      { node: 'pve1', vmid: 403, address: '10.4.0.14' },
    ])
  })

  test('add takes an existing host, and rejects a name that is taken', async () => {
    const { run, read } = repository()
    const add = (name: string) =>
      run(
        'node',
        'add',
        'home',
        name,
        '--host',
        'ada@10.4.0.9:2222',
        '--host-key',
        HOST_KEY.replace('2r4e', '2r4f'),
        '--reserved-cpu',
        '2',
        '--workstation',
        '--optional',
      )
    expect([(await add('w-2')).status, read()]).toEqual([1, SPEC])
    await add('desk')
    expect(machinesOf(read()).find(({ name }) => name === 'desk')).toMatchObject({
      user: 'ada',
      port: 2222,
      address: '10.4.0.9',
      workstation: true,
      optional: true,
    })
  })

  test('add rejects --workstation for a VM', async () => {
    const { run, read } = repository()
    const { err } = await run('node', 'add', 'home', 'w-5', '--workstation')
    expect([err, read()]).toEqual([expect.stringContaining('Pass --host'), SPEC])
  })

  test.each(['w-1', 'w-2', 'w-3', 'w-4', 'nuc'])('remove %s leaves the other machines as they are', async (name) => {
    const { run, read } = repository()
    expect((await run('node', 'remove', 'home', name)).status).toBe(0)
    expect(machinesOf(read())).toEqual(machinesOf(SPEC).filter((machine) => machine.name !== name))
    expect(read()).toContain('\n\n  # Flux, because it is small\n')
  })

  test('remove refuses the last control plane', async () => {
    const { run, read } = repository()
    expect([(await run('node', 'remove', 'home', 'cp-1')).status, read()]).toEqual([1, SPEC])
  })
})

const specOf = (text: string) => parseClusterSpec(text, FILE, { repository: NO_ORIGIN }).spec!
const OTHER_KEY = HOST_KEY.replace('2r4e', '2r4f')
const withEndpoint = (endpoint: string) => SPEC.replace('  providers:', `  endpoint: ${endpoint}\n  providers:`)
const k3s = (more = '') => SPEC.replace('distribution: kubeadm', `distribution: k3s${more}`)

describe('node add, with the endpoint on the only control plane', () => {
  const ADD = ['node', 'add', 'home', 'cp-{2..3}']

  test('moves it to kube-vip on an address that no machine or resolver has', async () => {
    const { run, read } = repository(SPEC.replace('10.4.0.1 }', '10.4.0.1, nameservers: [10.4.0.27] }'))
    const { status, err } = await run(...ADD, '--address', '10.4.0.25../24')
    expect([status, err]).toEqual([0, expect.stringContaining('moves from 10.4.0.11 to 10.4.0.28')])
    expect(specOf(read()).endpoint).toMatchObject({ host: '10.4.0.28', keptBy: 'kube-vip' })
    expect(machinesOf(read()).filter(({ role }) => role === 'control-plane')).toHaveLength(3)
  })

  test.each([
    ['{ address: 10.4.0.11, keptBy: control-plane, certSANs: [api.lan] }', ['api.lan']],
    ['k8s.lan', ['k8s.lan']],
  ])('takes --endpoint, and keeps the names of %s', async (endpoint, certSANs) => {
    const { run, read } = repository(withEndpoint(endpoint))
    await run(...ADD, '--endpoint', '10.4.0.9')
    expect(specOf(read()).endpoint).toMatchObject({ host: '10.4.0.9', keptBy: 'kube-vip', certSANs })
  })

  test('answers a single new control plane with the range that works', async () => {
    const { run, read } = repository()
    const { status, err } = await run('node', 'add', 'home', 'cp-2')
    expect([status, err, read()]).toEqual([1, expect.stringContaining('cp-{2..3}'), SPEC])
  })

  test('names a command that gives K3s servers a shared address', async () => {
    const { run, read } = repository(k3s())
    const [, value = ''] = /config set home endpoint '(.*)'/.exec((await run(...ADD)).err) ?? []
    expect(specOf(read()).endpoint).toMatchObject({ host: '10.4.0.11' })
    await run('config', 'set', 'home', 'endpoint', value)
    expect(specOf(read()).endpoint).toMatchObject({ host: '10.4.0.25', keptBy: 'kube-vip' })
  })
})

describe('node replace', () => {
  test.each(['w-1', 'w-2', 'w-4'])(
    'gives %s a successor with the same settings, and changes no other',
    async (name) => {
      const { run, read } = repository()
      expect((await run('node', 'replace', 'home', name)).status).toBe(0)
      const successor = { name: 'w-5', vmid: 415, address: '10.4.0.25' }
      expect(machinesOf(read())).toEqual(
        machinesOf(SPEC).map((one) => (one.name === name ? { ...one, ...successor } : one)),
      )
      expect(read().match(/#.*/g)).toEqual(SPEC.match(/#.*/g))
    },
  )

  test('does not reuse the id or address of a machine that was just replaced', async () => {
    const { run, read } = repository()
    await run('node', 'replace', 'home', 'w-2')
    await run('node', 'replace', 'home', 'w-1')
    expect(machinesOf(read())[1]).toMatchObject({ name: 'w-6', vmid: 416, address: '10.4.0.26' })
  })

  test('moves the endpoint of a cluster of one node, sets the image and drops the MAC address', async () => {
    const alone = SPEC.replace(/ {2}- \{ name: 'w-.*NoSchedule\n/s, '').replace('debian-13', 'debian-12')
    const { run, read } = repository(alone.replace('id: 401', "id: 401, mac: 'BC:24:11:00:04:21'"))
    await run('node', 'replace', 'home', 'cp-1', '--image', 'debian-13', '--node', 'pve2')
    expect(read()).toBe(
      `${alone.replace('debian-12', 'debian-13').replace('cp-1', 'cp-2').replace('pve1, id: 401, address: 10.4.0.11', 'pve2, id: 402, address: 10.4.0.12')}  endpoint: { address: 10.4.0.13, managedBy: kube-vip }\n`,
    )
  })

  test.each([
    ['nuc', 'nuc-2', 1],
    ['w-3', 'w-5', 0],
  ])('makes an existing host the successor of %s', async (old, name, taints) => {
    const { run, read } = repository()
    await run('node', 'replace', 'home', old, '--host', 'ada@10.4.0.9', '--host-key', OTHER_KEY)
    const successor = machinesOf(read()).find((one) => one.name === name)
    expect(successor).toMatchObject({ kind: 'host', address: '10.4.0.9', user: 'ada', hostKey: OTHER_KEY })
    expect([successor?.taints.length, machinesOf(read()).length]).toEqual([taints, 6])
  })

  test.each(['usb', 'passthrough'])('says that a successor on the same node cannot share `%s`', async (setting) => {
    const text = SPEC.replace('id: 411..,', `id: 411.., ${setting}: [stick],`)
    const notesOf = async (...flags: string[]) =>
      (await repository(text).run('node', 'replace', 'home', 'w-1', ...flags)).err
    expect(await notesOf()).toContain(`pve1 needs a second device for each entry of \`${setting}\``)
    expect(await notesOf('--node', 'pve2')).not.toContain('second device')
  })

  test('follows an address that must be a node, and lists the other references', async () => {
    const components =
      '  components:\n    traefik: { address: 10.4.0.21 }\n    nfs: { server: 10.4.0.21, path: /data }\n'
    const { run, read, folder } = repository(k3s('\n    disable: [traefik, local-storage]') + components)
    mkdirSync(join(folder, 'clusters/home/apps'))
    writeFileSync(join(folder, 'clusters/home/apps/a.yaml'), 'a: w-10\nb: 10.4.0.210\nnodeName: w-1\n')
    const { err, out } = await run('node', 'replace', 'home', 'w-1')
    expect(err + out + read()).toContain(components.replace('10.4.0.21', '10.4.0.25'))
    expect(err).toContain(`${FILE}:${read().split('\n').length - 1}, clusters/home/apps/a.yaml:3\n`)
  })

  test.each([
    ['--name w-1', 'w-1', SPEC, 'same name'],
    ['--address 10.4.0.21', 'w-1', SPEC, 'same address'],
    ['--id 411', 'w-1', SPEC, 'same id'],
    ['--endpoint 10.4.0.9', 'w-1', SPEC, 'does not move the API endpoint'],
    ['--name mini', 'nuc', SPEC, 'Pass --host'],
    ['--image debian-13', 'w-1', SPEC.replace('image: debian-13', 'template: 9000'), 'providers.pve.template'],
    ['--name cp-2', 'cp-1', k3s('\n    datastore: sqlite'), 'Leave SQLite'],
    ['--name cp-2', 'cp-1', k3s('\n    tailnet: { connection: ts }'), 'managedBy: external'],
    ['--name w-5', 'w-1', SPEC.replace('[pve1, pve2]', "'pve1, pve2'"), 'would also change w-2'],
    ['--name w-5', 'w-1', `\`\`\`yaml\n${SPEC}\`\`\`\n`, 'not a plain YAML list'],
  ])('rejects %s for %s (%#)', async (flags, name, text, message) => {
    const { run, read } = repository(text)
    const { status, err } = await run('node', 'replace', 'home', name, ...flags.split(' '))
    expect([status, err, read()]).toEqual([1, expect.stringContaining(message), text])
  })

  test('asks for the endpoint if the successor of the only control plane is an existing host', async () => {
    const { err } = await repository().run(
      'node',
      'replace',
      'home',
      'cp-1',
      '--host',
      '10.4.0.9',
      '--host-key',
      OTHER_KEY,
    )
    expect(err).toContain('Pass --endpoint')
  })

  test('splits a range whose fields are spelled in another case', async () => {
    const { run, read } = repository(
      SPEC.replace('id: 411.., address:', 'ID: 411.., Address:').replace('machines', 'Machines'),
    )
    await run('node', 'replace', 'home', 'w-1')
    expect(machinesOf(read()).slice(1, 3)).toMatchObject([{ name: 'w-5' }, { vmid: 412, address: '10.4.0.22' }])
  })
})

describe('discover', () => {
  const peer = (name: string, address: string, more = {}) => ({
    HostName: name.toUpperCase(),
    DNSName: `${name}.tail1.ts.net.`,
    OS: 'linux',
    TailscaleIPs: ['fd7a:115c:a1e0::1', address],
    Online: true,
    ...more,
  })
  const STATUS = {
    BackendState: 'Running',
    Self: peer('laptop', '100.101.1.9', { OS: 'macOS' }),
    Peer: {
      a: peer('nuc', '100.101.1.1'),
      b: peer('gpu-1', '100.101.1.2', { Tags: ['tag:k8s'], Online: false }),
      c: peer('guest', '100.101.1.3', { ShareeNode: true }),
      d: peer('se-sto-wg-001', '100.101.1.4', { DNSName: 'se-sto-wg-001.mullvad.ts.net.', ExitNodeOption: true }),
    },
  }
  const discover = (status: object, ...flags: string[]) => discoverIn(SPEC, status, ...flags)
  async function discoverIn(spec: string, status: object, ...flags: string[]) {
    const { folder, run } = repository(spec)
    writeFileSync(
      join(folder, 'tailscale'),
      `#!/bin/sh\n[ "$*" = "status --json" ] && echo '${JSON.stringify(status)}'\n`,
    )
    chmodSync(join(folder, 'tailscale'), 0o755)
    return run('discover', ...flags)
  }

  test('shows which machines are in a cluster', async () => {
    expect((await discover(STATUS)).out).toMatch(/nuc +100\.101\.1\.1 +linux +online +home \(worker\)/)
  })

  test('knows a machine by its name only if its cluster runs over the tailnet', async () => {
    const status = { ...STATUS, Peer: { a: peer('cp-1', '100.101.1.7') } }
    const k3s = SPEC.replace('distribution: kubeadm', 'distribution: k3s\n    tailnet: { connection: home }')
    expect((await discoverIn(k3s, status)).out).toMatch(/cp-1 .* home \(control-plane\)/)
    expect((await discover(status)).out).not.toContain('home (')
  })

  test.each([
    [[], ['gpu-1', 'laptop', 'nuc']],
    [['GPU-*'], ['gpu-1']],
    [['--tag', 'k8s'], ['gpu-1']],
    [['--online', '--os', 'Linux'], ['nuc']],
    [['--unassigned'], ['gpu-1', 'laptop']],
  ])('filters by %j', async (flags, names) => {
    expect((await discover(STATUS, '--json', ...flags)).json[0]).toMatchObject({
      machines: names.map((name) => ({ name })),
    })
  })

  test('says when Tailscale is logged out', async () => {
    expect((await discover({ BackendState: 'NeedsLogin', Peer: null })).err).toContain('tailscale up')
  })
})

describe('merging a kubeconfig', () => {
  const admin = (key: string) =>
    JSON.stringify({
      clusters: [
        { name: 'default', cluster: { server: 'https://10.4.0.11:6443', 'certificate-authority-data': 'Y2E=' } },
      ],
      users: [
        {
          name: 'default',
          user: { 'client-certificate-data': 'Yw==', 'client-key-data': key, exec: { command: 'sh' } },
        },
      ],
    })
  const EXISTING =
    '# work\nclusters: null\ncontexts:\n- name: home\n  context: { cluster: other }\ncurrent-context: home\n'

  test('keeps every entry and the current context, and takes no exec plugin from a host', () => {
    const first = mergeKubeconfig(EXISTING, 'config', admin('YQ=='), 'home')
    const second = mergeKubeconfig(first.text, 'config', admin('Yg=='), 'home')
    expect([first.context, second.context]).toEqual(['home-2', 'home-3'])
    expect(mergeKubeconfig(second.text, 'config', admin('YQ=='), 'home')).toEqual({
      text: second.text,
      context: 'home-2',
    })
    expect(parse(second.text)).toMatchObject({
      'current-context': 'home',
      contexts: [
        { context: { cluster: 'other' } },
        { name: 'home-2' },
        { context: { cluster: 'home-3', user: 'home-3' } },
      ],
    })
    expect([second.text.includes('# work'), second.text.includes('exec')]).toEqual([true, false])
  })

  test('accepts many aliases, and refuses one without an anchor', () => {
    const merge = (text: string) => mergeKubeconfig(text, 'config', admin('YQ=='), 'home')
    expect(merge(`a: &a 1\nb: [${'*a, '.repeat(500)}]\n`).context).toBe('home')
    expect(() => merge('b: *a')).toThrow('config is not a valid kubeconfig')
  })

  test('refuses a file that is not a kubeconfig, without quoting it', () => {
    expect(() => mergeKubeconfig('users: [s3cret', 'config', admin('YQ=='), 'home')).toThrow(
      /^config is not a valid kubeconfig(?!.*s3cret)/,
    )
  })
})
