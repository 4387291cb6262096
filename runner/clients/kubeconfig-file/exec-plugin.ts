import * as z from 'zod'
import { parseBody } from '../../../src/core/base/json.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { Clock } from '../../../src/ports/clock.ts'
import type { KubeCredentials } from '../kube/transport.ts'
import { runCommand } from '../run-command.ts'

/** A plugin that takes longer is waiting for a login in a browser. */
const TIMEOUT_MS = 60_000
/** Credentials are renewed this long before they expire, so that they are still valid when a request arrives. */
const RENEW_BEFORE_MS = 10_000

export const ExecPlugin = z.object({
  apiVersion: z.string(),
  command: z.string().min(1),
  args: z.array(z.coerce.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.coerce.string() })).nullish(),
  provideClusterInfo: z.boolean().nullish(),
  interactiveMode: z.string().nullish(),
})
export type ExecPlugin = z.infer<typeof ExecPlugin>

const ExecCredential = z.object({
  status: z.object({
    token: z
      .string()
      .regex(/^[!-~]*$/)
      .optional(),
    clientCertificateData: z.string().optional(),
    clientKeyData: z.string().optional(),
    expirationTimestamp: z.string().nullish(),
  }),
})

interface Issued {
  readonly credentials: KubeCredentials
  readonly renewAt: number
}

/**
 * Credentials from a client-go credential plugin, cached until they expire.
 * @param cluster - What a plugin with `provideClusterInfo` is told about the cluster.
 * @throws Problem `kube.exec-plugin` from the returned function.
 * @see https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
 */
export function execCredentials(
  plugin: ExecPlugin,
  cluster: Readonly<Record<string, string>>,
  clock: Clock,
): (signal: AbortSignal) => Promise<KubeCredentials> {
  let issued: Issued | undefined
  let running: Promise<Issued> | undefined
  return async (signal) => {
    if (issued === undefined || clock.now() >= issued.renewAt) {
      running ??= run(plugin, cluster, signal).finally(() => (running = undefined))
      issued = await running
    }
    return issued.credentials
  }
}

async function run(
  plugin: ExecPlugin,
  cluster: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<Issued> {
  const failed = (reason: string): Problem =>
    new Problem({
      code: 'kube.exec-plugin',
      what: `the kubeconfig's credential plugin ${plugin.command} ${reason}`,
      remedy: "It must work as the runner's user, without a terminal. Otherwise use the token of a ServiceAccount.",
      retry: 'later',
    })
  if (plugin.interactiveMode === 'Always') throw failed('needs a terminal')
  const spec = { interactive: false, ...(plugin.provideClusterInfo === true ? { cluster } : {}) }
  const env = {
    ...inheritedEnvironment(),
    ...Object.fromEntries((plugin.env ?? []).map(({ name, value }) => [name, value])),
    KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion: plugin.apiVersion, kind: 'ExecCredential', spec }),
  }
  const result = await runCommand(plugin.command, plugin.args ?? [], { env, timeoutMs: TIMEOUT_MS, signal }).catch(
    () => {
      signal.throwIfAborted()
      throw failed('is not installed or not executable')
    },
  )
  if (result.exit !== 0) throw failed(`failed: ${result.message}`)
  const status = ExecCredential.safeParse(parseBody(result.output.toString('utf8'))).data?.status
  const { token, clientCertificateData: cert, clientKeyData: key, expirationTimestamp } = status ?? {}
  const credentials = { ...(token ? { token } : {}), ...(cert && key ? { clientCertificate: { cert, key } } : {}) }
  if (Object.keys(credentials).length === 0) throw failed('printed no ExecCredential with a token or a certificate')
  const expiresAt = Date.parse(expirationTimestamp ?? '')
  return { credentials, renewAt: Number.isNaN(expiresAt) ? Infinity : expiresAt - RENEW_BEFORE_MS }
}

/** Under `slipway up` the environment also holds the app's secrets, which are none of a plugin's business. */
function inheritedEnvironment(): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined || name.startsWith('SLIPWAY_') ? [] : [[name, value]],
    ),
  )
}
