import { mkdtempSync, rmSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { awaitSync, requestSync } from '../../runner/workflows/sync.ts'
import { engineApp } from './engine-app.ts'
import { engineArtifacts } from './engine-artifacts.ts'
import { CLUSTER, engineEnvironment, missingForEngines, REPO } from './engine-environment.ts'
import { app } from './rollout-apps.ts'
import { skipNowWithout, skipWithout } from './prerequisites.ts'

const lacking = missingForEngines()
const APPS = `clusters/${CLUSTER}/apps`
const WAIT = { timeout: 300_000, interval: 1_000 }
const SYNC_MS = 120_000
/** The node runs only images whose programs it has, and Redis's has the host's `false`. */
const FAILING_HOOK = `apiVersion: batch/v1
kind: Job
metadata: { name: migrate, namespace: default, annotations: { argocd.argoproj.io/hook: PreSync } }
spec:
  backoffLimit: 0
  template: { spec: { restartPolicy: Never, containers: [{ name: migrate, image: redis, command: ['false'] }] } }
`
const IMMUTABLE = { name: 'db', text: app('db', { label: 'other' }), cause: '`FieldImmutable` at `spec.selector`' }
const HOOK = { name: 'web', text: `${app('web')}---\n${FAILING_HOOK}`, cause: 'Job `default/migrate`' }
const FAILURES = { argocd: [HOOK, IMMUTABLE], fleet: [IMMUTABLE] }

// Not concurrent: Octokit shares pending token requests in a process by installation ID, which two simulators have in common.
test.for(['argocd', 'fleet'] as const)(
  'the real %s reports good and bad merges',
  skipWithout(lacking),
  async (engine, context) => {
    const { signal, onTestFailed, onTestFinished } = context
    const folder = mkdtempSync('/var/tmp/slipway-engine-programs-')
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const artifacts = await engineArtifacts(engine, folder)
    if ('missing' in artifacts) {
      skipNowWithout(context, artifacts.missing)
      return
    }
    await using site = await engineEnvironment({
      ...artifacts,
      gitops: `{ engine: ${engine}, interval: 10s, secrets: { sops: false } }`,
      contents: () => '',
    })
    const { forge, lan } = site
    const sync = async () => awaitSync(lan, await requestSync(lan, signal), SYNC_MS, signal)
    await site.bringEngine()
    const commit = await site.push({
      [`${APPS}/kustomization.yaml`]: 'resources: [web.yaml, db.yaml]\n',
      [`${APPS}/web.yaml`]: app('web'),
      [`${APPS}/db.yaml`]: app('db'),
    })
    expect(await sync()).toMatchObject({ state: 'healthy', commit })

    await using running = await engineApp(site)
    onTestFailed(() => console.log(running.logs.join('\n')))
    let changes = 0
    async function merge(name: string, text: string, pattern: RegExp): Promise<string> {
      const { number } = await forge.openPullRequest(REPO, {
        branch: `change-${++changes}`,
        title: name,
        author: 'ada',
        files: { [`${APPS}/${name}.yaml`]: text },
      })
      const bodies = async () => (await forge.comments(REPO, number)).map(({ body }) => body).join('\n')
      await vi.waitFor(async () => expect(await bodies()).toContain(`default/${name}`), WAIT)
      await forge.merge(REPO, number, 'ada')
      await requestSync(lan, signal)
      await vi.waitFor(async () => expect(await bodies()).toMatch(pattern), WAIT)
      console.log(`${engine}: ${await bodies()}`)
      return bodies()
    }

    expect(await merge('web', app('web', { tag: '1.37.0' }), /Rolled out to `real`/)).toContain(
      '`default/web` 1/1 ready',
    )
    for (const { name, text, cause } of FAILURES[engine]) {
      expect(await merge(name, text, /`real`: the rollout failed/)).toContain(cause)
      expect(await sync()).toMatchObject({ state: 'failed' })
      await site.push({ [`${APPS}/${name}.yaml`]: app(name) })
      await vi.waitFor(async () => expect(await sync()).toMatchObject({ state: 'healthy' }), WAIT)
    }
  },
)
