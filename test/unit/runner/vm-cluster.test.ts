import { rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { gatherFacts } from '../../../runner/facts/gather.ts'
import { clusterText, parsed, STEP_KINDS_WITHOUT_REPOSITORY, vmSite } from './vm-site.ts'

test('builds a Ready node on an empty hypervisor, after which the plan is empty', async () => {
  await using site = await vmSite()
  const { outcome } = await site.run(site.lan, site.plan(), STEP_KINDS_WITHOUT_REPOSITORY)
  expect(outcome).toEqual({ outcome: 'succeeded' })
  const facts = await gatherFacts(site.spec, site.lan)
  expect(facts.kubernetes?.nodes['cp-1']).toMatchObject({ ready: true, role: 'control-plane', address: '10.4.0.11' })
  expect(facts.machines['cp-1']?.host).toMatchObject({ reachable: true, kubeadm: 'this-cluster' })
  // The view of another runner that can log in, or of this one without its credentials.
  site.lan.keys.forgetKubeconfig()
  expect((await gatherFacts(site.spec, site.lan)).kubernetes).toEqual(facts.kubernetes)
  // Only the steps that need a reachable repository remain.
  const left = site.plan(site.spec, facts).steps.map(({ step }) => step.kind)
  expect(left.filter((kind) => STEP_KINDS_WITHOUT_REPOSITORY.includes(kind) && kind !== 'await-cluster')).toEqual([])

  const machine = site.world.hosts.names()[0] ?? ''
  const before = site.world.hosts.mutations(machine).length
  expect((await site.run(site.lan, site.plan(), STEP_KINDS_WITHOUT_REPOSITORY)).outcome).toEqual({
    outcome: 'succeeded',
  })
  expect(site.world.hosts.mutations(machine)).toHaveLength(before)
})

test('a runner that lost everything but its SSH key changes no machine until it has identified it', async () => {
  await using site = await vmSite()
  await site.run(site.lan, site.plan(), STEP_KINDS_WITHOUT_REPOSITORY)
  const newer = parsed(
    clusterText()
      .replace('1.36.3', '1.36.4')
      .replace('  machines:', '  upgrades: { osPackages: security }\n  machines:'),
  )
  rmSync(site.keys.path('clusters'), { recursive: true })
  const [machine = ''] = site.world.hosts.names()
  site.world.hosts.writeFile(machine, '/run/reboot-required', '')
  const { bootId } = site.world.hosts.host(machine)

  const lan = await site.lanOf(newer)
  const blind = site.plan(newer, await gatherFacts(newer, lan))
  const kinds = [...STEP_KINDS_WITHOUT_REPOSITORY, 'update-packages'] as const
  const { outcome, done } = await site.run(lan, blind, kinds)
  expect(outcome).toEqual({ outcome: 'succeeded' })
  expect(done).toEqual(expect.arrayContaining(['prepare-host/cp-1 already', 'update-packages/cp-1 already']))
  expect(site.world.hosts.host(machine).bootId).toBe(bootId)
  const seen = site.plan(newer, await gatherFacts(newer, lan))
  expect(seen.steps.map(({ id }) => id)).toEqual(expect.arrayContaining(['upgrade-node/cp-1', 'update-packages/cp-1']))
})
