import * as z from 'zod'
import { githubForge } from '../../forge/github/index.ts'
import { githubSignIn } from '../../forge/github/sign-in.ts'
import { isRsaKey } from '../settings/pem.ts'
import { defined, missingSettings, text, webUrl, withoutSlash } from '../settings/variables.ts'
import {
  type ForgeDefinition,
  type ForgeSettings,
  knownHostsSetting,
  oauthSetting,
  WebhookSecret,
} from './definition.ts'

export interface GithubSettings extends ForgeSettings {
  readonly appId: string
  readonly privateKey: string
  readonly apiUrl: string
}

const Variables = z.object({
  SLIPWAY_GITHUB_APP_ID: z.string().regex(/^\d+$/, 'is not a number').optional(),
  SLIPWAY_GITHUB_PRIVATE_KEY: text
    .refine(isRsaKey, 'is not an RSA private key in PEM format, as downloaded from GitHub')
    .optional(),
  SLIPWAY_GITHUB_WEBHOOK_SECRET: WebhookSecret.optional(),
  SLIPWAY_GITHUB_WEBHOOK_SECRET_PREVIOUS: WebhookSecret.optional(),
  SLIPWAY_GITHUB_API_URL: webUrl.default('https://api.github.com'),
  SLIPWAY_GITHUB_KNOWN_HOSTS: text.optional(),
  SLIPWAY_GITHUB_CLIENT_ID: text.optional(),
  SLIPWAY_GITHUB_CLIENT_SECRET: text.optional(),
})

export const github: ForgeDefinition<GithubSettings> = {
  variables: Variables,
  files: [
    'SLIPWAY_GITHUB_PRIVATE_KEY',
    'SLIPWAY_GITHUB_WEBHOOK_SECRET',
    'SLIPWAY_GITHUB_WEBHOOK_SECRET_PREVIOUS',
    'SLIPWAY_GITHUB_KNOWN_HOSTS',
    'SLIPWAY_GITHUB_CLIENT_SECRET',
  ],
  enabledBy: /^SLIPWAY_GITHUB_(APP_ID|PRIVATE_KEY|WEBHOOK_SECRET|CLIENT_)/,
  mainVariable: 'SLIPWAY_GITHUB_APP_ID',
  missing: (given) => missingSettings(given, 'GitHub needs it', 'SLIPWAY_GITHUB_APP_ID', 'SLIPWAY_GITHUB_PRIVATE_KEY'),
  read(given) {
    const env = Variables.parse(given)
    return {
      appId: env.SLIPWAY_GITHUB_APP_ID!,
      privateKey: env.SLIPWAY_GITHUB_PRIVATE_KEY!,
      webhookSecrets: defined(env.SLIPWAY_GITHUB_WEBHOOK_SECRET, env.SLIPWAY_GITHUB_WEBHOOK_SECRET_PREVIOUS),
      apiUrl: withoutSlash(env.SLIPWAY_GITHUB_API_URL),
      ...knownHostsSetting(env.SLIPWAY_GITHUB_KNOWN_HOSTS),
      ...oauthSetting(env.SLIPWAY_GITHUB_CLIENT_ID, env.SLIPWAY_GITHUB_CLIENT_SECRET),
    }
  },
  secrets: ({ privateKey }) => [privateKey],
  connect: ({ knownHosts, ...settings }) =>
    githubForge({ ...settings, ...(knownHosts && { sshKnownHosts: knownHosts }) }),
  signIn: (client, { apiUrl }) => githubSignIn(client, apiUrl),
}
