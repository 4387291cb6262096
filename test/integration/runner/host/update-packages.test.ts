import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import { kindsCoveredBy } from '../../../e2e/step-coverage.ts'
import { simulatedSite, CP_1, W_1, withoutRepository, type Site } from '../../../unit/runner/simulated-site.ts'

const W_2 = { name: 'w-2', address: '10.4.0.22', role: 'worker' as const }

describe('OS updates', () => {
  let site: Site
  beforeAll(async () => {
    site = await simulatedSite({
      prepared: false,
      machines: [CP_1, W_1, W_2],
      more: 'upgrades: { osPackages: security }',
    })
    const made = await site.run(site.firstPlan(), withoutRepository)
    if (made.outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(made.outcome))
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const host = (name: string) => site.world.hosts.host(name)
  /** Simulates the release of newer package versions. */
  const age = (name: string, ...packages: readonly string[]) => {
    for (const one of packages)
      host(name).packages.set(one, { name: one, version: '0.9-1', held: one === 'curl', auto: true })
  }
  const plan = async () => {
    const { plan: made, problems } = planCluster(
      site.spec,
      blueprint(site.spec),
      await gatherFacts(site.spec, site.lan),
    )
    if (made === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
    return { ...made, steps: made.steps.filter(withoutRepository) }
  }
  const updates = async () =>
    (await plan()).steps.flatMap(({ id, step, summary }) => (step.kind === 'update-packages' ? [[id, summary]] : []))

  test('installs security updates, skips held packages and does not reboot needlessly', async () => {
    expect(await updates()).toEqual([])
    age('w-1', 'openssl', 'curl', 'python3')
    expect(await updates()).toEqual([['update-packages/w-1', '1 security update: openssl']])
    const booted = host('w-1').bootId
    const { outcome, done } = await site.run(await plan())
    expect(outcome).toEqual({ outcome: 'succeeded' })
    const applied = done.flatMap((line) => (line.endsWith(' applied') ? [line.split('/')[0]] : []))
    expect(applied).toEqual(
      expect.arrayContaining(['drain-node', ...kindsCoveredBy('test/integration/runner/host/update-packages.test.ts')]),
    )
    expect(host('w-1').packages.get('openssl')).toMatchObject({ version: '3.0.17-1~deb12u3', auto: true })
    expect(host('w-1').packages.get('curl')).toMatchObject({ version: '0.9-1', held: true })
    expect(host('w-1').packages.get('python3')).toMatchObject({ version: '0.9-1' })
    expect(host('w-1').bootId).toBe(booted)
    expect(await updates()).toEqual([])
  })

  test('reboots for a new kernel and continues when the kubelet is back', async () => {
    age('cp-1', 'linux-image-cloud-amd64')
    const booted = host('cp-1').bootId
    const { outcome } = await site.run(await plan())
    expect(outcome).toEqual({ outcome: 'succeeded' })
    expect(host('cp-1').bootId).not.toBe(booted)
    expect(await updates()).toEqual([])
  })

  test('detects a reboot that is still pending', async () => {
    site.world.hosts.writeFile('w-2', '/run/reboot-required', '*** System restart required ***\n')
    expect(await updates()).toEqual([['update-packages/w-2', 'a reboot required by installed updates']])
    const { outcome } = await site.run(await plan())
    expect(outcome).toEqual({ outcome: 'succeeded' })
    expect(await updates()).toEqual([])
  })

  test('reports a node that loses its security archive, and updates it despite another broken source', async () => {
    age('w-1', 'openssl')
    const reviewed = await plan()
    host('w-1').unreachableArchives.add('http://deb.debian.org/debian-security')
    site.world.hosts.writeFile('w-1', '/var/lib/slipway/lists', '0\n')
    site.world.hosts.writeFile('w-1', '/run/reboot-required', '')
    const { steps, notes } = await plan()
    expect(steps.filter(({ machine }) => machine === 'w-1')).toEqual([])
    expect(notes).toEqual([expect.stringContaining('pending updates on w-1')])
    expect((await site.run(reviewed)).outcome).toMatchObject({
      failed: [{ problem: { code: 'host.update', what: expect.stringContaining('security archive') } }],
    })

    host('w-1').unreachableArchives.clear()
    site.world.hosts.writeFile('w-1', '/etc/apt/sources.list.d/gone.list', 'deb https://example.org/gone stable main\n')
    expect((await site.run(await plan())).outcome).toEqual({ outcome: 'succeeded' })
    expect(host('w-1').packages.get('openssl')?.version).toBe('3.0.17-1~deb12u3')
  })

  test('resumes after a power failure during the installation', async () => {
    age('w-1', 'openssl')
    const rest = await plan()
    const booted = host('w-1').bootId
    // The first script checks for updates, and the second installs them.
    site.world.setFaults({ hosts: { rebootDuring: { match: 'bash -s', calls: [2] } } })
    await site.run(rest)
    site.world.setFaults({ hosts: {} })
    expect(host('w-1').bootId).not.toBe(booted)
    expect((await site.run(await plan())).outcome).toEqual({ outcome: 'succeeded' })
    expect(await updates()).toEqual([])
    expect(host('w-1').packages.get('openssl')?.version).toBe('3.0.17-1~deb12u3')
  })
})
