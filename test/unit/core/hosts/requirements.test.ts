import { expect, test } from 'vitest'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { planWithFacts } from '../../../../src/blueprint/versions.ts'
import { type Facts, noFacts } from '../../../../src/core/model/facts.ts'
import type { HostInspection } from '../../../../src/core/model/facts/host-requirements.ts'
import { createPlanContext } from '../../../../src/core/planner/create-context.ts'
import { requirementsDigest, uninspectedHosts } from '../../../../src/core/planner/hosts/new-hosts.ts'
import { unmetRequirements } from '../../../../src/core/planner/hosts/requirements.ts'
import { applied, homeSpec, host, k3sOf, planOf } from '../plan-spec.ts'

const CONTROL_PLANE = host('cp-1', { role: 'control-plane', address: '10.4.0.11' })
const spec = homeSpec({ providers: {}, machines: [CONTROL_PLANE, host('w-1')] })
const needsOf = (name: string) => blueprint(spec).hostNeeds!(name)!

const CONTROLLERS = ['cpuset', 'cpu', 'memory', 'pids']
const FIT: HostInspection = {
  isMember: false,
  os: { id: 'debian', version: '12', arch: 'amd64' },
  kernel: '6.1.0-40-cloud-amd64',
  container: undefined,
  withheld: [],
  cgroups: { version: 2, controllers: CONTROLLERS },
  clockSkewSeconds: 300,
  cores: 2,
  memoryMiB: 1700,
  imageStore: { directory: '/var/lib/containerd', fileSystem: 'ext4' },
  freePercent: { images: 15, kubelet: 10 },
  resolver: { file: '/etc/resolv.conf', nameservers: ['10.4.0.1', 'fd00::1'] },
  zfsVersion: undefined,
  missingModules: [],
  conflictingPackages: [],
  listeningPorts: [22],
  firewalls: [],
  otherKubernetes: undefined,
}
const on = (fileSystem: string) => ({ imageStore: { directory: '/var/lib/containerd', fileSystem } })
const asking = (...nameservers: string[]) => ({ resolver: { file: '/etc/resolv.conf', nameservers } })
const unmet = (found: Partial<HostInspection>, name = 'cp-1') =>
  unmetRequirements(name, { ...FIT, ...found }, needsOf(name))
const codes = (found: Partial<HostInspection>, name?: string) => unmet(found, name).map(({ code }) => code)

test.each<[Partial<HostInspection>, string[]]>([
  [{}, []],
  [{ cgroups: { version: 2, controllers: ['cpuset', 'cpu', 'pids'] } }, ['host.memory-cgroup']],
  [{ cgroups: { version: 2, controllers: ['cpu', 'memory', 'pids'] } }, ['host.cgroups']],
  [{ cgroups: { version: 1, controllers: CONTROLLERS } }, ['host.cgroups']],
  [{ clockSkewSeconds: -301 }, ['host.clock']],
  [{ memoryMiB: 1699 }, ['host.too-small']],
  [{ cores: 1, ...on('nfs4') }, ['host.too-small', 'host.file-system']],
  [{ ...on('zfs'), zfsVersion: '2.1.5-1' }, ['host.file-system']],
  [{ ...on('zfs'), zfsVersion: '2.2.0' }, []],
  [{ freePercent: { images: 14.9, kubelet: 50 } }, ['host.disk-space']],
  [{ freePercent: { images: 50, kubelet: 9.9 } }, ['host.disk-space']],
  [asking('10.4.0.1', '127.0.1.1'), ['host.resolver']],
  [asking('::1'), ['host.resolver']],
  [asking('10.4.0.1', '10.4.0.2', '10.4.0.3', '127.0.0.1'), []],
  [{ isMember: true, ...asking('127.0.0.1'), freePercent: { images: 1, kubelet: 1 } }, []],
  [{ container: 'lxc' }, []],
  [{ container: 'lxc', withheld: ['kernel.panic'] }, ['host.container']],
  [{ conflictingPackages: ['docker.io'] }, ['host.removes-others']],
  [{ listeningPorts: [2379] }, ['host.port-in-use']],
  [{ firewalls: [{ name: 'iptables', lines: ['-P INPUT DROP'] }] }, ['host.firewall']],
  [{ otherKubernetes: 'k0s', listeningPorts: [10_250] }, ['host.another-cluster']],
  [{ os: { id: 'rocky', version: '9', arch: 'amd64' }, conflictingPackages: undefined }, ['plan.unsupported-host']],
])('a control plane with %j fails %j', (found, expected) => {
  expect(codes(found)).toEqual(expected)
})

test('K3s copes with a resolver on loopback and with a fuller disk', () => {
  const needs = blueprint({ ...spec, kubernetes: k3sOf('1.36.3') }).hostNeeds!('w-1')!
  const found = { ...FIT, ...asking('127.0.0.1'), freePercent: { images: 5, kubelet: 5 } }
  expect(unmetRequirements('w-1', found, needs)).toEqual([])
})

test('a worker may be small, and needs fewer ports', () => {
  expect(codes({ cores: 1, memoryMiB: 920, listeningPorts: [2379, 6443] }, 'w-1')).toEqual([])
})

test.each([
  'os',
  'cgroups',
  'clockSkewSeconds',
  'cores',
  'memoryMiB',
  'imageStore',
  'freePercent',
  'resolver',
  'conflictingPackages',
  'listeningPorts',
  'firewalls',
])('does not pass a host whose %s could not be read', (fact) => {
  expect(codes({ [fact]: undefined })).toEqual(['host.look'])
})

test.each([
  ['ubuntu', '5.15.0-1060-raspi', 'linux-modules-extra-raspi'],
  ['ubuntu', '6.8.0-88-generic', 'linux-modules-extra-6.8.0-88-generic'],
  ['debian', '6.1.0-40-cloud-arm64', 'linux-image-arm64'],
  ['debian', '6.12.25+rpt-rpi-2712', 'linux-image-rpi-2712'],
])('names the package with a missing module on %s %s', (id, kernel, name) => {
  expect(unmet({ os: { id, version: '', arch: 'arm64' }, kernel, missingModules: ['vxlan'] })).toMatchObject([
    { code: 'host.kernel-module', remedy: expect.stringContaining(`install ${name}\``) },
  ])
})

test('asks of a member only what its kubelet needs to start again', () => {
  const cgroups = { version: 1, controllers: ['memory'] } as const
  expect(codes({ isMember: true, os: undefined, cores: 1, cgroups, clockSkewSeconds: 999 })).toEqual(['host.clock'])
})

/** The facts after w-1 was inspected for `spec`. */
function inspected(found: Partial<HostInspection>, facts = noFacts('home')): Facts {
  const { target } = createPlanContext(spec, blueprint(spec), facts).machines[1]!
  const requirements = { digest: requirementsDigest(target, needsOf('w-1')), unmet: unmet(found, 'w-1') }
  const observed = { kubeadm: 'none', ...facts.machines['w-1']?.host, reachable: true, requirements } as const
  return { ...facts, machines: { ...facts.machines, 'w-1': { host: observed } } }
}
const LATE = { clockSkewSeconds: -999 }

test('the plan fails on a new host, and not on a member', () => {
  expect(planWithFacts(spec, inspected(LATE)).problems).toMatchObject([{ code: 'host.clock', where: 'w-1' }])
  expect(planWithFacts(spec, inspected(LATE, applied(planOf(spec), noFacts('home')))).problems).toEqual([])
})

test('an inspection does not count for another machine with the same name', () => {
  const moved = homeSpec({ providers: {}, machines: [CONTROL_PLANE, host('w-1', { address: '10.4.0.99' })] })
  expect(planWithFacts(moved, inspected(LATE)).problems).toEqual([])
  expect(uninspectedHosts(moved, blueprint(moved), inspected({}))).toEqual(['cp-1', 'w-1'])
  expect(uninspectedHosts(spec, blueprint(spec), inspected({}))).toEqual(['cp-1'])
  expect(uninspectedHosts(spec, blueprint(spec), applied(planOf(spec), noFacts('home')))).toEqual([])
})
