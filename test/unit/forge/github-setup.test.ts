import { generateKeyPairSync } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { simGithub, type SimGithub } from '../../../sim/github/server.ts'
import type { Grants, Level } from '../../../sim/github/world.ts'
import { checkGithubApp } from '../../../src/forge/github/app-check.ts'
import { githubForge } from '../../../src/forge/github/index.ts'
import type { Finding } from '../../../src/core/health/finding.ts'
import { slipway, temporaryRepository } from '../cli/console.ts'
import { FILES, FULL } from '../../contract/forge-fixtures.ts'
import { webhookReceiver } from '../sim/webhook-receiver.ts'

const OWNER = FULL.split('/')[0]!
const PUBLIC_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'
const PULL = { branch: 'one', files: { a: 'a\n' }, title: 'one', author: 'ada' }

/** The permissions and events that the guide tells users to select. */
function guideGrants(): Grants {
  const text = readFileSync(new URL('../../../docs/how-to/github-gitlab-gitea.md', import.meta.url), 'utf8')
  const apiName = (label: string): string => label.toLowerCase().replaceAll(' ', '_')
  const rows = [...text.matchAll(/^\| ([A-Z][a-z ]+) \| read( and write)? \|/gm)]
  return {
    permissions: Object.fromEntries(
      rows.map(([, label, write]): [string, Level] => [apiName(label!), write ? 'write' : 'read']),
    ),
    events: /\*\*Events\*\*: ([a-z, ]+)\./.exec(text)![1]!.split(', ').map(apiName),
  }
}

async function connect(sim: SimGithub) {
  await sim.createUser('ada')
  await sim.createRepo(FULL, FILES)
  await sim.grant(FULL, 'ada', 'write')
  const credentials = await sim.credentials()
  if (credentials.kind !== 'github') throw new Error('not GitHub')
  const config = {
    appId: String(credentials.appId),
    privateKey: credentials.privateKeyPem,
    webhookSecrets: [credentials.webhookSecret],
    apiUrl: credentials.apiUrl,
  }
  const forge = githubForge(config)
  const [repo] = await forge.repositories()
  return { config, forge, repo: repo! }
}

test('an app set up as the guide describes receives comment commands', async () => {
  await using sim = await simGithub()
  await using hook = await webhookReceiver()
  await sim.configureApp(guideGrants())
  const { forge, config } = await connect(sim)
  await sim.setWebhook(hook.url, config.webhookSecrets[0]!)
  const { number } = await sim.openPullRequest(FULL, PULL)
  await sim.comment(FULL, number, 'ada', '/slipway plan')
  await sim.webhooksSettled()
  const received = await Promise.all(
    hook.received.map(({ headers, body }) =>
      forge.receive({ headers: headers as Record<string, string>, body: Buffer.from(body) }),
    ),
  )
  expect(received).toContainEqual({ kind: 'event', event: expect.objectContaining({ kind: 'comment-added', number }) })
})

test('names the organization setting when deploy keys are disabled', async () => {
  await using sim = await simGithub()
  const { forge, repo } = await connect(sim)
  const register = () => forge.registerDeployKey(repo, 'slipway/home', PUBLIC_KEY)
  const disabled = {
    code: 'forge.refused',
    retry: 'later',
    remedy: expect.stringContaining('Member privileges → Deploy keys'),
  }
  await sim.allowDeployKeys(OWNER, false)
  await expect(register()).rejects.toMatchObject(disabled)
  await sim.allowDeployKeys(OWNER, true)
  expect(await register()).toMatchObject({ readOnly: true })
  // The policy also disables keys that are already registered.
  await sim.allowDeployKeys(OWNER, false)
  await expect(register()).rejects.toMatchObject(disabled)
})

test("reads the merge commit after GitHub's default API version has dropped it", async () => {
  await using sim = await simGithub({ defaultApiVersion: '2026-03-10' })
  const { forge, repo } = await connect(sim)
  const { number } = await sim.openPullRequest(FULL, PULL)
  await sim.merge(FULL, number, 'ada')
  expect(await forge.pullRequest(repo, number)).toMatchObject({ mergeCommit: expect.stringMatching(/^[0-9a-f]{40}$/) })
})

test('doctor follows a missing permission from the app to its installation', async () => {
  await using sim = await simGithub()
  using place = temporaryRepository('git@github.com:ada/homelab.git')
  await slipway(place.folder, ['init', 'home', '--engine', 'fleet'])
  const grants = guideGrants()
  const { issues: _, ...withoutIssues } = grants.permissions
  await sim.configureApp({ ...grants, permissions: { ...withoutIssues, contents: 'read' } })
  const { config } = await connect(sim)
  const environment = {
    SLIPWAY_GITHUB_APP_ID: config.appId,
    SLIPWAY_GITHUB_PRIVATE_KEY: config.privateKey,
    SLIPWAY_GITHUB_WEBHOOK_SECRET: config.webhookSecrets[0]!,
    SLIPWAY_GITHUB_API_URL: config.apiUrl,
    SLIPWAY_SIGNING_KEY: generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    SLIPWAY_DATABASE: 'slipway.sqlite',
    SLIPWAY_PUBLIC_URL: 'https://slipway.example',
  }
  const doctor = async () => {
    const { status, json } = await slipway(place.folder, ['doctor', '--json'], { environment })
    const findings = json[0]?.['findings'] as readonly Finding[]
    return { status, findings: findings.filter(({ about }) => about === 'GitHub App') }
  }
  const missing = 'the permission "Contents: read and write", the permission "Issues: read", the event "Issue comment"'
  expect(await doctor()).toMatchObject({ status: 1, findings: [{ state: 'problem', what: `lacks ${missing}` }] })
  await sim.configureApp(grants)
  expect(await doctor()).toMatchObject({
    status: 1,
    findings: [{ what: `the installation on ${OWNER} has not accepted ${missing}` }],
  })
  await sim.installation(OWNER, 'accept')
  expect(await doctor()).toMatchObject({ status: 0, findings: [{ state: 'fine' }] })
})

test('reports an installation that is suspended or removed', async () => {
  await using sim = await simGithub()
  const { config } = await connect(sim)
  await sim.installation(OWNER, 'suspend')
  expect(await checkGithubApp(config)).toMatchObject([{ state: 'warning', what: expect.stringContaining('suspended') }])
  await sim.installation(OWNER, 'uninstall')
  expect(await checkGithubApp(config)).toMatchObject([{ state: 'problem', what: 'is not installed on any account' }])
})

test('with manual deploy keys, Administration is not required and having it is a warning', async () => {
  await using sim = await simGithub()
  const { config } = await connect(sim)
  expect(await checkGithubApp(config, 'manual')).toMatchObject([{ state: 'warning' }])
  const { administration: _, ...permissions } = guideGrants().permissions
  await sim.configureApp({ permissions })
  await sim.installation(OWNER, 'accept')
  expect(await checkGithubApp(config, 'manual')).toMatchObject([{ state: 'fine' }])
  expect(await checkGithubApp(config)).toMatchObject([{ state: 'problem' }])
})

test('warns of an installation on all repositories, and lists no archived one', async () => {
  await using sim = await simGithub()
  const { config, forge } = await connect(sim)
  await sim.createRepo(`${OWNER}/blog`, FILES)
  await sim.archive(`${OWNER}/blog`)
  expect(await checkGithubApp(config)).toMatchObject([
    { state: 'fine' },
    { state: 'warning', what: expect.stringContaining('all 2 repositories') },
  ])
  expect(await forge.repositories()).toMatchObject([{ fullName: FULL }])
})

test('gets a new installation token after GitHub has rejected the cached one', async () => {
  await using sim = await simGithub()
  const { forge, repo } = await connect(sim)
  await sim.expireTokens()
  // Octokit retries a token that is less than five seconds old.
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 10_000 })
  onTestFinished(() => void vi.useRealTimers())
  await expect(forge.repository(repo)).rejects.toMatchObject({ code: 'forge.unauthorized', retry: 'later' })
  expect(await forge.repository(repo)).toMatchObject({ fullName: FULL })
})
