import { join } from 'node:path'
import { expect, test } from 'vitest'
import { FILE, REPOSITORY, siteOnForge } from '../../e2e/environment.ts'
import { GITEA_PASSWORD } from '../../support/gitea-server.ts'
import { upMode } from '../../support/up-mode.ts'
import { launchBrowser } from '../dashboard/browser.ts'
import { realGitea } from './driver.ts'

const PICTURE = join(import.meta.dirname, '../../../docs/images/pull-request.png')
const APP = 'clusters/home/apps/immich.yaml'

const immich = (tag: string, memory: string): string => `apiVersion: v1
kind: Namespace
metadata: { name: photos }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: immich, namespace: photos }
spec:
  replicas: 2
  selector: { matchLabels: { app: immich } }
  template:
    metadata: { labels: { app: immich } }
    spec:
      containers:
        - { name: server, image: 'ghcr.io/immich-app/immich-server:${tag}', resources: { limits: { memory: ${memory} } } }
`

// `npm run picture` runs this file, and CI does not. The machines and the cluster are simulated.
test("takes the README's picture of a pull request on real Gitea", async () => {
  await using site = await siteOnForge(realGitea, {}, upMode)
  const { forge } = site
  const apps = { [APP]: immich('v2.0.0', '2Gi'), 'clusters/home/apps/kustomization.yaml': 'resources: [immich.yaml]\n' }
  await site.run(await site.mergedPullRequest({ [FILE]: site.spec, ...apps }))

  const pull = await site.openPullRequest(
    { [FILE]: site.spec.replace('w-{1..2}', 'w-{1..3}'), [APP]: immich('v2.0.1', '4Gi') },
    { title: 'Update Immich and add a worker' },
  )
  await site.plan(pull)
  await forge.merge(REPOSITORY, pull.number, 'ada')
  expect(await site.run(pull)).toContain('### `home`: done')
  await site.until('the rollout', async () =>
    (await forge.comments(REPOSITORY, pull.number)).find(({ body }) => body.includes('Rolled out to')),
  )

  await using browser = await launchBrowser()
  const page = await browser.newPage({ viewport: { width: 1300, height: 900 }, deviceScaleFactor: 1.25 })
  await page.goto(`${forge.server.url}/user/login?redirect_to=/${REPOSITORY}/pulls/${pull.number}`)
  await page.fill('#user_name', 'ada')
  await page.fill('#password', GITEA_PASSWORD)
  await page.press('#password', 'Enter')
  const timeline = page.locator('.comment-list')
  await timeline.waitFor()
  // Keeps Slipway's comments and the merge, without the warnings about the simulated network's mirror.
  const others = timeline.locator('.timeline-item').filter({ hasNotText: /slipway\s+commented|merged commit/ })
  const warnings = timeline.locator('.markup :is(p, li)').filter({ hasText: 'mirror' })
  for (const unwanted of [others, warnings])
    await unwanted.evaluateAll((elements: { remove(): void }[]) => elements.forEach((element) => element.remove()))
  await timeline.screenshot({ path: PICTURE })
})
