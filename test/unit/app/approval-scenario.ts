import { claim } from '../../support/manifests.ts'
import { enrolled, factsWithStrays } from './fake-runner.ts'
import { type Harness, harness } from './harness.ts'
import { merged } from './scenario.ts'

export const POLICY = 'slipway.policy.yaml'
export const CLAIMS = ['photos', 'music', 'invoices'] as const
export const VMS = ['old-1', 'old-2', 'old-3'] as const

export const claimFile = (name: string): string => `clusters/home/apps/${name}.yaml`

export const policyText = (approvals: number, coolingOff: string): string =>
  `apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { destroy: { approvals: ${approvals}, coolingOff: ${coolingOff} } }\n`

/** A merged cluster with three claims. `ada` and `grace` may approve. */
export async function approvalScenario(approvals: number, coolingOff: string, given?: Harness) {
  const h = given ?? (await harness())
  const runner = await enrolled(h)
  h.forge.people.set('grace', 'write')
  const claims = Object.fromEntries(CLAIMS.map((name) => [claimFile(name), claim(name)]))
  h.forge.push('main', { ...claims, [POLICY]: policyText(approvals, coolingOff) })
  const number = await merged(h)
  await h.catchUp()
  return {
    h,
    runner,
    /** The merged pull request. */
    number,
    reportVms: (names: readonly string[]) => runner.facts(factsWithVms(names)),
  }
}

/** Facts with VMs that are not in the spec, so that the plan destroys them. */
export function factsWithVms(names: readonly string[]) {
  const disks = [{ volume: 'v', sizeGiB: 40 }]
  const strays = names.map((name) => ({
    connection: 'lab',
    node: 'pve1',
    vmid: 490 + Number(name.at(-1)),
    name,
    disks,
  }))
  return factsWithStrays(strays)
}
