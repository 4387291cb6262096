import * as z from 'zod'
import { Problem } from '../../src/core/base/problem.ts'
import { tryYaml } from '../../src/core/base/yaml-documents.ts'
import { type ClusterEndpoint, formatEndpoint, parseEndpoint } from '../../src/core/model/steps/endpoint.ts'

/** The server, CA and client certificate from a kubeconfig. */
export interface Kubeconfig {
  /** `https://10.4.0.10:6443` */
  readonly server: string
  readonly ca: string
  readonly clientCertificate: { readonly cert: string; readonly key: string }
}

const Base64Pem = z.base64().transform((text) => Buffer.from(text, 'base64').toString('utf8'))
/** Only the fields that Slipway uses. kubeadm writes more. */
const Document = z.object({
  'current-context': z.string(),
  contexts: z.array(z.object({ name: z.string(), context: z.object({ cluster: z.string(), user: z.string() }) })),
  clusters: z.array(
    z.object({
      name: z.string(),
      cluster: z.object({ server: z.url({ protocol: /^https$/ }), 'certificate-authority-data': Base64Pem }),
    }),
  ),
  users: z.array(
    z.object({
      name: z.string(),
      user: z.object({ 'client-certificate-data': Base64Pem, 'client-key-data': Base64Pem }),
    }),
  ),
})

/**
 * Reads the admin kubeconfig that kubeadm or K3s wrote. It comes from a host, so only inline certificates count: the
 * `KubeConfig` class of `@kubernetes/client-node` would also run its exec plugins and read the files that it names.
 * @throws Problem `kube.kubeconfig`; its message never quotes the text.
 */
export function readKubeconfig(text: string): Kubeconfig {
  const parsed = Document.safeParse(tryYaml(text))
  const document = parsed.data
  const context = document?.contexts.find(({ name }) => name === document['current-context'])?.context
  const cluster = document?.clusters.find(({ name }) => name === context?.cluster)?.cluster
  const user = document?.users.find(({ name }) => name === context?.user)?.user
  if (cluster === undefined || user === undefined)
    throw new Problem({
      code: 'kube.kubeconfig',
      what: `reading the admin kubeconfig: ${
        parsed.success ? 'its context names no cluster and user' : parsed.error.issues.map(describeIssue).join('; ')
      }`,
      remedy: 'Delete the stored kubeconfig. The runner then fetches it from a control plane again.',
      retry: 'never',
    })
  return {
    server: cluster.server,
    ca: cluster['certificate-authority-data'],
    clientCertificate: { cert: user['client-certificate-data'], key: user['client-key-data'] },
  }
}

/** The API endpoint that an admin kubeconfig names. */
export function endpointOf(kubeconfig: string): ClusterEndpoint {
  const { hostname, port } = new URL(readKubeconfig(kubeconfig).server)
  return parseEndpoint(`${hostname}:${port === '' ? 443 : port}`)
}

/** Replaces the server URL in a kubeconfig. */
export function withServerUrl(kubeconfig: string, server: string): string {
  return kubeconfig.replace(/^(\s*server:\s*).*$/m, `$1${server}`)
}

/** The endpoint as a kubeconfig server URL, such as `https://10.4.0.10:6443`. */
export function endpointUrl(endpoint: ClusterEndpoint): string {
  return `https://${formatEndpoint(endpoint)}`
}

function describeIssue(issue: z.core.$ZodIssue): string {
  return `${issue.path.join('.') || 'the file'}: ${issue.code}`
}
