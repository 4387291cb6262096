import { expect, test } from 'vitest'
import { secondCluster } from '../../../../runner/agent/verification/second-cluster.ts'
import { noFacts, type Facts } from '../../../../src/core/model/facts.ts'
import { applied, homeSpec, k3sOf, planOf, vm } from '../../core/plan-spec.ts'

const plane = (n: number) => vm(`cp-${n}`, { role: 'control-plane', vmid: 400 + n, address: `10.4.0.1${n}` })
const endpoint = { host: '10.4.0.10', port: 6443, keptBy: 'external', certSANs: [] } as const

for (const kubernetes of [homeSpec().kubernetes, k3sOf('1.36.3')]) {
  const old = homeSpec({ kubernetes, endpoint, machines: [1, 2, 3].map(plane) })
  const living = applied(planOf(old), noFacts('home'))
  const { distribution } = kubernetes

  test(`${distribution}: does not initialise a second cluster next to a running one`, () => {
    const spec = homeSpec({ kubernetes, endpoint, machines: [0, 1, 2, 3].map(plane) })
    const reviewed = planOf(spec)
    expect(reviewed.steps.filter(({ id }) => id.startsWith('init-'))).toHaveLength(1)
    expect(secondCluster(reviewed, planOf(spec, living), living)).toBe(
      'the plan would initialise a new cluster on cp-0, but home is already running with 3 nodes',
    )
  })

  test(`${distribution}: does not initialise a second cluster on a recreated machine`, () => {
    const lost: Facts = { ...living, machines: { ...living.machines, 'cp-1': {} } }
    expect(secondCluster(planOf(old), planOf(old, lost), lost)).toContain('on cp-1')
  })

  test(`${distribution}: resumes a plan that was interrupted after its own init`, () => {
    const reviewed = planOf(old)
    expect(secondCluster(reviewed, planOf(old, living), living)).toBeUndefined()
    expect(secondCluster(reviewed, reviewed, noFacts('home'))).toBeUndefined()
    const begun = { ...living, kubernetes: { ...living.kubernetes!, nodes: {} } }
    expect(secondCluster(reviewed, planOf(old, begun), begun)).toBeUndefined()
  })
}
