import { X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import * as z from 'zod'
import { Problem } from '../../../src/core/base/problem.ts'
import { yamlDocuments } from '../../../src/core/base/yaml-documents.ts'
import type { KubeconfigConnection } from '../../config.ts'
import type { KubeCredentials } from '../kube/transport.ts'
import { ExecPlugin } from './exec-plugin.ts'

/** A kubeconfig with a hundred clusters has about 600 KiB. */
const MAX_BYTES = 4 * 1024 * 1024

/** client-go treats an empty or null field as absent. */
const text = z
  .string()
  .nullish()
  .transform((value) => value || undefined)
const named = z.array(z.looseObject({ name: z.coerce.string() })).nullish()
/** Entries are checked only when they are used, so another cluster's entry cannot break this one. */
const Document = z.object({ 'current-context': text, contexts: named, clusters: named, users: named })
const Context = z.object({ cluster: z.coerce.string(), user: z.coerce.string() })
const Cluster = z.object({
  server: z.string(),
  'certificate-authority': text,
  'certificate-authority-data': text,
  'tls-server-name': text,
  'insecure-skip-tls-verify': z.boolean().nullish(),
  'proxy-url': text,
})
const User = z.looseObject({
  'client-certificate': text,
  'client-certificate-data': text,
  'client-key': text,
  'client-key-data': text,
  token: text,
  tokenFile: text,
  exec: ExecPlugin.nullish(),
})
/** Ignoring `as` would act with more rights than the file asks for. Kubernetes has removed the others. */
const UNSUPPORTED_USER_FIELDS = ['as', 'as-groups', 'auth-provider', 'username']

export type KubeconfigFile = Pick<KubeconfigConnection, 'file' | 'context' | 'apiProxy'>

/** One context of a user's kubeconfig, with the files that it names read. */
export interface KubeconfigContext {
  readonly name: string
  /** Without a trailing slash. */
  readonly server: string
  readonly serverName?: string
  /** More than one for an intermediate CA, or during a CA rotation. None if the system's CAs apply. */
  readonly authorities: readonly X509Certificate[]
  readonly exec?: ExecPlugin
  /** The credentials in the file. A token file is read on every call, because its issuer may renew it. */
  credentials(): KubeCredentials
}

/**
 * Reads a kubeconfig that the runner's operator named, by client-go's rules: inline data wins over a file, and paths
 * are relative to the kubeconfig.
 * @throws Problem `kube.kubeconfig`; its message never quotes a credential.
 */
export function readKubeconfigFile({ file, context: requested }: KubeconfigFile): KubeconfigContext {
  const document = parse(file, 'the file', Document, readDocument(file))
  const names = (document.contexts ?? []).map((context) => context.name)
  const name = requested ?? document['current-context'] ?? (names.length === 1 ? names[0] : undefined)
  if (name === undefined || !names.includes(name))
    throw invalid(
      file,
      name === undefined ? 'it has no current context' : `it has no context "${name}"`,
      names.length === 0 ? 'Name a kubeconfig that kubectl can use.' : `Choose a context: ${names.join(', ')}.`,
    )
  const entry = <T>(kind: 'context' | 'cluster' | 'user', key: string, schema: z.ZodType<T>): T => {
    const found = document[`${kind}s`]?.find((candidate) => candidate.name === key)
    if (found === undefined) throw invalid(file, `it has no ${kind} "${key}", which context "${name}" uses`)
    return parse(file, `${kind} "${key}"`, schema, found[kind] ?? {})
  }
  const context = entry('context', name, Context)
  const cluster = entry('cluster', context.cluster, Cluster)
  const user = entry('user', context.user, User)
  const serverName = cluster['tls-server-name']
  return {
    name,
    server: serverOf(file, cluster),
    ...(serverName === undefined ? {} : { serverName }),
    authorities: authoritiesOf(file, cluster),
    ...loginOf(file, context.user, user),
  }
}

function readDocument(file: string): unknown {
  const content = readText(file, file)
  const { mode } = statSync(file)
  // A kubeconfig can name a command to run.
  if ((mode & 0o022) !== 0)
    throw invalid(file, `it is writable by other users (mode ${(mode & 0o777).toString(8)})`, `chmod 0600 ${file}`)
  const [document] = yamlDocuments(content)
  // The parser's messages quote the text, which holds credentials.
  if (document === undefined || document.errors.length > 0) throw invalid(file, 'it is not valid YAML')
  try {
    // `yamlDocuments` has bounded what the aliases expand to.
    return document.toJS({ maxAliasCount: -1 })
  } catch {
    throw invalid(file, 'it has an alias or a merge key that cannot be resolved')
  }
}

function serverOf(file: string, { server, 'proxy-url': proxy }: z.infer<typeof Cluster>): string {
  if (proxy !== undefined)
    throw invalid(file, '`proxy-url` is not supported', 'Remove it, and set `proxy` or `ssh.jumpHost` in runner.yaml.')
  const url = URL.parse(server.includes('://') ? server : `https://${server}`)
  if (url?.protocol !== 'https:')
    throw invalid(file, '`server` is not an https address', 'Use an address such as https://10.0.4.10:6443.')
  return `${url.origin}${url.pathname.replace(/\/+$/, '')}`
}

function authoritiesOf(file: string, cluster: z.infer<typeof Cluster>): readonly X509Certificate[] {
  const pem = dataOrFile(file, cluster['certificate-authority-data'], cluster['certificate-authority'])
  if (cluster['insecure-skip-tls-verify'] === true)
    throw invalid(
      file,
      'it sets `insecure-skip-tls-verify`, so Slipway cannot tell this cluster from another',
      "Use the API server's own address and CA: `kubectl config set-cluster NAME --certificate-authority=ca.crt --embed-certs`. If the server's certificate lacks that address, add `--tls-server-name=kubernetes`.",
    )
  if (pem === undefined) return []
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? ['']
  try {
    return blocks.map((block) => new X509Certificate(block))
  } catch {
    throw invalid(file, 'its CA is not a PEM certificate', REDACTED_REMEDY)
  }
}

const REDACTED_REMEDY = 'If it is the output of `kubectl config view`, create it again with `--raw`.'

function loginOf(
  file: string,
  name: string,
  user: z.infer<typeof User>,
): Pick<KubeconfigContext, 'credentials' | 'exec'> {
  const unsupported = UNSUPPORTED_USER_FIELDS.find((field) => Boolean(user[field]))
  const remedy = 'Use a client certificate, a token or an exec plugin.'
  if (unsupported !== undefined)
    throw invalid(file, `user "${name}" has \`${unsupported}\`, which is not supported`, remedy)
  const cert = dataOrFile(file, user['client-certificate-data'], user['client-certificate'])
  const key = dataOrFile(file, user['client-key-data'], user['client-key'])
  const clientCertificate = cert === undefined ? undefined : { cert, key: key ?? '' }
  if (clientCertificate !== undefined && !isKeyPair(clientCertificate))
    throw invalid(file, `user "${name}" has no valid pair of client certificate and key`, REDACTED_REMEDY)
  const credentials = (): KubeCredentials => {
    const token = (user.tokenFile === undefined ? user.token : readText(file, user.tokenFile))?.trim()
    if (token !== undefined && !/^[!-~]+$/.test(token))
      throw invalid(file, `the token of user "${name}" is empty or has spaces`)
    return { ...(clientCertificate && { clientCertificate }), ...(token === undefined ? {} : { token }) }
  }
  // As in client-go, a plugin runs only if the file has no credentials of its own.
  if (Object.keys(credentials()).length > 0) return { credentials }
  if (!user.exec) throw invalid(file, `user "${name}" has no credentials`, remedy)
  const { command } = user.exec
  return {
    credentials,
    exec: { ...user.exec, command: command.includes('/') ? resolve(dirname(file), command) : command },
  }
}

function isKeyPair(pair: NonNullable<KubeCredentials['clientCertificate']>): boolean {
  try {
    createSecureContext(pair)
    return pair.key !== ''
  } catch {
    return false
  }
}

function dataOrFile(file: string, data: string | undefined, path: string | undefined): string | undefined {
  if (data !== undefined) return Buffer.from(data, 'base64').toString('utf8')
  return path === undefined ? undefined : readText(file, path)
}

/** Reads the kubeconfig itself, or a file that it names. */
function readText(file: string, path: string): string {
  const absolute = path === file ? file : resolve(dirname(file), path)
  let reason: string
  try {
    const stat = statSync(absolute)
    if (stat.isFile() && stat.size <= MAX_BYTES) return readFileSync(absolute, 'utf8')
    reason = stat.isFile() ? `larger than ${MAX_BYTES / 1024 / 1024} MiB` : 'not a file'
  } catch (error) {
    reason = error instanceof Error && 'code' in error && error.code === 'ENOENT' ? 'missing' : 'not readable'
  }
  throw invalid(
    file,
    `${path === file ? 'it' : absolute} is ${reason}`,
    "Check the path, and that the runner's user can read it.",
  )
}

function parse<T>(file: string, subject: string, schema: z.ZodType<T>, value: unknown): T {
  const parsed = schema.safeParse(value)
  if (parsed.success) return parsed.data
  const fields = parsed.error.issues.map(({ path }) => path.join('.')).filter((path) => path !== '')
  throw invalid(
    file,
    fields.length === 0
      ? `${subject} is not a YAML mapping`
      : `${subject} has a missing or invalid ${fields.join(', ')}`,
  )
}

function invalid(
  file: string,
  what: string,
  remedy = `Check it with \`kubectl --kubeconfig ${file} version\`.`,
): Problem {
  return new Problem({
    code: 'kube.kubeconfig',
    what: `cannot use the kubeconfig ${file}: ${what}`,
    where: file,
    remedy,
    retry: 'never',
  })
}
