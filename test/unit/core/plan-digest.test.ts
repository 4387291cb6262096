import { expect, test } from 'vitest'
import { noFacts } from '../../../src/core/model/facts.ts'
import { type Plan, finalizePlan } from '../../../src/core/model/plan.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const spec = homeSpec()
const running = applied(planOf(spec), noFacts('home'))
const stray = { connection: 'lab', node: 'pve1', vmid: 413, name: 'w-3', disks: [{ volume: 'a', sizeGiB: 40 }] }
const removal = planOf(spec, { ...running, strays: [stray] })

const digestOf = (plan: Plan): string => finalizePlan({ ...plan, specDigest: '' }).digest

function reworded(plan: Plan): Plan {
  const text = 'other words'
  return {
    ...plan,
    notes: [text],
    machines: plan.machines.map((machine) => ({ ...machine, summary: text })),
    destroys: plan.destroys.map((destruction) => ({ ...destruction, detail: text, volumes: text, copies: text })),
    steps: plan.steps.map(({ step, ...planned }) => ({
      ...planned,
      summary: text,
      step: step.kind === 'register-deploy-key' ? { ...step, title: text } : step,
    })),
  }
}

test('rewording a plan changes neither its digest nor its risk', () => {
  for (const plan of [planOf(spec), removal]) {
    expect(digestOf(reworded(plan))).toBe(digestOf(plan))
    expect(addedRisk(plan, reworded(plan))).toEqual([])
  }
})

test('the digest covers the disks that are destroyed', () => {
  const larger = planOf(spec, { ...running, strays: [{ ...stray, disks: [{ volume: 'a', sizeGiB: 900 }] }] })
  expect(larger.digest).not.toBe(removal.digest)
  expect(addedRisk(removal, larger)).toHaveLength(1)
})

test('a review that was stored without fingerprints covers no destruction', () => {
  const stored = { ...removal, destroys: removal.destroys.map(({ kind, name, detail }) => ({ kind, name, detail })) }
  expect(addedRisk(stored, removal)).toHaveLength(1)
})
