import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { valueAt } from '../../../src/core/base/records.ts'
import { claim, deployment, type Files, object, REPOSITORY_URL } from '../../support/manifests.ts'
import { homeSpec } from '../app/harness.ts'
import { slipway, temporaryRepository } from './console.ts'

const SPEC = 'clusters/home/cluster.yaml'
const APPS = 'clusters/home/apps'
const secret = (value: string): string =>
  `apiVersion: v1\nkind: Secret\nmetadata: { name: db }\nstringData: { key: ${value} }\n`
const withChart = (version: string): string =>
  `${homeSpec()}  charts: { wiki: { repository: 'https://charts.example.org', chart: wiki, version: ${version}, namespace: wiki } }\n`

function workingCopy(files: Files) {
  const repository = temporaryRepository(REPOSITORY_URL)
  const write = (texts: Files): void => {
    for (const [path, text] of Object.entries(texts)) {
      mkdirSync(dirname(join(repository.folder, path)), { recursive: true })
      writeFileSync(join(repository.folder, path), text)
    }
  }
  const commit = (): void => {
    repository.git('add', '.')
    repository.git('commit', '-m', 'Change the apps')
  }
  write(files)
  return { ...repository, write, commit, diff: (...more: string[]) => slipway(repository.folder, ['diff', ...more]) }
}

test('diff shows the fields that a working copy changes, and what it did not check', async () => {
  using copy = workingCopy({
    [SPEC]: homeSpec(),
    [`${APPS}/web.yaml`]: deployment(),
    [`${APPS}/pvc.yaml`]: claim(),
    [`${APPS}/db.yaml`]: secret('hunter1'),
  })
  copy.commit()
  expect(await copy.diff()).toMatchObject({ status: 0, out: 'home: no differences from main\n' })

  copy.write({
    [`${APPS}/web.yaml`]: deployment('web', 2),
    [`${APPS}/pvc.yaml`]: '',
    [`${APPS}/db.yaml`]: secret('hunter2'),
  })
  const { status, out } = await copy.diff()
  expect(status).toBe(2)
  await expect(out).toMatchFileSnapshot('../../golden/plan/diff.txt')

  copy.commit()
  const result = await copy.diff('--json', '--base', 'HEAD~1')
  expect(result.out).not.toContain('hunter')
  expect(result.json[0]).toMatchObject({
    base: 'HEAD~1',
    clusters: [
      {
        cluster: 'home',
        losses: [{ name: 'default/photos' }],
        objects: expect.arrayContaining([
          expect.objectContaining({
            name: 'default/web',
            fields: [expect.objectContaining({ before: '1', after: '2' })],
          }),
        ]),
      },
    ],
  })
})

test('diff shows the bundle of a changed cluster file, and names the release that it did not render', async () => {
  using copy = workingCopy({ [SPEC]: withChart('1.2.3') })
  copy.commit()
  copy.write({ [SPEC]: withChart('1.3.0') })
  const { status, out } = await copy.diff('--no-render', '--no-dry-run')
  expect(status).toBe(2)
  expect(out).toMatch(/- +version: 1\.2\.3\n +\+ +version: 1\.3\.0/)
  expect(out).toContain('`wiki/wiki` is not rendered, because of --no-render')
  expect(out).toContain('There was no dry run, because of --no-dry-run')
})

test('diff names a new manifest that no kustomization lists', async () => {
  using copy = workingCopy({ [SPEC]: homeSpec(), [`${APPS}/kustomization.yaml`]: 'resources: []\n' })
  copy.commit()
  copy.write({ [`${APPS}/web.yaml`]: deployment() })
  expect((await copy.diff()).out).toContain(`${APPS}/web.yaml`)
})

test('diff does not report success for a manifest that it could not compare', async () => {
  using copy = workingCopy({ [SPEC]: homeSpec(), [`${APPS}/web.yaml`]: deployment() })
  copy.commit()
  copy.write({ 'README.md': 'Home\n' })
  expect((await copy.diff()).status).toBe(0)
  copy.write({ [`${APPS}/web.yaml`]: `${deployment()}broken: [}\n` })
  expect(await copy.diff()).toMatchObject({ status: 1, out: expect.stringContaining('manifests.unbuildable') })
})

test('plan points to diff when an object changes', async () => {
  using copy = workingCopy({ [SPEC]: homeSpec(), [`${APPS}/web.yaml`]: deployment() })
  copy.commit()
  const plan = async () => (await slipway(copy.folder, ['plan', '--facts', 'none'])).out
  expect(await plan()).not.toContain('slipway diff')
  copy.write({ [`${APPS}/web.yaml`]: deployment('web', 2) })
  expect(await plan()).toContain('slipway diff')
})

test('diff fails without a base, and on an invalid cluster file', async () => {
  using copy = workingCopy({ [SPEC]: homeSpec() })
  expect(await copy.diff()).toMatchObject({ status: 1, err: expect.stringContaining('no commit with a cluster') })
  copy.commit()
  expect(await copy.diff('--base', 'nowhere')).toMatchObject({ status: 1, err: expect.stringContaining('git.commit') })
  copy.write({ [SPEC]: `${homeSpec()}  unknown: 1\n` })
  expect(await copy.diff()).toMatchObject({ status: 1, out: expect.stringContaining('unknown') })
})

test('diff takes the allowed chart hosts from the default branch, whatever the base', async () => {
  const requests: unknown[] = []
  await using server = createServer((request, response) => {
    requests.push(request.url)
    response.writeHead(404).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const release = (version: string): Files => ({
    [`${APPS}/wiki.yaml`]: object(
      'helm.cattle.io/v1 HelmChart',
      'wiki',
      `{ repo: '${url}', chart: wiki, version: ${version} }`,
    ),
  })
  using copy = workingCopy({ [SPEC]: homeSpec() })
  copy.commit()
  copy.git('checkout', '-b', 'origin/main')
  copy.write(release('1.0.0'))
  copy.commit()
  copy.write(release('2.0.0'))
  const preview = async () => valueAt((await copy.diff('--json', '--base', 'HEAD')).json[0], 'clusters', 0, 'preview')
  expect(await preview()).toMatchObject({ releases: [{ problem: { reason: 'host-denied' } }] })

  copy.git('branch', '-D', 'main')
  expect((await copy.diff()).out).toContain('git remote set-head')
  expect(requests).toEqual([])

  copy.git('branch', 'main')
  copy.git('commit', '--allow-empty', '-m', 'Move on')
  expect(await preview()).toMatchObject({ releases: [{ problem: { reason: 'not-found' } }] })
})

test('diff dry-runs only against a cluster that the default branch describes', async () => {
  using copy = workingCopy({ '.gitignore': 'runner.yaml\n' })
  copy.commit()
  copy.git('checkout', '-b', 'proposal')
  copy.write({ [SPEC]: homeSpec(), [`${APPS}/web.yaml`]: deployment() })
  copy.commit()
  copy.write({ [`${APPS}/web.yaml`]: deployment('web', 2) })
  writeFileSync(join(copy.folder, 'runner.yaml'), 'state: ./state\nclusters: [other]\n', { mode: 0o600 })
  const { json } = await copy.diff('--json', '--base', 'HEAD')
  expect(json[0]).toMatchObject({ clusters: [{ preview: { noDryRun: 'spec' } }] })
})
