import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { policyProblems } from '../../../runner/workflows/policy/policy.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { slipway, temporaryRepository } from './console.ts'

const ORIGIN = 'git@github.com:ada/homelab.git'
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'

/** Runs `init` with a home directory that has a key, and returns the steps if the example `runner.yaml` allows them. */
async function initSteps(options: readonly string[], knownHosts = '') {
  using repository = temporaryRepository(ORIGIN)
  const { folder } = repository
  mkdirSync(join(folder, '.ssh'))
  writeFileSync(join(folder, '.ssh/id_ed25519.pub'), `${KEY} ada: #laptop\n`)
  writeFileSync(join(folder, 'known'), knownHosts)
  expect(await slipway(folder, ['init', ...options], { environment: { HOME: folder } })).toMatchObject({
    status: 0,
    err: '',
  })
  expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
  const { json } = await slipway(folder, ['plan', '--json'])
  const { plan } = (json[0]!['clusters'] as { readonly plan: Plan }[])[0]!
  chmodSync(join(folder, 'runner.example.yaml'), 0o600)
  expect(
    policyProblems(plan, noFacts('home'), undefined, readRunnerConfig(join(folder, 'runner.example.yaml'))),
  ).toEqual([])
  expect(readFileSync(join(folder, 'clusters/home/cluster.yaml'), 'utf8')).not.toContain('laptop')
  return new Map(plan.steps.map(({ id, step }) => [id, step]))
}

test("writes K3s on Proxmox with a pool, a VLAN and the user's key", async () => {
  const steps = await initSteps(['--distribution', 'k3s', '--pool', 'infra/k8s', '--vlan', '30'])
  expect(steps.get('create-vm/w-2')).toMatchObject({ pool: 'infra/k8s', vlan: 30, authorizedKeys: [KEY] })
  expect(steps.has('init-k3s/cp-1')).toBe(true)
})

test.each(['kubeadm', 'k3s'])('writes a single machine, or three control planes, with %s', async (distribution) => {
  const vms = async (...options: string[]) =>
    [...(await initSteps(['--distribution', distribution, ...options]))]
      .filter(([id]) => id.startsWith('create-vm/'))
      .map(([, step]) => step)
  expect(await vms('--workers', '0')).toMatchObject([{ vmid: 401, cores: 4, memoryMiB: 8192 }])
  expect(
    await vms('--control-planes', '3', '--workers', '3', '--control-plane-size', '3 cores, 2.5 GB RAM, 25G'),
  ).toMatchObject([
    ...[401, 402, 403].map((vmid) => ({ vmid, cores: 3, memoryMiB: 2560 })),
    ...[404, 405, 406].map((vmid) => ({ vmid, cores: 4, address: `10.4.0.${vmid - 390}/24` })),
  ])
})

test('leaves room for more VMs in the example runner.yaml, without the gateway and the end of the subnet', async () => {
  using repository = temporaryRepository()
  await slipway(repository.folder, ['init', '--first-address', '10.4.0.249/24', '--gateway', '10.4.0.253'])
  const file = join(repository.folder, 'runner.example.yaml')
  chmodSync(file, 0o600)
  expect(readRunnerConfig(file).allow).toMatchObject({
    vmids: ['401-410'],
    hosts: [249, 250, 251, 252, 254].map((last) => `10.4.0.${last}`),
  })
})

test('gives a single control plane a virtual address, which is not left for another VM', async () => {
  using repository = temporaryRepository()
  await slipway(repository.folder, ['init', '--endpoint', '10.4.0.14/24'])
  const read = (file: string) => readFileSync(join(repository.folder, file), 'utf8')
  expect(read('clusters/home/cluster.yaml')).toContain('endpoint: { address: 10.4.0.14, managedBy: kube-vip }')
  expect(read('runner.example.yaml')).toMatch(/10\.4\.0\.13,\s+10\.4\.0\.15/)
})

test('omits the pool and the key on request, and counts addresses across an octet', async () => {
  const steps = await initSteps(['--pool', 'none', '--ssh-key', 'none', '--first-address', '10.4.0.255/16'])
  expect(steps.get('create-vm/w-1')).toMatchObject({ address: '10.4.1.0/16', authorizedKeys: [] })
  expect(steps.get('create-vm/w-1')).not.toHaveProperty('pool')
})

test("reads hosts' keys by port from a file that lacks the forge's key", async () => {
  const known = `[192.168.1.20]:2222 ${KEY}\n192.168.1.21 ${KEY.replace(/h$/, 'i')}\n`
  const steps = await initSteps(
    ['--known-hosts', 'known', '--port', '2222', '--host', 'ada@192.168.1.20', '192.168.1.21:22'],
    known,
  )
  expect(steps.get('prepare-host/cp-1')).toMatchObject({ target: { user: 'ada', port: 2222, hostKey: { key: KEY } } })
  expect(steps.get('prepare-host/w-1')).toMatchObject({ target: { user: 'root', port: 22 } })
})

test('writes a host name without resolving it', async () => {
  const steps = await initSteps(['--known-hosts', 'known', '--host', 'ada@Mini.lan:2222'], `[mini.lan]:2222 ${KEY}\n`)
  expect(steps.get('prepare-host/cp-1')).toMatchObject({ target: { address: 'mini.lan', user: 'ada', port: 2222 } })
})

test.each([
  ['--vlan 4095', 'VLAN tag'],
  ['--pool 10.4.0.200-10.4.0.220', 'components.metallb'],
  ['--port 2222', 'requires --host'],
  ['--vlan 30 --host 10.4.0.1', 'only to Proxmox VMs'],
  ['--host 10.4.0.1:70000', 'SSH port'],
  ['--host ada@fd00::1', 'IPv6'],
  ['--first-address dhcp', 'DHCP'],
  ['--endpoint k8s.lan', 'unused IPv4 address'],
  ['--ssh-key missing', '--ssh-key'],
  ['--control-planes 2', '1 or 3'],
  ['--workers 51', 'from 0 to 50'],
  ['--worker-size 4,8,60', 'such as 4,8GiB,60GiB'],
  ['--control-plane-size 1,4GiB,40GiB', 'at least 2,2GiB,20GiB'],
  ['--workers 0 --worker-size 4,8GiB,60GiB', 'no workers'],
  ['--workers 1 --host 10.4.0.1', 'only to Proxmox VMs'],
  ['--distribution talos', '"talos"'],
])('rejects %s and writes nothing', async (options, cause) => {
  using repository = temporaryRepository(ORIGIN)
  const { status, err } = await slipway(repository.folder, ['init', ...options.split(' ')])
  expect(status).toBe(1)
  expect(err).toContain(cause)
  expect(existsSync(join(repository.folder, 'clusters'))).toBe(false)
})
