import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { SimPullRequest } from '../../../sim/forge.ts'
import { kindsCoveredBy } from '../../e2e/step-coverage.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { selectForges } from '../../support/breadth.ts'

const OLD = '1.35.7+k3s1'
const NEW = '1.36.4+k3s1'

/** Three servers behind a kube-vip address, plus agents, installed from the local release mirror. */
function k3s(site: E2eEnvironment, version: string, agents = 2): string {
  return site.spec
    .replace(
      /distribution: kubeadm\n {4}version: .*/,
      `distribution: k3s\n    version: ${version}\n    disable: [traefik, servicelb]`,
    )
    .replace('  network:', '  endpoint: { address: 10.4.0.10 }\n  network:')
    .replace('name: cp-1', 'name: cp-{1..3}')
    .replace('id: 401', 'id: 401..')
    .replace('address: 10.4.0.11/24', 'address: 10.4.0.11../24')
    .replace('name: w-{1..2}', `name: w-{1..${agents}}`)
    .replace('id: 402..', 'id: 411..')
    .replace('address: 10.4.0.12../24', 'address: 10.4.0.21../24')
    .replace('    manifests:', '    binaries: { https://github.com: http://10.4.0.5/github.com }\n    manifests:')
}

describe.each(selectForges('github'))('K3s, three servers and two agents, on %s', (forge) => {
  let site: E2eEnvironment
  const versions = () =>
    site.kubectl(
      'get',
      'nodes',
      '-o',
      'jsonpath={range .items[*]}{.metadata.name} {.status.nodeInfo.kubeletVersion}{"\\n"}{end}',
    )
  /** Five machines take a while, so wait for the run in stages. */
  const ended = async (pull: SimPullRequest, ...parts: readonly string[]) => {
    const over = (body: string) => /: (done|failed)/.test(body)
    for (const part of parts) await site.run(pull, (body) => over(body) || body.includes(part))
    return site.run(pull, over)
  }

  beforeAll(async () => {
    site = await e2eEnvironment({ forge })
    site.startRunner()
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  test('a pull request creates a cluster whose nodes are all Ready', async () => {
    const pull = await site.openPullRequest({ [FILE]: k3s(site, OLD) })
    expect(await site.plan(pull)).toContain('a new cluster of 5 machines, nothing is destroyed')
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(
      await ended(
        pull,
        '`cp-1` booted',
        '`cp-1` prepared',
        '`w-2` prepared',
        '`cp-1` control plane started',
        '`cp-2` joined',
        '`cp-3` joined',
        '`flux` installed',
      ),
    ).toContain('### `home`: done')
    expect(await versions()).toBe(['cp-1', 'cp-2', 'cp-3', 'w-1', 'w-2'].map((name) => `${name} v${OLD}`).join('\n'))
    expect(site.world.kube.clusters[0]?.etcdMembers().map(({ name }) => name)).toEqual(['cp-1', 'cp-2', 'cp-3'])
    expect(await site.stepsLeft(k3s(site, OLD))).toEqual([])
    expect(site.kindsDone()).toEqual(expect.arrayContaining([...kindsCoveredBy('test/integration/e2e/k3s.test.ts')]))
  })

  test('an upgrade goes through the servers one at a time, then the agents', async () => {
    const pull = await site.openPullRequest({ [FILE]: k3s(site, NEW) })
    expect(await site.plan(pull)).toContain(`K3s ${OLD} → ${NEW}`)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    expect(await ended(pull, ...['cp-1', 'cp-2', 'cp-3', 'w-1'].map((name) => `\`${name}\` uncordoned`))).toContain(
      '### `home`: done',
    )
    expect(await versions()).toBe(['cp-1', 'cp-2', 'cp-3', 'w-1', 'w-2'].map((name) => `${name} v${NEW}`).join('\n'))
    expect(await site.kubectl('get', 'nodes', '-o', 'jsonpath={.items[*].spec.unschedulable}')).toBe('')
    expect(await site.stepsLeft(k3s(site, NEW))).toEqual([])
  })

  test('an agent added by a pull request joins', async () => {
    const more = await site.mergedPullRequest({ [FILE]: k3s(site, NEW, 3) })
    expect(await ended(more, '`w-3` booted', '`w-3` prepared')).toContain('### `home`: done')
    expect(await site.kubectl('get', 'nodes', '-o', 'name')).toContain('node/w-3')
    expect(await site.stepsLeft(k3s(site, NEW, 3))).toEqual([])
  })
})
