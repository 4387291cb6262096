import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { simWorld, type SimWorld } from '../../../sim/lan-world/world.ts'
import { GUIDE_TOKEN } from '../../../sim/proxmox/guide-token.ts'
import { readConfig } from '../../../src/entry/config.ts'
import { serve } from '../../../src/entry/node.ts'
import { jsonLog } from '../../../src/entry/log.ts'
import { openWorkingCopy } from '../../../src/forge/local/working-copy.ts'
import { freePort } from '../../support/free-port.ts'
import { firstTutorial } from '../../support/first-tutorial-page.ts'
import { BOT_SCOPES, type GiteaServer, type GiteaUser, startGitea } from '../../support/gitea-server.ts'
import { privateCa } from '../../support/private-ca.ts'
import { openTerminal, WAIT } from '../../support/pseudo-terminal.ts'
import { gitRepository, kustomization, readOnlyKube } from '../../support/read-only-kube.ts'
import { slipway, temporaryRepository } from '../../unit/cli/console.ts'
import { retype, typedAnswers } from '../../support/typed-answers.ts'
import { probe } from '../../../src/cli/setup/forge-ca.ts'
import { gitea as giteaSetup } from '../../../src/cli/setup/forges/gitea.ts'
import { tutorialHome } from '../../support/tutorial-home.ts'

const ROOT = join(import.meta.dirname, '../../..')
const PROXMOX_TOKEN = `${GUIDE_TOKEN.id}=${GUIDE_TOKEN.secret}`

let home: string
let caFile: string
let gitea: GiteaServer
let world: SimWorld
let ada: GiteaUser
let bot: GiteaUser
let fingerprint: string

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'slipway-gitea-setup-'))
  const tls = privateCa(join(home, 'tls'))
  caFile = tls.caFile
  gitea = await startGitea({ tls })
  world = await simWorld({ proxmox: { tokens: [GUIDE_TOKEN] } })
  ada = await gitea.createUser('ada')
  bot = await gitea.createUser('slipway', BOT_SCOPES)
  writeFileSync(join(home, 'known_hosts'), `${gitea.knownHosts}\n`)
  fingerprint = execFileSync('ssh-keygen', ['-lf', join(home, 'known_hosts')], { encoding: 'utf8' }).split(' ')[1]!
}, 240_000)

afterAll(async () => {
  await gitea?.[Symbol.asyncDispose]()
  await world?.close()
  rmSync(home, { recursive: true, force: true })
})

const grant = (name: string, permission: string) =>
  gitea.api(ada, 'PUT', `/repos/ada/${name}/collaborators/slipway`, { permission })
const sshUrl = (name: string): string => `ssh://git@127.0.0.1:${gitea.sshPort}/ada/${name}.git`
const createRepository = (name: string) =>
  gitea.api(ada, 'POST', '/user/repos', { name, private: true, auto_init: true })

/** A working copy whose `origin` is an HTTPS URL, which says nothing about the SSH port. */
async function site(name: string) {
  await createRepository(name)
  const place = temporaryRepository(`${gitea.url}/ada/${name}.git`)
  const setup = (argv: readonly string[], token = bot.token) =>
    slipway(place.folder, ['setup', '--forge', 'gitea', '--proxy', world.lan.socksUrl, ...argv], {
      environment: { SLIPWAY_GITEA_TOKEN: token, SLIPWAY_PROXMOX_TOKEN: PROXMOX_TOKEN },
    })
  return {
    ...place,
    setup,
    path: (file: string): string => join(place.folder, file),
    problem: async (argv: readonly string[], token?: string): Promise<unknown> =>
      ((await setup([...argv, '--json'], token)).json[0]?.['problems'] as unknown[] | undefined)?.[0],
    async doctor(environment = {}) {
      const { json } = await slipway(place.folder, ['doctor', '--json'], { environment })
      return (json[0]!['findings'] as { about: string }[]).filter(({ about }) => about === 'Gitea')
    },
  }
}

const ca = () => ['--forge-ca', caFile]
const answers = () => [
  ...ca(),
  '--ssh-fingerprint',
  fingerprint,
  '--proxmox-url',
  world.proxmox.url,
  '--fingerprint',
  world.proxmox.fingerprint,
  '--first-address',
  '10.4.0.11/24',
]
const containing = (text: string): unknown => expect.stringContaining(text)

test('setup stores nothing until the certificate and the token are right', async () => {
  using place = await site('guards')
  const { problem } = place
  expect(await problem([])).toMatchObject({ code: 'setup.missing-answer', remedy: containing('--forge-ca') })
  expect(await problem(['--forge-ca', join(home, 'known_hosts')])).toMatchObject({ code: 'cli.option' })
  expect(await problem(['--forge-ca', privateCa(join(home, 'other')).caFile])).toMatchObject({
    code: 'forge.certificate',
    what: containing('not issued by this CA'),
  })
  expect(await problem([...ca(), '--mode', 'workers', '--public-url', 'https://slipway.example'])).toMatchObject({
    code: 'forge.certificate',
    what: containing('Worker'),
  })

  const rejected = (what: string) => ({ code: 'setup.gitea-token', what: containing(what) })
  expect(await problem(ca(), '0'.repeat(40))).toMatchObject(rejected('invalid'))
  expect(await problem(ca())).toMatchObject(rejected('ada/guards'))
  await grant('guards', 'write')
  expect(await problem(ca())).toMatchObject(rejected('dmin'))
  await grant('guards', 'admin')
  expect(await problem(ca(), ada.token)).toMatchObject(rejected('ada'))
  expect(await problem(ca(), gitea.admin.token)).toMatchObject(rejected('root'))
  for (const scope of BOT_SCOPES) {
    const weaker = BOT_SCOPES.flatMap((one) =>
      one !== scope ? one : one.startsWith('write') ? one.replace('write', 'read') : [],
    )
    expect(await problem(ca(), await gitea.createToken('slipway', weaker))).toMatchObject(rejected(scope))
  }
  const publicOnly = await gitea.createToken('slipway', ['public-only', ...BOT_SCOPES])
  expect(await problem(ca(), publicOnly)).toMatchObject(rejected('public repositories'))
  expect(existsSync(place.path('.slipway/up.env'))).toBe(false)

  expect(await problem(ca())).toMatchObject({ code: 'git.known-hosts', what: containing(fingerprint) })
  expect(await problem(['--ssh-fingerprint', `SHA256:${'A'.repeat(43)}`])).toMatchObject({
    code: 'git.known-hosts',
    what: containing('differs'),
  })
  expect(readFileSync(place.path('.slipway/up.env'), 'utf8')).not.toContain('KNOWN_HOSTS')
})

test("setup takes the server's address in the forms that users paste, and a CA in the home directory", async () => {
  using place = await site('Pasted.Repo')
  await grant('Pasted.Repo', 'admin')
  const page = `${gitea.url}/ada/pasted.repo`
  for (const url of [new URL(gitea.url).host, `${page}/`, `${page}.git`, `${gitea.url}/api/v1`]) {
    const argv = ['setup', '--forge', 'gitea', '--forge-url', url, '--forge-ca=~/tls/ca.pem', '--json']
    const { json } = await slipway(place.folder, argv, { environment: { HOME: home, SLIPWAY_GITEA_TOKEN: bot.token } })
    // The host key is the next question.
    expect(json).toMatchObject([{ problems: [{ code: 'git.known-hosts' }] }])
    const settings = place.path('.slipway/up.env')
    expect(parseEnv(readFileSync(settings, 'utf8'))).toMatchObject({ SLIPWAY_GITEA_URL: gitea.url })
    rmSync(settings)
  }
})

test("setup proposes the subpath of an HTTPS remote as part of the server's address", async () => {
  using place = temporaryRepository(`${gitea.url}/git/ada/homelab.git`)
  const { out } = await slipway(place.folder, ['setup', '--forge', 'gitea', ...ca()])
  expect(out).toContain(`${gitea.url}/git/ada/homelab/settings/collaboration`)
})

test('setup offers to import a cluster, and recognises its repository by the SSH address', async () => {
  using place = await site('imported')
  await grant('imported', 'admin')
  await using kube = await readOnlyKube()
  kube.objects = [gitRepository(sshUrl('imported')), kustomization('flux-system', './clusters/lab')]
  const flags = `--mode up --forge gitea --forge-url ${gitea.url} --deploy-keys automatic --maintainers one --previews none`
  const setup = openTerminal(
    `${process.execPath} ${ROOT}/bin/slipway.js setup ${flags} ${ca().join(' ')} --ssh-fingerprint ${fingerprint}`,
    place.folder,
    {
      HOME: home,
      TERM: 'xterm',
      PATH: process.env['PATH'],
      KUBECONFIG: kube.kubeconfig,
      SLIPWAY_GITEA_TOKEN: bot.token,
    },
  )
  const down = '\u001B[B'
  await setup.answer('A cluster I already have', `${down}${down}\r`)
  await setup.answer('Which kubeconfig')
  expect(await setup.exited).toBe(0)
  expect(readFileSync(place.path('clusters/lab/cluster.yaml'), 'utf8')).toContain('engine: flux')
  expect(setup.screen()).not.toContain('Slipway takes them for one server')
  expect(existsSync(place.path('.sops.yaml'))).toBe(false)
})

test('setup asks again for a wrong address, CA and token', async () => {
  using place = await site('typos')
  await grant('typos', 'admin')
  const typed = typedAnswers([
    ['web address', retype(gitea.url.replace('https:', 'http:'))],
    ['web address', retype(`${gitea.url}/ada/typos/src/branch/main`)],
    ['private CA', retype('~/missing.pem')],
    ['private CA', retype(caFile)],
    ["user's token", `${ada.token}\r`],
    ["user's token", `${bot.token}\r`],
    ['Do you work alone', '\u0003'],
  ])
  const flags = `--mode up --forge gitea --deploy-keys automatic --ssh-fingerprint ${fingerprint}`
  await slipway(place.folder, ['setup', ...flags.split(' ')], { answers: [], environment: { HOME: home } })
  expect(typed.unasked).toEqual([])
  expect(readFileSync(place.path('.slipway/up.env'), 'utf8')).toContain(`SLIPWAY_GITEA_URL=${gitea.url}\n`)
  // What setup expects of a Gitea with a public certificate.
  expect(await probe(`${gitea.url}${giteaSetup.protectedPath}`, readFileSync(caFile, 'utf8'))).toEqual({ status: 401 })
})

test('after setup, other commands know the CA, the SSH address and its host key', async () => {
  using place = await site('stored')
  await grant('stored', 'admin')
  const done = await place.setup(answers())
  expect(done).toMatchObject({ status: 0, err: '' })
  expect(done.out).not.toContain(bot.token)
  expect(done.out).not.toContain('--known-hosts')
  expect(await openWorkingCopy(place.folder)).toMatchObject({
    origin: { forge: 'gitea', webUrl: `${gitea.url}/ada/stored` },
    repository: { sshUrl: sshUrl('stored'), knownHosts: [gitea.knownHosts] },
  })
  const files = () => ['.git/config', '.slipway/up.env'].map((file) => readFileSync(place.path(file), 'utf8'))
  const before = files()
  expect((await slipway(place.folder, ['setup', '--json'])).json).toMatchObject([{ mode: 'up', files: [] }])
  expect(files()).toEqual(before)

  expect(await place.doctor()).toMatchObject([
    { state: 'fine', what: containing('admin access') },
    { state: 'warning', remedy: containing('SSH_DOMAIN') },
    { state: 'warning', what: containing('main is not protected') },
  ])
  const rule = { rule_name: 'main', enable_status_check: true, status_check_contexts: ['slipway'] }
  await gitea.api(ada, 'POST', '/repos/ada/stored/branch_protections', rule)
  const otherKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'
  expect(await place.doctor({ SLIPWAY_GITEA_KNOWN_HOSTS: `[127.0.0.1]:${gitea.sshPort} ${otherKey}` })).toMatchObject([
    { state: 'fine' },
    { state: 'problem', what: containing(fingerprint) },
    { state: 'fine', what: containing('requires slipway') },
  ])
  expect(await place.doctor({ SLIPWAY_GITEA_CA_FILE: privateCa(join(home, 'another')).caFile })).toMatchObject([
    { state: 'problem', remedy: containing('SLIPWAY_GITEA_CA') },
  ])
  await grant('stored', 'write')
  expect(await place.doctor()).toMatchObject([{ state: 'problem', remedy: containing('/settings/collaboration') }])
  expect(await place.doctor({ SLIPWAY_DEPLOY_KEYS: 'manual' })).toContainEqual(
    expect.objectContaining({ state: 'fine', what: containing('write access') }),
  )

  // The confirmed key does not follow `origin` to another server.
  place.git('remote', 'set-url', 'origin', 'ssh://git@other.lan/ada/stored.git')
  expect((await openWorkingCopy(place.folder)).repository).toMatchObject({ knownHosts: [] })
})

test("for a container, setup creates one webhook, and the app accepts Gitea's deliveries", async () => {
  using place = await site('hooked')
  await grant('hooked', 'admin')
  const listen = `127.0.0.1:${await freePort()}`
  const argv = [...answers(), '--forge', 'Forgejo', '--mode', 'container', '--public-url', `http://${listen}`]
  expect(await place.setup(argv)).toMatchObject({ status: 0, out: containing('Created the webhook') })
  expect(await place.setup([])).toMatchObject({ status: 0, out: containing('exists') })
  expect(await gitea.api(ada, 'GET', '/repos/ada/hooked/hooks')).toHaveLength(1)

  const secrets = place.path('.slipway/container/secrets')
  const config = readConfig({
    ...parseEnv(readFileSync(place.path('.slipway/container/app.env'), 'utf8').replaceAll('/run/secrets', secrets)),
    SLIPWAY_DATABASE: place.path('.slipway/test.sqlite'),
    SLIPWAY_SIGNING_KEY_FILE: join(secrets, 'signing-key'),
    SLIPWAY_LISTEN: listen,
    SLIPWAY_GITEA_CLIENT_ID: 'id',
    SLIPWAY_GITEA_CLIENT_SECRET: 'secret',
  })
  const serving = await serve(
    config,
    jsonLog(() => undefined),
  )
  try {
    await gitea.api(ada, 'POST', '/repos/ada/hooked/contents/note.txt', { content: btoa('hello') })
    const metrics = async () => (await fetch(`http://${listen}/metrics`)).text()
    await vi.waitFor(
      async () => expect(await metrics()).toMatch(/slipway_webhooks_total\{\w+="recorded"\} [1-9]/),
      WAIT,
    )
    expect((await fetch(`http://${listen}/webhooks/gitea`, { method: 'POST', body: '{}' })).status).toBe(401)
    const signIn = await fetch(`http://${listen}/auth/gitea`, { redirect: 'manual' })
    expect(signIn.headers.get('location')).toContain(`${gitea.url}/login/oauth/authorize?`)
    // Gitea can reject the client only if the app trusts its certificate.
    const state = new URL(signIn.headers.get('location')!).searchParams.get('state')
    const cookie = signIn.headers.get('set-cookie')!.split(';')[0]!
    const callback = await fetch(`http://${listen}/auth/gitea/callback?code=any&state=${state}`, {
      headers: { cookie },
    })
    expect(await callback.text()).toContain('invalid_client')
  } finally {
    await serving.stop()
  }
})

test('with manual deploy keys, write access is enough and the webhook is left to the user', async () => {
  using place = await site('manual')
  await grant('manual', 'write')
  const argv = [
    ...answers(),
    '--deploy-keys',
    'manual',
    '--mode',
    'container',
    '--public-url',
    'https://slipway.example',
  ]
  expect(await place.setup(argv)).toMatchObject({ status: 0, out: containing('/ada/manual/settings/hooks') })
  expect(await gitea.api(ada, 'GET', '/repos/ada/manual/hooks')).toEqual([])
})

test('the tutorial leads through the prompts to a plan comment', async () => {
  await createRepository('homelab')
  await grant('homelab', 'admin')
  const { env, publicKey } = tutorialHome(home)
  await gitea.api(ada, 'POST', '/user/keys', { title: 'laptop', key: publicKey })

  const line = `${firstTutorial.clone(sshUrl('homelab'))} && ${firstTutorial.setup} --proxy ${world.lan.socksUrl}`
  const setup = openTerminal(line, home, env)
  await setup.answer('Where should the app run?')
  await setup.answer('What runs on', '\u001B[A\r')
  await setup.answer('What is its web address?', `:${new URL(gitea.url).port}\r`)
  await setup.answer('Who adds deploy keys')
  await setup.answer('private CA', `${caFile}\r`)
  await setup.answer("Paste that user's token", `${bot.token}\r`)
  await setup.shows(fingerprint)
  await setup.answer('Do the fingerprints match?', 'y')
  await setup.answer('Do you work alone', '\u001B[A\r')
  await setup.answer('Where do the machines come from?')
  await setup.answer('Which Kubernetes distribution?')
  await setup.answer('address of a Proxmox node', `${world.proxmox.url}\r`)
  await setup.answer('Does it match', 'y')
  await setup.answer('Paste the token', `${PROXMOX_TOKEN}\r`)
  await setup.answer('Which node')
  await setup.answer('How many control planes?')
  await setup.answer('How many workers?')
  await setup.answer('How large is a control plane?')
  await setup.answer('How large is a worker?')
  await setup.answer('Which is the first address?', '10.4.0.11/24\r')
  await setup.answer('What is their gateway?')
  await setup.answer('A virtual address for the API?')
  await setup.answer('When may nodes restart')
  await setup.answer('Which previews')
  await setup.answer('Where should backups be copied?')
  await setup.shows('Next: run `slipway up`')
  expect(await setup.exited).toBe(0)
  expect(setup.screen()).not.toContain(bot.token)

  const up = openTerminal(firstTutorial.pushAndStart, join(home, 'homelab'), env)
  await up.shows('watching ada/homelab')
  expect(await gitea.api(ada, 'GET', '/repos/ada/homelab/keys')).toMatchObject([{ read_only: true }])
  await gitea.api(ada, 'POST', '/repos/ada/homelab/pulls', {
    title: 'Add the home cluster',
    head: 'cluster',
    base: 'main',
  })
  await vi.waitFor(
    async () =>
      expect(await gitea.api(ada, 'GET', '/repos/ada/homelab/issues/1/comments')).toMatchObject([
        { user: { login: 'slipway' }, body: containing('a new cluster of 3 machines') },
      ]),
    { ...WAIT, interval: 500 },
  )
  await up.answer('watching', '\u0003')
  await up.shows('stopped')
}, 300_000)
