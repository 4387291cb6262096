import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { claim, deployment, type Files, importedSpec, kustomization, REPOSITORY_URL } from '../../support/manifests.ts'
import { slipway, temporaryRepository } from './console.ts'

test('plan lists deleted data and changed mirrors against the default branch', async () => {
  using repository = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder } = repository
  const path = (file: string): string => join(folder, 'clusters/home', file)
  await slipway(folder, ['init', 'home'])
  writeFileSync(path('apps/pvc.yaml'), claim())
  writeFileSync(path('apps/kustomization.yaml'), kustomization(['welcome.yaml', 'pvc.yaml']))
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=Ada', '-c', 'user.email=ada@example.org', ...args], { cwd: folder })
  git('add', '.')
  git('commit', '-qm', 'Add a cluster')
  expect((await slipway(folder, ['plan'])).out).not.toContain('manifests compared')

  writeFileSync(path('apps/kustomization.yaml'), kustomization(['welcome.yaml']))
  appendFileSync(
    path('cluster.yaml'),
    "  mirrors: { packages: { 'https://pkgs.k8s.io': 'http://mirror.example/k' } }\n",
  )
  const { out } = await slipway(folder, ['plan'])
  expect(out).toContain('! merging deletes PersistentVolumeClaim default/photos (500Gi)')
  expect(out).toContain(
    'changes what runs as root: `mirrors.packages` adds `https://pkgs.k8s.io → http://mirror.example/k`',
  )
  expect(out).toContain('plain HTTP')

  git('commit', '-qam', 'Remove the claim')
  expect(JSON.parse((await slipway(folder, ['plan', '--json', '--base', 'HEAD~1'])).out)).toMatchObject({
    manifests: [{ cluster: 'home', losses: [{ name: 'default/photos', size: '500Gi', certain: true }] }],
  })
})

test('plan names the links in the apps directory, and fails closed when one changes', async () => {
  using repository = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder, git } = repository
  const plan = async (...more: string[]) => (await slipway(folder, ['plan', ...more])).out
  const link = 'clusters/home/apps/pvc.yaml'
  const submodule = 'clusters/home/apps/shared'
  const commitSubmodule = (digit: string): void => {
    git('update-index', '--add', '--cacheinfo', `160000,${digit.repeat(40)},${submodule}`)
    git('commit', '-qm', 'Set the submodule')
  }
  await slipway(folder, ['init', 'home'])
  writeFileSync(join(folder, 'pvc.yaml'), claim())
  symlinkSync('../../../pvc.yaml', join(folder, link))
  git('add', '.')
  commitSubmodule('1')
  commitSubmodule('2')
  expect(await plan('--base', 'HEAD~1', '--at', 'HEAD')).toContain(`may delete the objects of ${submodule}`)

  writeFileSync(join(folder, 'pvc.yaml'), '')
  const edited = await plan()
  expect(edited).toContain(`\`${link}\` is not followed`)
  expect(edited).not.toContain(`may delete the objects of ${link}`)
  rmSync(join(folder, link))
  expect(await plan()).toContain(`may delete the objects of ${link}`)
})

test("reviews the user's own tree from the import on, and rejects a cluster file that Flux would read", async () => {
  using repository = temporaryRepository(REPOSITORY_URL)
  const { folder, git } = repository
  const write = (files: Files): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text)
    }
  }
  write({ 'k8s/pvc.yaml': claim(), 'k8s/web.yaml': deployment() })
  git('add', '.')
  git('commit', '-m', 'Add an app')
  write({ 'clusters/home/cluster.yaml': importedSpec('flux', 'paths: [.]'), 'k8s/pvc.yaml': '' })
  for (const argv of [['validate'], ['plan', '--facts', 'none']])
    expect(await slipway(folder, argv)).toMatchObject({
      status: 1,
      out: expect.stringContaining('repository.engine-reads-spec'),
    })
  write({ '.sourceignore': '/clusters/home/cluster.yaml\n' })
  expect((await slipway(folder, ['validate'])).status).toBe(0)
  expect((await slipway(folder, ['plan', '--facts', 'none'])).out).toContain(
    'merging deletes PersistentVolumeClaim default/photos',
  )
})
