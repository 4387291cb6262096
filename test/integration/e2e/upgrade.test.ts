import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { kindsCoveredBy } from '../../e2e/step-coverage.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { selectForges } from '../../support/breadth.ts'

describe.each(selectForges('gitlab'))('a Kubernetes upgrade on %s', (forge) => {
  let site: E2eEnvironment
  const at = (version: string): string => site.spec.replace('version: 1.36 #', `version: ${version} #`)
  const versions = () =>
    site.kubectl(
      'get',
      'nodes',
      '-o',
      'jsonpath={range .items[*]}{.metadata.name} {.status.nodeInfo.kubeletVersion}{"\\n"}{end}',
    )

  beforeAll(async () => {
    site = await e2eEnvironment({ forge })
    site.startRunner()
    const pull = await site.mergedPullRequest({ [FILE]: at('1.35.4') })
    await site.run(pull, (body) => body.includes(': done'))
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('an unsupported version change is rejected with the version to use instead', async () => {
    const pull = await site.openPullRequest({ [FILE]: at('1.35.3') })
    const plan = await site.plan(pull)
    expect(plan).toContain('Kubernetes cannot be downgraded')
    expect(plan).toContain('to 1.35.4')
  })

  test("the plan shows each machine's impact, the merge upgrades one node at a time, and no steps remain", async () => {
    const pull = await site.openPullRequest({ [FILE]: at('1.36.3') })
    const plan = await site.plan(pull)
    expect(plan).toContain('Kubernetes 1.35.4 → 1.36.3')
    expect(plan).toContain('nothing is destroyed')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const run = await site.run(pull)
    expect(run).toContain('### `home`: done')
    expect(await versions()).toBe('cp-1 v1.36.3\nw-1 v1.36.3\nw-2 v1.36.3')
    expect(await site.kubectl('get', 'nodes', '-o', 'jsonpath={.items[*].spec.unschedulable}')).toBe('')
    expect(await site.stepsLeft(at('1.36.3'))).toEqual([])
    expect(site.kindsDone()).toEqual(
      expect.arrayContaining([...kindsCoveredBy('test/integration/e2e/upgrade.test.ts')]),
    )
    const kubeadm = (name: string) =>
      site.world.hosts.mutations(name).filter((what) => what.startsWith('kubeadm upgrade'))
    expect(kubeadm('cp-1')).toEqual(['kubeadm upgrade apply v1.36.3'])
    expect(kubeadm('w-2')).toEqual(['kubeadm upgrade node'])
  })
})
