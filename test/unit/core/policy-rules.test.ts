import { expect, test } from 'vitest'
import type { Facts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { readCommands } from '../../../src/core/policy/comment-command.ts'
import { disruptsNodes } from '../../../src/core/policy/maintenance-window.ts'
import { loadPolicy } from '../../../src/core/policy/policy-file.ts'
import { DEFAULT_POLICY, mayApply, stricter } from '../../../src/core/policy/policy.ts'
import { addedRisk } from '../../../src/core/policy/risk.ts'

const POLICY = 'apiVersion: slipway.dev/v1alpha1\nkind: Policy\nspec: { apply: { protectedClusters: [home] } }\n'
const load = (files: Record<string, string>, clusters = ['home']) =>
  loadPolicy(
    {
      paths: async () => Object.keys(files),
      read: async (paths) => new Map(Object.entries(files).filter(([path]) => paths.includes(path))),
    },
    clusters,
  )

test.each([
  ['under both extensions', { 'slipway.policy.yaml': POLICY, 'slipway.policy.yml': POLICY }],
  ['with a misspelled name', { 'slipway.polcy.yaml': '' }],
  ['with a generic name', { 'policy.yaml': POLICY }],
  ['in a directory', { '.github/slipway.yml': POLICY }],
  ['that protects an unknown cluster', { 'slipway.policy.yaml': POLICY.replace('home', 'hone') }],
])('a policy file %s allows nothing', async (_, files) => {
  const { policy, problems } = await load(files)
  expect([policy, problems.length]).toEqual([undefined, 1])
})

test("samples and other tools' policies do not count as a policy file", async () => {
  const others = { 'examples/policy.yaml': POLICY, 'policy.yaml': 'apiVersion: kyverno.io/v1\nkind: Policy\n' }
  expect(await load(others)).toMatchObject({ policy: DEFAULT_POLICY, problems: [] })
  expect((await load({ ...others, 'slipway.policy.yml': POLICY })).policy?.apply.protectedClusters).toEqual(['home'])
})

test('each of several listed people may apply', () => {
  const policy = { ...DEFAULT_POLICY, apply: { ...DEFAULT_POLICY.apply, people: ['ada', 'Bob'] } }
  expect(['ada', 'bob', 'eve'].map((login) => mayApply(policy, login, 'admin'))).toEqual([true, true, false])
})

test('combining a policy with itself changes nothing', () => {
  expect(stricter(DEFAULT_POLICY, DEFAULT_POLICY)).toEqual(DEFAULT_POLICY)
})

test('a review of a live change to a node does not cover draining it', () => {
  const plan = (impact: string) =>
    ({ destroys: [], steps: [], machines: [{ machine: 'w-1', change: 'changes', impact }] }) as unknown as Plan
  expect(addedRisk(plan('live'), plan('drain'))).toHaveLength(1)
})

test.each([
  ['live', true, false],
  ['restart', true, true],
  ['restart', false, false],
])('whether impact %s on one node (reachable: %s) waits for the window: %s', (impact, reachable, waits) => {
  const plan = {
    machines: [
      { machine: 'w-1', impact },
      { machine: 'w-2', impact: 'nothing' },
    ],
  }
  const facts = { kubernetes: { nodes: { 'w-1': { ready: true } } }, machines: { 'w-1': { host: { reachable } } } }
  expect(disruptsNodes(plan as unknown as Plan, facts as unknown as Facts)).toBe(waits)
})

test.each([
  ['````\n```\n/slipway apply\n````', 0],
  ['```\n``` text\n/slipway apply', 0],
  ['```\n````\n/slipway cancel', 1],
  ['<!--\ntext\n/slipway apply\n-->', 0],
  ['<!--\n-->\n/slipway cancel', 1],
  ['/slipway plan\n'.repeat(11), 10],
])('%j holds %i commands', (comment, count) => {
  expect(readCommands(comment)).toHaveLength(count)
})

test.each([
  ['rotate keys home home', { kind: 'rotate', what: 'keys', clusters: ['home'] }],
  ['rotate age-key home', { kind: 'rotate', what: 'secrets', clusters: ['home'] }],
  ['revoke age-key home', { kind: 'unknown', word: 'revoke age-key' }],
  ['rotate secrets', { kind: 'rotate', what: 'secrets', clusters: [] }],
  ['rotate credentials valkey home', { kind: 'rotate', what: 'credentials', component: 'valkey', clusters: ['home'] }],
  ['revoke keys home', { kind: 'revoke', what: 'keys', cluster: 'home' }],
  ['revoke keys home Ab3+/xyz', { kind: 'revoke', what: 'keys', cluster: 'home', confirm: 'Ab3+/xyz' }],
  ['rotate everything', { kind: 'unknown', word: 'rotate everything' }],
  ['rotate keys ../x', { kind: 'unknown', word: '../x' }],
  ['rotate credentials', { kind: 'unknown', word: 'credentials' }],
  ['rotate credentials valkey ../x', { kind: 'unknown', word: '../x' }],
  ['revoke secrets home', { kind: 'unknown', word: 'revoke secrets' }],
  ['revoke keys', { kind: 'unknown', word: 'revoke' }],
  ['revoke keys home work', { kind: 'unknown', word: 'work' }],
  ['revoke keys home Ab3+/xyz work', { kind: 'unknown', word: 'work' }],
])('reads /slipway %s', (words, command) => {
  expect(readCommands(`/slipway ${words}`)).toStrictEqual([command])
})
