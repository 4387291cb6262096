import { expect, test } from 'vitest'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { type Facts, type MachineFacts, noFacts } from '../../../src/core/model/facts.ts'
import { digestSpec } from '../../../src/core/model/plan.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const spec = homeSpec()
const running = applied(planOf(spec), noFacts('home'))
const { vm, host } = running.machines['w-1']!
const access = { keys: [], runnerKey: 'ssh-ed25519 RUNNER', nameservers: ['10.4.0.1'] }
const withLostKey = { ...vm!, access: { ...access, keys: ['ssh-ed25519 LOST'] } }
const UNREACHABLE = { reachable: false, kubeadm: 'none' } as const

function planWith(worker: MachineFacts) {
  const facts: Facts = { ...running, machines: { ...running.machines, 'w-1': { vm: vm!, host: host!, ...worker } } }
  const plan = planOf(spec, facts)
  const steps = plan.steps
    .filter(({ machine }) => machine === 'w-1')
    .map(({ step, impact }) => `${step.kind} ${impact}`)
  return { steps, notes: plan.notes?.join('\n') ?? '', after: planOf(spec, applied(plan, facts)).steps }
}

test('removes a key from a running node without a drain or a restart', () => {
  expect(planWith({ vm: withLostKey })).toEqual({ steps: ['set-vm-access live'], notes: '', after: [] })
  expect(planWith({ vm: { ...vm!, access } })).toEqual({ steps: [], notes: '', after: [] })
})

test('says that a removed key still works on a VM that is unreachable or off', () => {
  const unreachable = planWith({ vm: withLostKey, host: UNREACHABLE })
  expect(unreachable.steps).toEqual([])
  expect(unreachable.notes).toMatch(/pending on w-1 .*a removed SSH key still works there/)
  const off = planWith({ vm: { ...withLostKey, running: false }, host: UNREACHABLE })
  expect(off.steps).toEqual(['start-vm nothing', 'await-host nothing', 'set-vm-access live'])
  expect(off.notes).toContain('A removed SSH key still works on w-1')
})

test('says what new DNS servers mean for pods', () => {
  const { steps, notes } = planWith({ vm: { ...vm!, access: { ...access, nameservers: ['10.4.0.9'] } } })
  expect(steps).toEqual(['set-vm-access live'])
  expect(notes).toContain('rollout restart deployment coredns')
})

test('names the way to another gateway, bridge or prefix length', () => {
  const { steps, notes } = planWith({
    vm: {
      ...vm!,
      network: { mac: 'BC:24:11:00:00:01' },
      created: { gateway: '10.4.0.9', bridge: 'b', prefixLength: '8' },
    },
  })
  expect(steps).toEqual([])
  expect(notes.match(/slipway node replace/g)).toHaveLength(3)
})

test('prepares a host again that was upgraded in place, without a drain', () => {
  expect(planWith({ host: { ...host!, upgradedFrom: 'bookworm' } })).toEqual({
    steps: ['prepare-host restart'],
    notes: '',
    after: [],
  })
})

// If the digest changed, an upgrade of Slipway would pass for an edit, and apply the differences that are pending.
test('an unchanged spec has the digest that releases 0.2 and 0.3 recorded', () => {
  const text = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { cni: { kind: flannel } }
  providers:
    pve: { kind: proxmox, connection: lab, image: debian-12, storage: local-lvm, gateway: 10.4.0.1 }
  gitops: { engine: flux }
  machines:
    - { name: cp-1, role: control-plane, provider: pve, node: pve1, id: 401, address: 10.4.0.11/24 }
`
  const repository = { sshUrl: 'ssh://git@x/a/b.git', branch: 'main', knownHosts: [] }
  expect(digestSpec(parseClusterSpec(text, 'clusters/home/cluster.yaml', { repository }).spec!)).toBe(
    'f1076f5c4095176fb3d2798ab865cc57e22fde738ccba8fc314a157d5144c506',
  )
})
