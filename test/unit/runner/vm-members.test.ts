import { expect, test } from 'vitest'
import { gatherFacts } from '../../../runner/facts/gather.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { StepKind } from '../../../src/core/model/step.ts'
import { volume } from '../core/moves/cluster.ts'
import { clusterText, parsed, STEP_KINDS_WITHOUT_REPOSITORY, vmSite } from './vm-site.ts'
import { proxmoxApi } from '../../../runner/providers/proxmox/connect.ts'

const KINDS: readonly StepKind[] = [
  ...STEP_KINDS_WITHOUT_REPOSITORY.filter((kind) => kind !== 'install-engine'),
  'drain-node',
  'remove-node',
  'destroy-vm',
]

/** Up to three control planes behind an externally managed endpoint. */
function planes(count: number): BuiltSpec {
  const text = clusterText().replace(
    '  network:',
    '  endpoint: { address: 10.4.0.10, port: 6443, keptBy: external }\n$&',
  )
  const [line = ''] = /^ {4}- \{ name: cp-1.*\n/m.exec(text) ?? []
  const lines = Array.from({ length: count }, (_, at) =>
    line
      .replace('cp-1', `cp-${at + 1}`)
      .replace('401', `40${at + 1}`)
      .replace('.11/', `.1${at + 1}/`),
  )
  return parsed(text.replace(line, lines.join('')))
}

test("removes a control plane's etcd member before its VM is destroyed or replaced, whatever the Nodes show", async () => {
  await using site = await vmSite()
  const members = () =>
    site.world.kube.clusters[0]!.etcdMembers().map(({ name, running }) => (running ? name : `${name}!`))
  const three = planes(3)
  const lan = await site.lanOf(three)
  const plan = async (spec: BuiltSpec) => site.plan(spec, await gatherFacts(spec, await site.lanOf(spec)))
  expect((await site.run(lan, site.plan(three), KINDS)).outcome).toEqual({ outcome: 'succeeded' })
  const kube = await lan.kube()
  const node = (name: string) => ({ apiVersion: 'v1', kind: 'Node', name })

  // cp-3 was destroyed and its Node deleted, but it is still an etcd member.
  const proxmox = proxmoxApi(lan, 'lab')
  await proxmox.change('POST', '/nodes/pve1/qemu/403/status/stop', {}, { timeoutMs: 60_000 })
  await proxmox.change('DELETE', '/nodes/pve1/qemu/403', { purge: 1 }, { timeoutMs: 60_000 })
  await kube.delete(node('cp-3'))
  expect(members()).toEqual(['cp-1', 'cp-2', 'cp-3!'])
  expect((await site.run(lan, await plan(three), KINDS)).outcome).toEqual({ outcome: 'succeeded' })
  expect(members()).toEqual(['cp-1', 'cp-2', 'cp-3'])

  // One was interrupted before kubeadm labelled it as a control plane; the other has no Node.
  const marked = 'node-role.kubernetes.io/control-plane'
  await kube.patch(node('cp-2'), { metadata: { labels: { [marked]: null } } })
  await kube.delete(node('cp-3'))
  const one = planes(1)
  const smaller = await plan(one)
  expect(smaller.steps.filter(({ step }) => step.kind === 'remove-node')).toMatchObject([{ step: { role: 'worker' } }])
  // A volume that the plan has not seen keeps its VM, although no `remove-node` looks for it.
  await kube.create(volume('late', 'cp-3'))
  expect((await site.run(await site.lanOf(one), smaller, KINDS)).outcome).toMatchObject({
    failed: [{ step: 'destroy-vm/cp-3', problem: { code: 'volume.left-behind' } }],
  })
  await kube.delete({ apiVersion: 'v1', kind: 'PersistentVolume', name: 'pvc-late' })
  expect((await site.run(await site.lanOf(one), smaller, KINDS)).done).toEqual(
    expect.arrayContaining(['destroy-vm/cp-2 already', 'destroy-vm/cp-3 applied']),
  )
  expect(members()).toEqual(['cp-1'])
  expect(await kube.version()).toBe('v1.36.3')
})
