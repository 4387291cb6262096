import { join } from 'node:path'
import type { SimForge } from '../../sim/forge.ts'
import { newSigningKey } from '../../src/secrets/signing.ts'

/** The environment variables for an app that serves a simulated GitHub and keeps its database in a directory. */
export async function appEnvironment(forge: SimForge, folder: string) {
  const credentials = await forge.credentials()
  if (credentials.kind !== 'github') throw new Error('not GitHub')
  return {
    SLIPWAY_SIGNING_KEY: await newSigningKey(),
    SLIPWAY_DATABASE: join(folder, 'app.sqlite'),
    SLIPWAY_PUBLIC_URL: 'http://127.0.0.1:1',
    SLIPWAY_LISTEN: '127.0.0.1:0',
    SLIPWAY_GITHUB_APP_ID: String(credentials.appId),
    SLIPWAY_GITHUB_API_URL: credentials.apiUrl,
    SLIPWAY_GITHUB_PRIVATE_KEY: credentials.privateKeyPem,
    SLIPWAY_GITHUB_WEBHOOK_SECRET: credentials.webhookSecret,
  }
}
