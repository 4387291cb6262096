import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Notification } from '../../../src/core/model/notification.ts'

const source = globSync('{src,runner,templates,flux,argocd,fleet}/**/*.ts')
  .map((file) => readFileSync(file, 'utf8'))
  .join('\n')
const matches = (text: string, pattern: RegExp): readonly string[] =>
  [...text.matchAll(pattern)].map(([, match = '']) => match)

const documented = matches(readFileSync('docs/reference/troubleshooting.md', 'utf8'), /^\| (`[^|]+) \|/gm).flatMap(
  (cell) => matches(cell, /`([^`]+)`/g),
)

/** Notification types, field paths, file names and record keys that have the form of a problem code. */
const NOT_CODES = new Set<string>([
  'cluster.local',
  'cluster.yaml',
  ...Notification.shape.type.options,
  'backup.etcd',
  'engine.created',
  'engine.installed',
  'engine.key',
  'engine.name',
  'engine.pointed',
  'engine.version',
  'gitops.version',
  'k3s.service',
  'runner.yaml',
  'spec.endpoint',
  'spec.lifecycle',
  'spec.selector',
  'spec.too-',
  'tls.crt',
  'tls.key',
])

/** Literals in a `code` property. These are problem codes even if `NOT_CODES` lists them. */
const declared = matches(source, /\bcode: '([a-z0-9]+\.[a-z0-9-]+)'/g)

/** Finds every `'area.reason'` literal whose area is documented or occurs in a `code` property. */
function codesInSource(): ReadonlySet<string> {
  const areaOf = (code: string): string => code.split('.')[0] ?? ''
  const areas = new Set([...documented, ...declared].map(areaOf))
  const literals = matches(source, /'([a-z0-9]+\.[a-z0-9-]+)'/g).filter((text) => areas.has(areaOf(text)))
  // The SOPS library has a helper that adds the area, so its callers pass only the reason.
  const helper = matches(source.slice(0, source.indexOf('code: `sops.${')), /function (\w+)\(/g).at(-1)
  const sops = matches(source, new RegExp(`\\b${helper}\\(\\s*'([a-z-]+)'`, 'g')).map((reason) => `sops.${reason}`)
  return new Set([...declared, ...sops, ...literals.filter((text) => !NOT_CODES.has(text))])
}

test('the troubleshooting page lists every problem code', () => {
  expect([...codesInSource()].filter((code) => !documented.includes(code))).toEqual([])
})

test('the troubleshooting page lists each code once, and only codes that exist', () => {
  const codes = codesInSource()
  expect(documented.filter((code, index) => !codes.has(code) || documented.indexOf(code) !== index)).toEqual([])
})
