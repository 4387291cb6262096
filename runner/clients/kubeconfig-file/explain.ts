import { Problem } from '../../../src/core/base/problem.ts'
import { hasStatus } from '../kube/transport.ts'

/** @see kubernetes/apiserver, pkg/endpoints/handlers/responsewriters/errors.go (forbiddenMessage) */
const FORBIDDEN =
  /User "(?<user>.*?)" cannot (?<verb>\S+) resource "(?<resource>[^"]*)" in API group "(?<group>[^"]*)"(?: in the namespace "(?<namespace>[^"]*)")?/
/** RBAC lets a user grant only the permissions that they have. */
const ESCALATION = 'is attempting to grant RBAC permissions not currently held'
const RBAC_REMEDY = 'Grant it to that user. docs/reference/rbac.md has a role for each use of Slipway.'

/** Explains a failed request in terms of the user's kubeconfig, or returns `undefined` if it has nothing to add. */
export function explainFailure(failure: Problem, file: string, server: string, hasCa: boolean): Problem | undefined {
  const problem = (code: string, what: string, remedy: string, retry: Problem['retry']): Problem =>
    new Problem({ code, what, where: file, remedy, retry }, { cause: failure })
  if (failure.code === 'tls.untrusted') {
    const reason = failure.cause instanceof Error && 'code' in failure.cause ? String(failure.cause.code) : ''
    if (reason === 'ERR_TLS_CERT_ALTNAME_INVALID')
      return problem(
        failure.code,
        failure.what,
        `Use one of those names as \`server\` in ${file}, or set \`tls-server-name\` to one.`,
        'never',
      )
    if (reason === 'CERT_HAS_EXPIRED' || reason === 'CERT_NOT_YET_VALID')
      return problem(
        failure.code,
        failure.what,
        "Check this machine's clock, or renew the API server's certificate.",
        'never',
      )
    if (!hasCa)
      return problem(
        failure.code,
        `${failure.what}. The kubeconfig names no CA, so the system's CAs apply`,
        `Add the server's CA to ${file}: \`kubectl config set-cluster NAME --certificate-authority=ca.crt --embed-certs\`.`,
        'never',
      )
    return problem(
      'kube.other-cluster',
      `another cluster responds at ${server}: its certificate is not from this cluster's CA`,
      `Check \`server\` in ${file}. If you rebuilt the cluster, get its new kubeconfig and import it again.`,
      'never',
    )
  }
  if (hasStatus(failure, 401))
    return problem(
      'kube.credentials',
      `the cluster at ${server} rejects the credentials in ${file}`,
      'They may have expired. Replace the kubeconfig; the runner reads it again for every run.',
      'later',
    )
  if (!hasStatus(failure, 403)) return undefined
  if (failure.what.includes(ESCALATION))
    return problem(
      'kube.forbidden',
      failure.what,
      'Installing an engine or a component needs cluster-admin. See docs/reference/rbac.md.',
      'later',
    )
  // Admission control also responds with 403.
  const denied = FORBIDDEN.exec(failure.what)?.groups
  if (denied === undefined) return undefined
  const { user, verb, resource = '', group, namespace } = denied
  const qualified = group === '' ? resource : resource.replace(/^[^/]*/, (plural) => `${plural}.${group}`)
  const scope = namespace === undefined ? 'cluster-wide' : `in namespace ${namespace}`
  return problem(
    'kube.forbidden',
    `user "${user}" lacks the permission to ${verb} ${qualified} ${scope}`,
    RBAC_REMEDY,
    'later',
  )
}
