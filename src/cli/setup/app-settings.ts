import { existsSync } from 'node:fs'
import type { Keystore } from '../../../runner/index.ts'
import { newSigningKey } from '../../secrets/signing.ts'
import { createUpSecrets, newToken, readSettingsFile, UP_FILES } from '../session/up-settings.ts'
import { type Mode, MODES } from './options.ts'

/** Each mode's settings file in the state directory. */
const FILES: Readonly<Record<Mode, string>> = {
  up: UP_FILES.settings,
  workers: 'worker.env',
  container: 'container/app.env',
}

/** Compose and Kubernetes mount the container's secrets as files, so that they do not appear in its environment. */
const CONTAINER_SECRETS = 'container/secrets'
const MOUNTED = /_(?:KEY|SECRET|TOKEN|HOSTS|CA)$/

/** The app's settings file. Values are only ever added. */
export interface AppSettings {
  readonly mode: Mode
  readonly file: string
  get(name: string): string | undefined
  /** Stores the values that are not set yet, all at once. */
  add(values: Readonly<Record<string, string | undefined>>): void
}

/** The mode that an earlier run chose, if there was exactly one. */
export function storedMode(keys: Keystore): Mode | undefined {
  const modes = (Object.keys(MODES) as Mode[]).filter((mode) => existsSync(keys.path(FILES[mode])))
  return modes.length === 1 ? modes[0] : undefined
}

export async function openAppSettings(keys: Keystore, mode: Mode): Promise<AppSettings> {
  const name = FILES[mode]
  const stored = { ...(await readSettingsFile(keys.directory, name)) }
  const secretFile = (setting: string): string => setting.replace('SLIPWAY_', '').toLowerCase().replaceAll('_', '-')
  const isMounted = (setting: string): boolean => mode === 'container' && MOUNTED.test(setting)
  const get = (setting: string): string | undefined =>
    isMounted(setting) && stored[`${setting}_FILE`]
      ? keys.read(`${CONTAINER_SECRETS}/${secretFile(setting)}`)
      : stored[setting] || undefined
  return {
    mode,
    file: keys.path(name),
    get,
    add(values) {
      let lines = ''
      for (const [setting, value] of Object.entries(values)) {
        if (value === undefined || stored[setting] || stored[`${setting}_FILE`]) continue
        if (isMounted(setting)) keys.write(`${CONTAINER_SECRETS}/${secretFile(setting)}`, value)
        const [variable, text] = isMounted(setting)
          ? [`${setting}_FILE`, `/run/secrets/${secretFile(setting)}`]
          : [setting, value.trim()]
        stored[variable] = text
        lines += `${variable}=${/^[\w./:@+-]+$/.test(text) ? text : `"${text}"`}\n`
      }
      if (lines !== '')
        keys.write(
          name,
          `${(keys.read(name) ?? '# Settings of the Slipway app. Never commit this file.').trimEnd()}\n${lines}`,
        )
    },
  }
}

/** Generates the secrets that are the app's own, under the names that the mode expects. */
export async function createAppSecrets(keys: Keystore, settings: AppSettings): Promise<void> {
  if (settings.mode === 'up') return createUpSecrets(keys)
  if (settings.mode === 'workers')
    return settings.add({ SLIPWAY_SIGNING_KEY: await newSigningKey(), SLIPWAY_ADMIN_TOKEN: await newToken() })
  const create = (name: string, value: () => Promise<string>) =>
    keys.readOrCreate(`${CONTAINER_SECRETS}/${name}`, value)
  await create('signing-key', newSigningKey)
  await create('admin-token', newToken)
  const password = await create('postgres-password', newToken)
  await create('database-url', async () => `postgres://slipway:${password.trim()}@postgres/slipway`)
}
