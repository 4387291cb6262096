import { expect, test } from 'vitest'
import { selectCases } from '../../support/breadth.ts'
import { ALL } from '../../support/wide-run.ts'
import { Crash, crashAtEveryPoint } from './crash-points.ts'
import { sweepEnvironment } from './sweep-environment.ts'

/** More than a replacement has crash points. */
const MAX_RUNS = 100
const KUBE_VIP = '{ address: 10.4.0.10, managedBy: kube-vip }'

const withEndpoint = (endpoint: string | undefined) => (text: string) =>
  endpoint === undefined ? text : text.replace('  machines:\n', `  endpoint: ${endpoint}\n  machines:\n`)
const withSuccessor = (text: string): string =>
  text.replace('name: cp-1', 'name: cp-2').replace('id: 401, address: 10.4.0.11', 'id: 403, address: 10.4.0.13')

const CASES = [
  ['crash', 'from its own address to kube-vip', 'kubeadm', undefined, KUBE_VIP],
  ['crash', 'behind kube-vip', 'kubeadm', KUBE_VIP, KUBE_VIP],
  ['lost response', 'behind kube-vip', 'kubeadm', KUBE_VIP, KUBE_VIP],
  ['lost response', "from its own address to its successor's", 'kubeadm', undefined, undefined],
  ['lost response', 'behind kube-vip', 'k3s', KUBE_VIP, KUBE_VIP],
] as const

test.each(selectCases(CASES, 1))(
  'replaces the only control plane after each %s, %s, with %s',
  async (fault, _, distribution, before, after) => {
    await using site = await sweepEnvironment({ distribution, edit: withEndpoint(before) })
    await site.finish()
    await site.change((text) => withSuccessor(withEndpoint(after)(text)))
    const cluster = site.world.kube.clusters[0]!
    const points = crashAtEveryPoint(ALL ? undefined : /(join-node|demote-control-plane)\//)
    if (fault === 'lost response')
      site.setFaults({ hosts: { connectionResetAfter: points.scripts }, kube: { timeoutAfterEffect: points.writes } })

    const written: string[] = []
    for (let isDone = false; !isDone;) {
      expect(written.length).toBeLessThan(MAX_RUNS)
      // Without quorum, this write fails.
      const name = `before-run-${written.length}`
      const object = JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'default' } })
      expect(await cluster.kubectl(['apply', '-f', '-'], object)).toMatchObject({ exit: 0 })
      written.push(name)
      isDone = await site.run(fault === 'crash' ? { onEntry: points.nextRun() } : {}).then(
        ({ outcome }) => outcome === 'succeeded',
        (error: unknown) => (error instanceof Crash ? false : Promise.reject(error)),
      )
    }

    site.setFaults({ hosts: {}, kube: {} })
    expect(points.struck.size).toBeGreaterThan(ALL ? 10 : 3)
    expect(await site.state()).toMatchObject({
      left: [],
      nodes: ['cp-2 Ready', 'w-1 Ready'],
      vms: ['402 runs', '403 runs'],
      etcd: [{ name: 'cp-2', learner: false }],
    })
    expect(site.world.hosts.mutations('cp-2')).not.toContain('kubeadm init')
    const { stdout } = await cluster.kubectl(['-n', 'default', 'get', 'configmaps', '--no-headers'], '')
    expect(stdout.match(/before-run-\d+/g)?.toSorted()).toEqual(written.toSorted())
  },
  900_000,
)
