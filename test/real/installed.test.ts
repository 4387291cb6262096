import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { installFromTarball, snapshotRepository } from '../support/installed-package.ts'
import { FILE, REPOSITORY, realEnvironment } from './environment.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { skipWithout } from './prerequisites.ts'

const ROOT = join(import.meta.dirname, '../..')
const FLUX_OBJECTS = 'gitrepositories.source.toolkit.fluxcd.io,kustomizations.kustomize.toolkit.fluxcd.io'
const FLUX_ROOT = 'kustomizations.kustomize.toolkit.fluxcd.io/flux-system'
/** Shorter than the site's limit for one script. */
const WAIT = '--timeout=100s'

const commandLine = (pid: number): string => readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim()

const missing = missingForLab() ?? missingForArtifacts()

test(
  'the installed package takes a pull request to three Ready nodes with kubeadm and Flux',
  skipWithout(missing),
  async () => {
    await using cleanup = new AsyncDisposableStack()
    const directory = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-installed-')))
    cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
    const checkout = join(directory, 'checkout')
    await snapshotRepository(checkout)
    const command = await installFromTarball(checkout, join(directory, 'prefix'))
    rmSync(checkout, { recursive: true })
    expect(command.env['PATH']).not.toContain(ROOT)

    const site = cleanup.use(await realEnvironment({ kubernetes: ['1.36.3'], command }))
    const [app, runner] = [commandLine(site.app.pid), commandLine(site.runner.pid)]
    expect(app).toContain(`${command.file} serve`)
    expect(runner).toContain(`${command.file} runner start`)
    console.log(`$ slipway --version\n${await site.slipway('--version')}app:    ${app}\nrunner: ${runner}`)

    const spec = site.spec(2)
    const pullRequest = await site.openPullRequest({ [FILE]: spec })
    expect(await site.plan(pullRequest)).toContain('a new cluster of 3 machines')
    await site.forge.merge(REPOSITORY, pullRequest.number, 'ada')
    const comment = await site.run(pullRequest)
    console.log(comment)
    expect(comment).toContain('### `home`: done')

    const kubectl = async (...args: readonly string[]): Promise<string> => {
      const output = await site.kubectl(spec, ...args)
      console.log(`$ kubectl ${args.join(' ')}\n${output}`)
      return output
    }
    const nodes = (await kubectl('get', 'nodes')).split('\n').slice(1)
    expect(nodes.map((row) => row.split(/\s+/).slice(0, 2))).toEqual([
      ['cp-1', 'Ready'],
      ['w-1', 'Ready'],
      ['w-2', 'Ready'],
    ])
    await kubectl('wait', FLUX_ROOT, '--namespace=flux-system', '--for=condition=Ready', WAIT)
    expect(await kubectl('get', FLUX_OBJECTS, '--namespace=flux-system')).toMatch(
      /True\s+Applied revision: \S*main@sha1:/,
    )
    await kubectl('get', 'pods', '--namespace=flux-system')
    expect(await site.stepsLeft(spec)).toEqual([])
  },
)
