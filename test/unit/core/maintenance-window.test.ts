import { expect, test } from 'vitest'
import { isTimeZone } from '../../../src/core/base/time-zone-names.ts'
import { noFacts, type Facts } from '../../../src/core/model/facts.ts'
import { disruptsNodes, windowAt } from '../../../src/core/policy/maintenance-window.ts'
import { zoneOffsets } from '../../../src/ports/zone-offsets.ts'
import { applied, homeSpec, planOf } from './plan-spec.ts'

const WEEK = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const

const sundays = (from: string, to: string, timeZone = 'Europe/Berlin') =>
  ({ days: ['sun'], from, to, timeZone }) as const
const saturdays = (from: string, to: string, timeZone = 'Europe/Berlin') =>
  ({ days: ['sat'], from, to, timeZone }) as const

/**
 * 2026-11-21 is a Saturday. Berlin skips 02:00 to 03:00 on 2026-03-29 and repeats it on 2026-10-25, both at 01:00 UTC.
 * Instants are in UTC.
 */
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
  // Winter and summer, and a local day that is not the day in UTC.
  [sundays('02:00', '05:00'), '2026-11-21T12:00', 'from 2026-11-22T01:00'],
  [sundays('02:00', '05:00'), '2026-07-04T12:00', 'from 2026-07-05T00:00'],
  [sundays('02:00', '05:00', 'Pacific/Auckland'), '2026-11-21T13:00', 'until 2026-11-21T16:00'],
  [saturdays('22:00', '23:00', 'America/Los_Angeles'), '2026-11-22T06:30', 'until 2026-11-22T07:00'],
  [sundays('02:00', '05:00', 'Asia/Kathmandu'), '2026-11-21T12:00', 'from 2026-11-21T20:15'],
  [sundays('02:00', '05:00', 'Europe/London'), '2026-11-21T12:00', 'from 2026-11-22T02:00'],
  // The skipped hour holds the start, the end, all of the window, or lies within it.
  [sundays('02:30', '05:00'), '2026-03-29T00:59', 'from 2026-03-29T01:00'],
  [sundays('02:30', '05:00'), '2026-03-29T01:00', 'until 2026-03-29T03:00'],
  [sundays('01:00', '02:30'), '2026-03-29T00:30', 'until 2026-03-29T01:00'],
  [sundays('02:00', '03:00'), '2026-03-22T02:00', 'from 2026-04-05T00:00'],
  [saturdays('22:00', '04:00'), '2026-03-28T21:00', 'until 2026-03-29T02:00'],
  // The repeated hour likewise. A window opens only once.
  [sundays('02:30', '05:00'), '2026-10-25T00:00', 'from 2026-10-25T00:30'],
  [sundays('02:30', '05:00'), '2026-10-25T01:10', 'until 2026-10-25T04:00'],
  [sundays('01:00', '02:30'), '2026-10-25T00:00', 'until 2026-10-25T00:30'],
  [sundays('02:15', '02:45'), '2026-10-25T01:20', 'from 2026-11-01T01:15'],
  [sundays('02:00', '03:00'), '2026-10-25T00:00', 'until 2026-10-25T02:00'],
  [saturdays('22:00', '04:00'), '2026-10-24T20:00', 'until 2026-10-25T03:00'],
  [sundays('00:00', '00:00'), '2026-10-24T22:00', 'until 2026-10-25T23:00'],
  // Santiago skips midnight, and Lord Howe Island half an hour.
  [sundays('00:00', '02:00', 'America/Santiago'), '2026-09-06T03:59', 'from 2026-09-06T04:00'],
  [sundays('02:15', '04:00', 'Australia/Lord_Howe'), '2026-10-03T12:00', 'from 2026-10-03T15:30'],
] as const)('%o at %s: %s', (window, now, expected) => {
  const state = windowAt(window, Date.parse(`${now}:00Z`), zoneOffsets)
  const time = (at: number): string => new Date(at).toISOString().slice(0, 16)
  expect(state.open ? `until ${time(state.until)}` : `from ${time(state.from)}`).toBe(expected)
})

test('a time zone is UTC or a known name, never an abbreviation or an offset', () => {
  const names = ['UTC', 'Europe/Berlin', 'America/Argentina/Buenos_Aires']
  expect([...names, 'Europe/Atlantis', 'Berlin', 'BST', 'EST', '+02:00', ''].filter(isTimeZone)).toEqual(names)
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
