import { hostname } from 'node:os'
import { enroll, enrollEmbedded, type Keystore, type ManualKey } from '../../../runner/index.ts'
import {
  type AdminInput,
  type AdminOperation,
  type AdminOutput,
  runAdminOperation,
} from '../../app/admin/operations.ts'
import { secretsOf } from '../../entry/config.ts'
import { openEmbedded, readEmbeddedConfig } from '../../entry/embedded.ts'
import { jsonLog } from '../../entry/log.ts'
import type { Call } from '../call.ts'
import { callAdmin, hasApp } from '../session/admin.ts'
import { UP_FILES, upEnvironment } from '../session/up-settings.ts'
import type { RecoverOptions } from './options.ts'
import type { PreparedSite } from './prepare-site.ts'

/** The app that a recovered runner works for. */
export interface RecoveryApp extends AsyncDisposable {
  admin<Name extends AdminOperation>(name: Name, input: AdminInput<Name>): Promise<AdminOutput<Name>>
  enroll(onManualKey: (key: ManualKey) => void): Promise<void>
}

export async function openRecoveryApp(
  call: Call<RecoverOptions>,
  site: PreparedSite,
  keys: Keystore,
): Promise<RecoveryApp | undefined> {
  if (site.mode === 'none') return undefined
  return site.mode === 'up' ? embeddedApp(call, site, keys) : separateApp(call, site, keys)
}

async function embeddedApp(
  { terminal }: Call<unknown>,
  { config }: PreparedSite,
  keys: Keystore,
): Promise<RecoveryApp> {
  const environment = await upEnvironment(config.state, terminal.environment)
  const settings = readEmbeddedConfig(environment, keys.path(UP_FILES.settings))
  const quiet = { ...jsonLog(terminal.err, secretsOf(settings)), info: () => undefined }
  const embedded = await openEmbedded(settings, quiet)
  const context = { app: async () => embedded.app, store: async () => embedded.app.store }
  return {
    admin: async (name, input) => (await runAdminOperation(context, name, input)) as AdminOutput<typeof name>,
    enroll: (onManualKey) => enrollEmbedded(embedded, config, keys, onManualKey),
    [Symbol.asyncDispose]: () => embedded[Symbol.asyncDispose](),
  }
}

function separateApp({ options, terminal }: Call<RecoverOptions>, site: PreparedSite, keys: Keystore): RecoveryApp {
  const { config, repository } = site
  const app = (config.app ?? '').replace(/\/+$/, '')
  const session = { options: hasApp(options, terminal) ? options : { ...options, adminUrl: app }, terminal }
  return {
    admin: (name, input) => callAdmin(session, name, input),
    async enroll(onManualKey) {
      const { token } = await callAdmin(session, 'create-token', { repositories: [repository] })
      const name = options.name ?? hostname().toLowerCase().split('.')[0] ?? ''
      await enroll({ app, token, name, config, keys, onManualKey })
    },
    [Symbol.asyncDispose]: async () => undefined,
  }
}
