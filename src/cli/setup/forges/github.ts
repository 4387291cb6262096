import { setTimeout as sleep } from 'node:timers/promises'
import { Problem } from '../../../core/base/problem.ts'
import { isRsaKey } from '../../../entry/settings/pem.ts'
import { checkGithubApp } from '../../../forge/github/app-check.ts'
import { appManifest, convertManifest, isInstalledOn, ownerKind, readApp } from '../../../forge/github/app-manifest.ts'
import type { GithubConfig } from '../../../forge/github/client.ts'
import { githubForge } from '../../../forge/github/index.ts'
import type { Call } from '../../call.ts'
import { readSetting, readSettingFile } from '../../session/read-setting.ts'
import type { AppSettings } from '../app-settings.ts'
import { cancelled, type Dialog } from '../dialog.ts'
import type { ForgeSetup, ForgeTarget } from './definition.ts'
import { serveManifestPage } from './github-manifest-page.ts'
import type { SetupOptions } from '../options.ts'

/** GitHub gives the manifest flow an hour. The installation gets as long. */
const BROWSER_TIMEOUT_MS = 3_600_000
const INSTALLATION_POLL_MS = 2_000

export const github: ForgeSetup = {
  choice: 'GitHub Enterprise Server',
  protectedPath: '/api/v3/app',
  asksForCa: false,
  storedUrl(settings) {
    const apiUrl = settings.get('SLIPWAY_GITHUB_API_URL')
    return apiUrl === 'https://api.github.com' ? 'https://github.com' : apiUrl?.replace(/\/api\/v3$/, '')
  },
  async connect(call, dialog, settings, target) {
    const config = await connectGithub(call, dialog, settings, target)
    if (config === undefined || target.url === 'https://github.com') return {}
    // The app reads an Enterprise Server's SSH host keys from its API. Commands in this clone need the same ones.
    const repositories = await githubForge(config).repositories()
    const own = repositories.find(({ fullName }) => fullName.toLowerCase() === target.origin.path.toLowerCase())
    return own === undefined ? {} : { knownHosts: own.git.knownHosts }
  },
}

/** Creates a GitHub App unless there is one, and waits until it is installed on the repository. */
async function connectGithub(
  call: Call<SetupOptions>,
  dialog: Dialog,
  settings: AppSettings,
  target: ForgeTarget,
): Promise<GithubConfig | undefined> {
  const apiUrl =
    settings.get('SLIPWAY_GITHUB_API_URL') ??
    (target.url === 'https://github.com' ? 'https://api.github.com' : `${target.url}/api/v3`)
  const store = (credentials: Readonly<Record<string, string | undefined>>): void =>
    settings.add({
      SLIPWAY_PUBLIC_URL: target.publicUrl,
      SLIPWAY_DEPLOY_KEYS: target.deployKeys,
      SLIPWAY_GITHUB_API_URL: apiUrl,
      ...credentials,
    })
  if (settings.get('SLIPWAY_GITHUB_APP_ID') === undefined) {
    if (call.options.githubAppId === undefined) await createApp(call.options, dialog, target, apiUrl, store)
    else store(await existingApp(call, dialog, target, apiUrl))
  }
  const webhookSecret = settings.get('SLIPWAY_GITHUB_WEBHOOK_SECRET')
  const config: GithubConfig = {
    appId: settings.get('SLIPWAY_GITHUB_APP_ID') ?? '',
    privateKey: settings.get('SLIPWAY_GITHUB_PRIVATE_KEY') ?? '',
    webhookSecrets: webhookSecret === undefined ? [] : [webhookSecret],
    apiUrl,
  }
  if (!isRsaKey(config.privateKey)) {
    dialog.warn(`The installation is not checked, because the App's key is not in ${settings.file}.`)
    return undefined
  }
  const { slug, url } = await readApp(config)
  await awaitInstallation(dialog, config, target.origin.path, installationPage(url))
  const findings = await checkGithubApp(config, target.deployKeys === 'manual' ? 'manual' : undefined)
  const failed = findings.find(({ state }) => state === 'problem')
  if (failed !== undefined)
    throw new Problem({
      code: 'setup.github-app',
      what: `GitHub App ${slug}: ${failed.what}`,
      remedy: failed.remedy ?? '',
      retry: 'later',
    })
  dialog.done(`GitHub App ${slug} is installed on ${target.origin.path}`)
  // For `slipway up`, doctor reports these at the end of the setup.
  if (target.publicUrl === undefined) return config
  for (const { state, what, remedy } of findings)
    if (state === 'warning') dialog.warn(`GitHub App ${slug}: ${what}. ${remedy ?? ''}`)
  return config
}

async function createApp(
  options: SetupOptions,
  dialog: Dialog,
  target: ForgeTarget,
  apiUrl: string,
  store: (credentials: Readonly<Record<string, string | undefined>>) => void,
): Promise<void> {
  const { origin, url, publicUrl, deployKeys } = target
  const [owner = ''] = origin.path.split('/')
  const kind = await dialog.select({
    message: `What is ${owner}?`,
    flag: '--owner',
    given: options.owner ?? (await ownerKind(apiUrl, owner)),
    choices: { user: 'My personal account', organization: 'An organization' },
  })
  const port = await dialog.text({
    message: 'Port',
    flag: '--port',
    given: options.port ?? '0',
    validate: (text) => (/^\d+$/.test(text) && Number(text) <= 65_535 ? undefined : 'must be a port number'),
  })
  await using page = await serveManifestPage({
    port: Number(port),
    action: `${url}${kind === 'organization' ? `/organizations/${owner}` : ''}/settings/apps/new`,
    manifest: (redirectUrl) =>
      appManifest({ repository: origin.path, homepage: `${url}/${origin.path}`, redirectUrl, publicUrl, deployKeys }),
    async redeem(code) {
      const app = await convertManifest(apiUrl, code)
      // GitHub returns these only once, so they are stored before anything else can fail.
      store({
        SLIPWAY_GITHUB_APP_ID: String(app.id),
        SLIPWAY_GITHUB_PRIVATE_KEY: app.pem,
        ...(publicUrl !== undefined && {
          SLIPWAY_GITHUB_WEBHOOK_SECRET: app.webhook_secret ?? undefined,
          SLIPWAY_GITHUB_CLIENT_ID: app.client_id,
          SLIPWAY_GITHUB_CLIENT_SECRET: app.client_secret,
        }),
      })
      return installationPage(app.html_url)
    },
  })
  dialog.info(
    `Open this link and click "Create GitHub App", then "Only select repositories" and "Install".\nFrom another machine, first run: ssh -L ${page.port}:127.0.0.1:${page.port} THIS_HOST`,
  )
  dialog.verbatim(page.url)
  if (!(await Promise.race([page.created.then(() => true), sleep(BROWSER_TIMEOUT_MS, false, { ref: false })])))
    throw cancelled('the GitHub App was not created within an hour')
  if (kind === 'organization')
    dialog.warn(
      `New organizations have deploy keys disabled. Enable them at ${url}/organizations/${owner}/settings/deploy_keys`,
    )
}

async function existingApp(
  { options, terminal }: Call<SetupOptions>,
  dialog: Dialog,
  { publicUrl }: ForgeTarget,
  apiUrl: string,
) {
  const appId = await dialog.text({
    message: 'App ID',
    flag: '--github-app-id',
    given: options.githubAppId,
    validate: (text) => (/^\d+$/.test(text) ? undefined : 'must be a number'),
  })
  // A PEM file has several lines, so it cannot be typed at a prompt.
  const privateKey =
    options.githubKeyFile === undefined
      ? readSetting('SLIPWAY_GITHUB_PRIVATE_KEY', terminal)
      : readSettingFile('--github-key-file', options.githubKeyFile, terminal)
  if (privateKey === undefined || !isRsaKey(privateKey))
    throw new Problem({
      code: 'cli.option',
      what: "--github-app-id needs the App's private key, an RSA key in PEM format",
      remedy: 'Pass the file from GitHub with --github-key-file.',
      retry: 'never',
    })
  // Fails for a key of another App, before it is stored.
  await readApp({ appId, privateKey, apiUrl, webhookSecrets: [] })
  const webhookSecret =
    publicUrl &&
    (await dialog.secret({
      message: "Paste the App's webhook secret",
      flag: '--github-webhook-secret-file',
      given: options.githubWebhookSecretFile,
      variable: 'SLIPWAY_GITHUB_WEBHOOK_SECRET',
      validate: (text) => (/^[\w.+/=-]{16,}$/.test(text) ? undefined : 'must be 16 or more letters and digits'),
    }))
  return {
    SLIPWAY_GITHUB_APP_ID: appId,
    SLIPWAY_GITHUB_PRIVATE_KEY: privateKey,
    SLIPWAY_GITHUB_WEBHOOK_SECRET: webhookSecret,
  }
}

/** Asks the API, because the `installation_id` in a redirect can be forged. */
async function awaitInstallation(
  dialog: Dialog,
  config: GithubConfig,
  repository: string,
  page: string,
): Promise<void> {
  const deadline = performance.now() + BROWSER_TIMEOUT_MS
  for (let attempt = 0; !(await isInstalledOn(config, repository)); attempt++) {
    if (attempt === 0) dialog.info(`Waiting for the App to be installed on ${repository}: ${page}`)
    if (performance.now() > deadline) throw cancelled('the GitHub App was not installed within an hour')
    await sleep(INSTALLATION_POLL_MS)
  }
}

function installationPage(appUrl: string): string {
  return `${appUrl}/installations/new`
}
