import { expect, test } from 'vitest'
import type { Check, CheckContext } from '../../../../runner/workflows/verify/check.ts'
import { gpus } from '../../../../runner/workflows/verify/checks/gpus.ts'
import { nodes } from '../../../../runner/workflows/verify/checks/nodes.ts'
import { homeSpec, host } from '../../core/plan-spec.ts'

const GPU = { vendor: 'nvidia', count: 1, driver: 'host', driverBranch: 'latest' } as const
const spec = homeSpec({ machines: [host('nuc'), host('laptop', { optional: true, gpus: GPU })] })

async function states(check: Check, ...down: string[]) {
  const list = async () =>
    spec.machines.map(({ name }) => ({
      metadata: { name },
      status: { conditions: [{ type: 'Ready', status: down.includes(name) ? 'Unknown' : 'True' }] },
    }))
  const findings = await check({ lan: { spec }, kube: { list } } as unknown as CheckContext)
  return findings.map(({ state, what }) => `${state}: ${what}`)
}

test('an optional machine that sleeps is no problem, but any other is', async () => {
  const skipped = 'not-looked-at: optional and not Ready: laptop'
  expect(await states(nodes, 'laptop')).toEqual(['fine: 1 of 2 are Ready', skipped])
  expect(await states(nodes, 'laptop', 'nuc')).toEqual(['problem: not Ready: nuc', skipped])
})

test('an optional machine must offer its GPUs only while it is Ready', async () => {
  expect(await states(gpus, 'laptop')).toEqual([])
  expect(await states(gpus)).toEqual(['problem: allocatable: 0 of 1 on laptop'])
})
