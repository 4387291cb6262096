import { expect, test } from 'vitest'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import { osNamed } from '../../../../sim/ssh/os.ts'
import { MAKING, vmSite } from '../vm-site.ts'

const LIST = '/etc/apt/sources.list.d/slipway-docker.list'

test('prepares a VM again after an upgrade to Debian 13, and restarts and installs nothing', async () => {
  await using site = await vmSite({ source: 'image: debian-12' })
  await site.run(site.lan, site.plan(), [...MAKING, 'prepare-host'])
  const { hosts } = site.world
  const inspect = async () => {
    const facts = await gatherFacts(site.spec, site.lan)
    return { upgradedFrom: facts.machines['cp-1']?.host?.upgradedFrom, plan: site.plan(site.spec, facts) }
  }
  expect((await inspect()).upgradedFrom).toBeUndefined()
  hosts.writeFile('cp-1', '/etc/os-release', osNamed('debian-13').osRelease)
  expect((await inspect()).upgradedFrom).toBe('bookworm')

  // An earlier Slipway wrote no record, and `apt modernize-sources` has converted the list.
  const converted = LIST.replace(/list$/, 'sources')
  await hosts.runAsRoot('cp-1', `rm /var/lib/slipway/release; mv ${LIST} ${LIST}.bak; touch ${converted}`)
  const { upgradedFrom, plan } = await inspect()
  expect(upgradedFrom).toBe('bookworm')
  expect(plan.notes).toContainEqual(expect.stringContaining('set it to debian-13'))
  const before = hosts.mutations('cp-1').length
  expect((await site.run(site.lan, plan, ['prepare-host'])).done).toEqual(['prepare-host/cp-1 applied'])
  expect(hosts.readFile('cp-1', LIST)).toContain('/linux/debian trixie stable')
  expect(hosts.readFile('cp-1', converted)).toBeUndefined()
  expect(hosts.mutations('cp-1').slice(before).join('\n')).not.toMatch(/restart|install|reboot/)
  const after = await inspect()
  expect(after.upgradedFrom).toBeUndefined()
  expect(after.plan.steps.map(({ step }) => step.kind)).not.toContain('prepare-host')
})
