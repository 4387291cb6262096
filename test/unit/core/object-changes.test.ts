import { expect, it } from 'vitest'
import {
  changesDetails,
  changesHeadline,
  changesTable,
  terminalChanges,
} from '../../../src/core/report/previews/object-changes.ts'
import { fit, folded } from '../../../src/core/report/fit.ts'
import { compareObjects } from '../../../src/review/compare/fields.ts'

const workload = (name: string, container: object): object => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name, namespace: 'photos' },
  spec: { containers: [{ name: 'app', ...container }] },
})
const changesOf = (before: readonly object[], after: readonly object[]) => ({
  objects: compareObjects(before, after),
  omitted: 0,
})
const digest = (digit: string): string => `@sha256:${digit.repeat(64)}`

it.each([
  ['ghcr.io/a/b:v1', 'ghcr.io/a/b:v2', 'v1 → v2'],
  [`a:1${digest('a')}`, `a:2${digest('b')}`, '1 → 2'],
  [`a:1${digest('a')}`, `a:1${digest('b')}`, '1@\u2060aaaaaaa → 1@\u2060bbbbbbb'],
  ['registry:5000/a', 'registry:5000/b', 'registry:5000/a → registry:5000/b'],
  ['redis:7', 'valkey:8', 'redis:7 → valkey:8'],
])('names the update from %s to %s', (old, now, expected) => {
  expect(changesHeadline(changesOf([workload('web', { image: old })], [workload('web', { image: now })]))).toBe(
    `web ${expected}`,
  )
})

it.each([
  [['immich-server', 'immich-worker'], 'immich-server 1 → 2'],
  [['plex', 'plex-tools', 'radarr', 'sonarr'], 'plex and 2 other apps 1 → 2'],
])('counts the apps among %j that get the same update', (names, expected) => {
  const at = (image: string) => names.map((name) => workload(name, { image }))
  expect(changesHeadline(changesOf(at('a:1'), at('a:2')))).toBe(expected)
})

it('does not show two long values that differ only after the cut', () => {
  const at = (end: string) => [workload('web', { args: [`--${'x'.repeat(70)}=${end}`] })]
  expect(changesTable(changesOf(at('1'), at('2')))).toContain('| `args[0]` edited |')
})

it('words one change as a table, a diff and terminal text', () => {
  const at = (image: string, memory: string) => [workload('server', { resources: { limits: { memory } }, image })]
  const changes = changesOf(at('immich:v1', '2Gi'), at('immich:v2', '4Gi'))
  expect(changesTable(changes)).toContain(
    '| Deployment `photos/server` | image `v1` → `v2`; memory limit `2Gi` → `4Gi` |',
  )
  expect(changesDetails(changes, 'Differences')).toContain(
    '```diff\n- spec.containers[app].image: immich:v1\n+ spec.containers[app].image: immich:v2\n',
  )
  expect(terminalChanges(changes)).toContain(
    '  ~ Deployment photos/server\n      - spec.containers[app].image: immich:v1\n',
  )
})

it("keeps users' text from becoming markup", () => {
  const text = '`|</details><img src=x> @ada \u001b[2J'
  const at = (suffix: string) => [workload(text, { image: text + suffix, [text]: `\`\`\`\n/close ${suffix}\n` })]
  const changes = changesOf(at('1'), at('2'))
  expect(changesHeadline(changes)).not.toMatch(/<|@ada/)
  expect(
    changesTable(changes)
      .split('\n')
      .map((line) => line.split('|').length),
  ).toEqual([4, 4, 4])
  const details = changesDetails(changes, 'Differences')
  expect(details.split('\n').filter((line) => /^(?:```|\/)/.test(line))).toEqual(['````diff', '````'])
  expect(details + terminalChanges(changes)).not.toContain('\u001b')
})

it('cuts a large change at a stated limit, and keeps the image', () => {
  const many = (value: string) =>
    Array.from({ length: 90 }, (_, at) =>
      workload(`app-${at}`, { args: [value.repeat(200)], image: at === 89 ? value : 'a' }),
    )
  const changes = changesOf(many('x'), many('y'))
  const details = changesDetails(changes, 'Differences', 5_000)
  expect(details.length).toBeLessThan(5_300)
  expect(details).toContain('+ spec.containers[app].image: y')
  expect(details).toMatch(/Cut to fit 5000 characters, without \d+ more objects/)
  expect(changesTable(changes)).toMatch(/---\|\n\| Deployment `photos\/app-89`/)
})

it('gives equal changes one row, and counts the objects that get none', () => {
  const at = (env: (n: number) => object[]) =>
    Array.from({ length: 20 }, (_, n) => workload(`app-${n}`, { env: env(n) }))
  const before = at(() => [{ name: 'TZ', value: 'UTC' }])
  const policy = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name: 'deny' } }
  expect(
    changesTable(changesOf(before, [...at(() => []), policy]))
      .split('\n')
      .slice(2),
  ).toEqual([
    expect.stringMatching(/^\| Deployment `photos\/app-0`, `photos\/app-1`, `photos\/app-2` and 17 more \| .*removed/),
    '| NetworkPolicy `deny` | added |',
  ])
  const different = at((n) => [{ name: 'TZ', value: `zone-${Math.max(n, 2)}` }])
  expect(changesTable(changesOf(before, different))).toMatch(/\| … \| 3 more objects \|$/)
})

it('closes a collapsed section that the comment size limit cuts', () => {
  const text = fit([() => folded('Differences', 'paragraph\n\n'.repeat(50))], 200)
  expect(text).toMatch(/paragraph\n\n<\/details>\n\n\*Truncated/)
  expect(text.length).toBeLessThanOrEqual(200)
})

it('names a deleted claim by its size, without its access mode', () => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '20Gi' } } }
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec }
  expect(changesTable(changesOf([claim], []))).toContain('| **deleted**; size `20Gi` |')
})
