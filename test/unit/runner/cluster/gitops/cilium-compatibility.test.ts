import { expect, test } from 'vitest'
import { applyComponent } from '../../../../../runner/cluster/gitops/apply-component.ts'
import type { Lan } from '../../../../../runner/lan/lan.ts'
import type { ChartSource, Component } from '../../../../../src/core/model/component.ts'
import type { Step } from '../../../../../src/core/model/step.ts'
import { sampleSpec } from '../../../renderers/sample.ts'
import { fakeCluster, node } from '../fake-cluster.ts'

/** Returns a function that applies a version of Cilium, and returns the `upgradeCompatibility` that Helm got. */
function site(running?: string) {
  const cluster = fakeCluster({ nodes: [node('w-1')] })
  const runs = (version: string) => {
    const containers = [{ name: 'cilium-agent', image: `quay.io/cilium/cilium:v${version}` }]
    const spec = { template: { spec: { containers } } }
    cluster.objects.set('agents', [{ apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name: 'cilium' }, spec }])
  }
  if (running !== undefined) runs(running)
  let rendered: ChartSource | undefined
  const lan = {
    spec: { ...sampleSpec('flux'), network: { cni: { kind: 'cilium' } } },
    kube: async () => cluster.kube,
    sources: {
      async objects({ source }: { source: ChartSource }) {
        rendered = source
        return []
      },
    },
    clock: cluster.clock,
  } as unknown as Lan
  const context = { progress: () => undefined, signal: new AbortController().signal, deadline: 10_000 }
  return async (version: string, values: object = {}) => {
    const source = { from: 'chart', version, values }
    const component = { name: 'cilium', namespace: 'kube-system', secrets: [], source } as unknown as Component
    await applyComponent.apply({ component, componentDigest: version } as Step<'apply-component'>, lan, context)
    runs(version)
    return rendered?.values['upgradeCompatibility']
  }
}

test('upgrades keep the defaults of the minor that was installed first', async () => {
  const apply = site()
  expect(await apply('1.18.6')).toBeUndefined()
  expect(await apply('1.19.3')).toBe('1.18')
  expect(await apply('1.20.1')).toBe('1.18')
})

test('a cluster from an earlier release keeps those of the minor that it runs', async () => {
  expect(await site('1.19.3')('1.20.1')).toBe('1.19')
  expect(await site('1.20.0')('1.20.1')).toBeUndefined()
})

test('a rollback below the first minor counts as the first', async () => {
  const apply = site('1.20.1')
  expect(await apply('1.19.3')).toBeUndefined()
  expect(await apply('1.20.1')).toBe('1.19')
})

test("the user's own value wins", async () => {
  expect(await site('1.19.3')('1.20.1', { upgradeCompatibility: '1.20' })).toBe('1.20')
})
