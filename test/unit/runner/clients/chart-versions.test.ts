import { describe, expect, test } from 'vitest'
import { indexEntry } from '../../../../runner/clients/charts/repository-index.ts'
import { highestVersion } from '../../../../runner/clients/charts/version-range.ts'

const VERSIONS = ['0.2.3', '0.2.9', '0.3.0', '1.2.0', 'v1.2.9', '1.10.0', '2.0.0-rc.2', '2.0.0-rc.10', 'latest']

test.each([
  ['', '1.10.0'],
  ['*', '1.10.0'],
  ['1.2.9', 'v1.2.9'],
  ['1.2.x', 'v1.2.9'],
  ['=1.2', 'v1.2.9'],
  ['~1.2.0', 'v1.2.9'],
  ['^1.2.0', '1.10.0'],
  ['^0.2.3', '0.2.9'],
  ['>= 0.2, < 1', '0.3.0'],
  ['<=1.2', 'v1.2.9'],
  ['>1.0.0 !=1.10.0', 'v1.2.9'],
  ['0.1 - 0.2', '0.2.9'],
  ['0.2.x || 9.x', '0.2.9'],
  ['>=1.0.0-0', '2.0.0-rc.10'],
  ['2.x', undefined],
  ['newest', undefined],
])('the range "%s" selects %s', (range, version) => {
  expect(highestVersion(VERSIONS, range)).toBe(version)
})

describe('a repository index', () => {
  const entry = (name: string, version: string): string =>
    `  - dependencies:\n    - name: common\n      version: 9.9.9\n    description: |\n      a\n\n      b\n    digest: ab\n    urls:\n    - ${name}-${version}.tgz\n    version: ${version}\n`
  const written = `apiVersion: v1\nentries:\n  api:\n${entry('api', '5.0.0')}  web:\n${entry('web', '1.0.0')}${entry('web', '1.1.0')}  www:\n${entry('www', '3.0.0')}generated: now\n`
  const json = JSON.stringify({ entries: { web: [{ version: '1.1.0', digest: 'ab', urls: ['web-1.1.0.tgz'] }] } })
  const flow = 'entries:\n  web:\n  - { version: 1.1.0, digest: ab, urls: [web-1.1.0.tgz] }\n'
  const mixed = `${flow}${entry('web', '1.0.0')}`

  test.each([written, json, flow, mixed])('gives the highest version of the chart that is asked for', (index) => {
    expect(indexEntry(index, 'web', '*')).toEqual({ url: 'web-1.1.0.tgz', digest: 'ab' })
    expect(indexEntry(index, 'web', '9.9.9')).toBe('unlisted')
    expect(indexEntry(index, 'db', '*')).toBe('unlisted')
  })
})
