import * as z from 'zod'
import { isIpAddress } from '../../http/ip-address.ts'
import type { NotifyConfig } from '../../notify/index.ts'
import { databaseSettingError, passwordsIn } from '../../store/location.ts'
import { defined, type Environment, missingSettings, text, webUrl, withoutSlash } from './variables.ts'

export interface ListenAddress {
  readonly host: string
  readonly port: number
}

/** The settings that do not belong to a forge. */
export interface AppSettings {
  /** Ed25519, PKCS#8. */
  readonly signingKey: string
  /** The path of a SQLite file, or a `postgres://` URL. */
  readonly database: string
  readonly adminToken?: string
  readonly metricsToken?: string
  readonly notify?: NotifyConfig
  /** Signs in to the dashboard, with access to every repository. */
  readonly dashboardToken?: string
  readonly publicUrl: string
  /** See `Settings.localOnly`. */
  readonly localOnly?: true
  /** URL of the documentation that reports link to. */
  readonly docsUrl?: string
  /** No webhooks arrive; see `Settings.polling`. */
  readonly polling?: boolean
  readonly catchUpIntervalMs?: number
  /** Absent if the app manages deploy keys itself. */
  readonly deployKeys?: 'manual'
  readonly listen: ListenAddress
  /** A second listener, which serves only the dashboard. */
  readonly dashboardListen?: ListenAddress | undefined
  readonly tls?: {
    readonly certificate: string
    readonly key: string
    /** Their paths, if both were read from files. */
    readonly files?: { readonly certificate: string; readonly key: string }
  }
}

const Listen = z.string().regex(/^(?:\[[0-9a-fA-F:.]+\]|[^:\s]*):\d{1,5}$/, 'is not host:port, e.g. 127.0.0.1:8080')

/** A name is not accepted, because Debian resolves a machine's own name to a loopback address. */
const DashboardListen = z.string().refine((value) => {
  const { host, port } = listenAddress(value)
  return Listen.safeParse(value).success && isIpAddress(host) && port >= 1 && port <= 65_535
}, 'is not an IP address of this machine and a port, e.g. 192.168.1.5:8081')

/** Addresses that mean nothing in a link: loopback, and those that stand for every interface. */
const UNLINKABLE = /^(?:127\..*|0\.0\.0\.0|[0:]+1?)$/

const BearerToken = z
  .string()
  .trim()
  .regex(/^[!-~]{32,}$/, 'must have at least 32 characters and no spaces; generate one with: openssl rand -hex 32')

const Database = text.superRefine((database, context) => {
  const message = databaseSettingError(database)
  if (message !== undefined) context.addIssue({ code: 'custom', message })
})

const DestinationUrl = text
  .pipe(webUrl)
  .refine((url) => !/^\w+:\/\/[^/]*@/.test(url), 'must not contain a user name or password')

export const AppVariables = z.object({
  SLIPWAY_SIGNING_KEY: text,
  SLIPWAY_DATABASE: Database,
  SLIPWAY_ADMIN_TOKEN: BearerToken.optional(),
  SLIPWAY_METRICS_TOKEN: BearerToken.optional(),
  SLIPWAY_NOTIFY_NTFY_URL: DestinationUrl.refine(
    (url) => /^\w+:\/\/[^?#]+\/[\w-]{1,64}\/?$/.test(url),
    'does not end in a topic, as https://ntfy.sh/TOPIC does',
  ).optional(),
  SLIPWAY_NOTIFY_NTFY_TOKEN: text.optional(),
  SLIPWAY_NOTIFY_SLACK_URL: DestinationUrl.optional(),
  SLIPWAY_NOTIFY_DISCORD_URL: DestinationUrl.optional(),
  SLIPWAY_NOTIFY_WEBHOOK_URL: DestinationUrl.optional(),
  SLIPWAY_NOTIFY_WEBHOOK_SECRET: text
    .regex(
      /^(?:whsec_)?(?:[A-Za-z0-9+/]{4}){8,}(?:[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{2}==)?$/,
      'is not 24 or more bytes in base64; generate them with: openssl rand -base64 32',
    )
    .optional(),
  SLIPWAY_DASHBOARD_TOKEN: BearerToken.optional(),
  SLIPWAY_DASHBOARD_LISTEN: DashboardListen.optional(),
  SLIPWAY_PUBLIC_URL: webUrl.optional(),
  SLIPWAY_WEBHOOKS: z.enum(['on', 'off'], { error: 'is neither on nor off' }).default('on'),
  SLIPWAY_DOCS_URL: webUrl.optional(),
  SLIPWAY_CATCH_UP_SECONDS: z
    .string()
    .refine(
      (value) => /^\d+$/.test(value) && Number(value) >= 1 && Number(value) <= 3_600,
      'is not a whole number from 1 to 3600',
    )
    .optional(),
  SLIPWAY_DEPLOY_KEYS: z
    .enum(['automatic', 'manual'], { error: 'is neither automatic nor manual' })
    .default('automatic'),
  SLIPWAY_LISTEN: Listen.default('127.0.0.1:8080'),
  SLIPWAY_TLS_CERTIFICATE: text.optional(),
  SLIPWAY_TLS_KEY: text.optional(),
})

/** Settings that may also be given as the path of a file, under the same name with `_FILE`. */
export const APP_FILES = [
  'SLIPWAY_SIGNING_KEY',
  'SLIPWAY_DATABASE',
  'SLIPWAY_ADMIN_TOKEN',
  'SLIPWAY_METRICS_TOKEN',
  'SLIPWAY_NOTIFY_NTFY_URL',
  'SLIPWAY_NOTIFY_NTFY_TOKEN',
  'SLIPWAY_NOTIFY_SLACK_URL',
  'SLIPWAY_NOTIFY_DISCORD_URL',
  'SLIPWAY_NOTIFY_WEBHOOK_URL',
  'SLIPWAY_NOTIFY_WEBHOOK_SECRET',
  'SLIPWAY_DASHBOARD_TOKEN',
  'SLIPWAY_TLS_CERTIFICATE',
  'SLIPWAY_TLS_KEY',
] as const

export function isPolling(given: Environment): boolean {
  return given['SLIPWAY_WEBHOOKS'] === 'off'
}

/** The settings that other settings make necessary. */
export function missingAppSettings(given: Environment): readonly string[] {
  const needs = (name: string, needed: string, reason: string): readonly string[] =>
    given[name] === undefined ? [] : missingSettings(given, reason, needed)
  const dashboard = DashboardListen.safeParse(given['SLIPWAY_DASHBOARD_LISTEN'])
  return [
    ...(isPolling(given) || given['SLIPWAY_PUBLIC_URL'] !== undefined ? [] : ['SLIPWAY_PUBLIC_URL: is not set']),
    ...(dashboard.success && UNLINKABLE.test(listenAddress(dashboard.data).host)
      ? missingSettings(
          given,
          'comments cannot link to the loopback or wildcard address in SLIPWAY_DASHBOARD_LISTEN',
          'SLIPWAY_PUBLIC_URL',
        )
      : []),
    ...needs('SLIPWAY_NOTIFY_WEBHOOK_URL', 'SLIPWAY_NOTIFY_WEBHOOK_SECRET', 'the webhook is signed with it'),
    ...needs('SLIPWAY_TLS_CERTIFICATE', 'SLIPWAY_TLS_KEY', 'the certificate needs it'),
    ...needs('SLIPWAY_TLS_KEY', 'SLIPWAY_TLS_CERTIFICATE', 'the key needs it'),
  ]
}

/** Call only with valid variables. */
export function readAppSettings(given: Environment): AppSettings {
  const env = AppVariables.parse(given)
  const listen = listenAddress(env.SLIPWAY_LISTEN)
  const dashboard = env.SLIPWAY_DASHBOARD_LISTEN
  const scheme = env.SLIPWAY_TLS_KEY === undefined ? 'http' : 'https'
  const publicUrl = env.SLIPWAY_PUBLIC_URL ?? (dashboard === undefined ? undefined : `${scheme}://${dashboard}`)
  return {
    notify: {
      ntfyUrl: env.SLIPWAY_NOTIFY_NTFY_URL,
      ntfyToken: env.SLIPWAY_NOTIFY_NTFY_TOKEN,
      slackUrl: env.SLIPWAY_NOTIFY_SLACK_URL,
      discordUrl: env.SLIPWAY_NOTIFY_DISCORD_URL,
      webhookUrl: env.SLIPWAY_NOTIFY_WEBHOOK_URL,
      webhookSecret: env.SLIPWAY_NOTIFY_WEBHOOK_SECRET,
    },
    signingKey: env.SLIPWAY_SIGNING_KEY,
    database: env.SLIPWAY_DATABASE,
    ...(env.SLIPWAY_ADMIN_TOKEN !== undefined && { adminToken: env.SLIPWAY_ADMIN_TOKEN }),
    ...(env.SLIPWAY_METRICS_TOKEN !== undefined && { metricsToken: env.SLIPWAY_METRICS_TOKEN }),
    ...(env.SLIPWAY_DASHBOARD_TOKEN !== undefined && { dashboardToken: env.SLIPWAY_DASHBOARD_TOKEN }),
    publicUrl: withoutSlash(publicUrl ?? `http://localhost:${listen.port}`),
    ...(publicUrl === undefined && { localOnly: true }),
    ...(isPolling(given) && { polling: true }),
    ...(env.SLIPWAY_DOCS_URL !== undefined && { docsUrl: env.SLIPWAY_DOCS_URL }),
    ...(env.SLIPWAY_CATCH_UP_SECONDS !== undefined && {
      catchUpIntervalMs: Number(env.SLIPWAY_CATCH_UP_SECONDS) * 1_000,
    }),
    ...(env.SLIPWAY_DEPLOY_KEYS === 'manual' && { deployKeys: env.SLIPWAY_DEPLOY_KEYS }),
    listen,
    dashboardListen: dashboard === undefined ? undefined : listenAddress(dashboard),
    ...tlsSettings(env, given),
  }
}

function listenAddress(value: string): ListenAddress {
  const [, host = '', port] = /^(.*):(\d+)$/.exec(value) ?? []
  return { host: host.replace(/^\[|\]$/g, '') || '0.0.0.0', port: Number(port) }
}

function tlsSettings(env: z.infer<typeof AppVariables>, given: Environment): Pick<AppSettings, 'tls'> {
  const { SLIPWAY_TLS_CERTIFICATE: certificate, SLIPWAY_TLS_KEY: key } = env
  if (certificate === undefined || key === undefined) return {}
  const { SLIPWAY_TLS_CERTIFICATE_FILE: certificateFile, SLIPWAY_TLS_KEY_FILE: keyFile } = given
  if (certificateFile === undefined || keyFile === undefined) return { tls: { certificate, key } }
  return { tls: { certificate, key, files: { certificate: certificateFile, key: keyFile } } }
}

export function appSecrets(settings: AppSettings): readonly string[] {
  const { signingKey, tls, database, adminToken, metricsToken, dashboardToken, notify = {} } = settings
  return [
    ...defined(signingKey, tls?.key, adminToken, metricsToken, dashboardToken),
    ...passwordsIn(database),
    ...Object.values(notify).filter((value) => typeof value === 'string'),
  ]
}
