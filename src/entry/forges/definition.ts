import * as z from 'zod'
import type { OauthClient } from '../../forge/oauth.ts'
import type { Forge } from '../../ports/forge.ts'
import type { SignInProvider } from '../../ports/sign-in.ts'
import type { Environment } from '../settings/variables.ts'

/** What the settings of every forge have. */
export interface ForgeSettings {
  readonly webhookSecrets: readonly string[]
  /** Enables signing in to the dashboard. */
  readonly oauth?: OauthClient
  readonly knownHosts?: readonly string[]
}

/** What a runtime offers for reaching a forge. */
export interface Network {
  /** A `fetch` that trusts only these CA certificates (PEM). Cloudflare Workers have none. */
  readonly fetchTrusting?: (ca: string) => typeof fetch
}

/** How a forge is configured, and how its settings become adapters. */
export interface ForgeDefinition<Settings extends ForgeSettings> {
  readonly variables: z.ZodType
  /** The variables that may also be given as the path of a file. */
  readonly files: readonly string[]
  /** Matches the variables that show that the user means to configure this forge. */
  readonly enabledBy: RegExp
  /** The variable to suggest if no forge is configured. */
  readonly mainVariable: string
  /** One line for each required variable that is not set. The registry adds those for webhooks and signing in. */
  missing(given: Environment): readonly string[]
  /** Called only with valid and complete variables. */
  read(given: Environment): Settings
  /** Its secrets other than those of {@link ForgeSettings}. */
  secrets(settings: Settings): readonly string[]
  connect(settings: Settings, network: Network): Forge
  signIn(client: OauthClient, settings: Settings, network: Network): SignInProvider
}

/** Shorter secrets can be guessed; GitHub and GitLab both recommend much longer ones. */
const WEBHOOK_SECRET_CHARACTERS = 16

export const WebhookSecret = z
  .string()
  .min(WEBHOOK_SECRET_CHARACTERS, `has fewer than ${WEBHOOK_SECRET_CHARACTERS} characters`)

export function oauthSetting(
  clientId: string | undefined,
  clientSecret: string | undefined,
): { readonly oauth?: OauthClient } {
  return clientId === undefined || clientSecret === undefined ? {} : { oauth: { clientId, clientSecret } }
}

export function knownHostsSetting(lines: string | undefined): { readonly knownHosts?: readonly string[] } {
  const entries = (lines ?? '').split('\n').filter((line) => line.trim() !== '' && !line.startsWith('#'))
  return entries.length === 0 ? {} : { knownHosts: entries }
}
