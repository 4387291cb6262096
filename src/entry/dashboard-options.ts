import type { DashboardOptions } from '../http/dashboard/sign-in.ts'
import type { AppConfig } from './config.ts'
import type { Network } from './forges/definition.ts'
import { configuredForges } from './forges/index.ts'

/** The dashboard's ways to sign in; `undefined`, which turns it off, if none is configured. */
export function dashboardOptions(config: AppConfig, network: Network): DashboardOptions | undefined {
  const { signingKey, dashboardToken: token } = config
  const forges = configuredForges(config)
  const providers = forges.flatMap((forge) => forge.signIn(network) ?? [])
  if (providers.length === 0 && token === undefined) return undefined
  // Changing any of these credentials ends all sessions.
  const cookieSecret = JSON.stringify(['dashboard', signingKey, forges.flatMap(({ oauth }) => oauth ?? []), token])
  return { providers, cookieSecret, ...(token !== undefined && { token }) }
}
