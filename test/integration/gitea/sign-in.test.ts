import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readConfig } from '../../../src/entry/config.ts'
import { serve } from '../../../src/entry/node.ts'
import { newSigningKey } from '../../../src/secrets/signing.ts'
import { collectedLog } from '../../support/collected-log.ts'
import { freePort } from '../../support/free-port.ts'
import { GITEA_PASSWORD } from '../../support/gitea-server.ts'
import { homeSpec } from '../../unit/app/harness.ts'
import { BROWSER_TIMEOUT_MS, launchBrowser } from '../dashboard/browser.ts'
import { giteaDriver } from './driver.ts'

test('a user signs in with real Gitea and sees their repositories from every page of its list', async () => {
  await using gitea = await giteaDriver({ settings: { api: { MAX_RESPONSE_ITEMS: 1 } } })
  await gitea.createUser('ada')
  for (const cluster of ['home', 'edge', 'secret']) {
    await gitea.createRepo(`acme/${cluster}`, { [`clusters/${cluster}/cluster.yaml`]: homeSpec(['w-1'], cluster) })
    if (cluster !== 'secret') await gitea.grant(`acme/${cluster}`, 'ada', 'read')
  }
  const host = `127.0.0.1:${await freePort()}`
  const url = `http://${host}`
  const client = await gitea.server.api<{ client_id: string; client_secret: string }>(
    gitea.server.admin,
    'POST',
    '/user/applications/oauth2',
    { name: 'Slipway', redirect_uris: [`${url}/auth/gitea/callback`], confidential_client: true },
  )
  const config = readConfig({
    ...gitea.settings,
    SLIPWAY_GITEA_CLIENT_ID: client.client_id,
    SLIPWAY_GITEA_CLIENT_SECRET: client.client_secret,
    SLIPWAY_SIGNING_KEY: await newSigningKey(),
    SLIPWAY_DATABASE: join(mkdtempSync(join(tmpdir(), 'slipway-dashboard-')), 'app.sqlite'),
    SLIPWAY_PUBLIC_URL: url,
    SLIPWAY_LISTEN: host,
  })
  const serving = await serve(config, collectedLog().log)
  await using _ = { [Symbol.asyncDispose]: () => serving.stop() }
  await expect.poll(() => serving.app.store.list('inspection/')).toHaveLength(3)

  await using browser = await launchBrowser()
  const page = await browser.newPage({ javaScriptEnabled: false })
  page.setDefaultTimeout(BROWSER_TIMEOUT_MS)
  await page.goto(url)
  await page.getByRole('link', { name: 'Sign in with Gitea' }).click()
  await page.getByLabel('Username').fill('ada')
  await page.getByLabel('Password', { exact: true }).fill(GITEA_PASSWORD)
  await page.getByRole('button', { name: 'Sign In', exact: true }).click()
  await page.getByRole('button', { name: 'Authorize Application' }).click()
  await page.waitForURL(`${url}/**`)
  expect((await page.getByRole('rowheader').allTextContents()).toSorted()).toEqual(['edgeacme/edge', 'homeacme/home'])
})
