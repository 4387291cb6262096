import { expect, test } from 'vitest'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { disruptsNodes, windowAt } from '../../../src/core/policy/maintenance-window.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const WEEK = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const

/** 2026-11-21 is a Saturday. */
test.each([
  [{ days: WEEK, from: '22:30', to: '04:00' }, '2026-11-21T12:00', 'from 2026-11-21T22:30'],
  [{ days: WEEK, from: '22:30', to: '04:00' }, '2026-11-21T22:30', 'until 2026-11-22T04:00'],
  [{ days: WEEK, from: '22:30', to: '04:00' }, '2026-11-22T03:59', 'until 2026-11-22T04:00'],
  [{ days: WEEK, from: '22:30', to: '04:00' }, '2026-11-22T04:00', 'from 2026-11-22T22:30'],
  [{ days: ['fri'], from: '22:30', to: '04:00' }, '2026-11-21T03:00', 'until 2026-11-21T04:00'],
  [{ days: ['fri'], from: '22:30', to: '04:00' }, '2026-11-21T04:00', 'from 2026-11-27T22:30'],
  [{ days: ['sat'], from: '09:00', to: '11:00' }, '2026-11-21T11:00', 'from 2026-11-28T09:00'],
  [{ days: ['sun', 'wed'], from: '09:00', to: '11:00' }, '2026-11-22T12:00', 'from 2026-11-25T09:00'],
  [{ days: ['sat'], from: '00:00', to: '00:00' }, '2026-11-21T23:59', 'until 2026-11-22T00:00'],
] as const)('%o at %s: %s', (window, now, expected) => {
  const state = windowAt(window, Date.parse(`${now}:00Z`))
  const time = (at: number): string => new Date(at).toISOString().slice(0, 16)
  expect(state.open ? `until ${time(state.until)}` : `from ${time(state.from)}`).toBe(expected)
})

test('only a plan that affects a healthy node counts as disruptive', () => {
  const spec = homeSpec()
  const newer = { ...spec, kubernetes: { ...spec.kubernetes, version: '1.36.4' } }
  const facts = applied(planOf(spec), noFacts('home'))
  expect(disruptsNodes(planOf(spec), noFacts('home'))).toBe(false)
  expect(disruptsNodes(planOf(newer, facts), facts)).toBe(true)
  const kubernetes = facts.kubernetes!
  const nodes = Object.fromEntries(
    Object.entries(kubernetes.nodes).map(([name, node]) => [name, { ...node, ready: false }]),
  )
  const broken: Facts = { ...facts, kubernetes: { ...kubernetes, nodes } }
  expect(disruptsNodes(planOf(newer, broken), broken)).toBe(false)
})
