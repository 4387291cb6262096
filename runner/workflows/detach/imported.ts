import { Problem } from '../../../src/core/base/problem.ts'
import type { ImportedSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { KubeApi } from '../../clients/kube-api.ts'
import { readKubeconfigFile } from '../../clients/kubeconfig-file/read.ts'
import { openRoutes } from '../../clients/routes.ts'
import { agentSocket } from '../../clients/ssh/agent.ts'
import { systemClock } from '../../clients/system-clock.ts'
import { earliestExpiry } from '../../facts/certificates.ts'
import { fileLanKeys } from '../../state/file-keys.ts'
import { LOCAL_REPOSITORY, noCredentials } from '../../state/stored-clusters.ts'
import type { Departure, DepartureInput } from './departure.ts'
import { releaseVolumes } from './kubernetes.ts'

/** Only an administrator may read Secrets here. Whether this one exists does not matter. */
const ADMIN_ONLY = { apiVersion: 'v1', kind: 'Secret', namespace: 'kube-system', name: 'slipway-login-check' }

/**
 * Inspects an imported cluster. The user's login is their own kubeconfig. The markers are removed through it too, so the
 * runner needs no permission for that, and its credential may be revoked already.
 */
export async function importedDeparture(spec: ImportedSpec, input: DepartureInput): Promise<Departure> {
  const { config, keys, repository, login } = input
  const lanKeys = fileLanKeys(keys, repository, spec.name, systemClock)
  const caFingerprint = lanKeys.importRecord()?.caFingerprint
  if (caFingerprint === undefined)
    throw new Problem({
      ...noCredentials(keys, spec.name).toJSON(),
      what: `${keys.directory} has no record of importing "${spec.name}"`,
      remedy: 'Run this on the runner that applied its spec. If none did, there is nothing to detach: delete the spec.',
    })
  const { openKubeconfig } = await import('../../clients/kubeconfig-file/open.ts')
  const source = login.kubeconfig
  await using parts = new AsyncDisposableStack()
  const agent = agentSocket(config)
  const routes = await openRoutes(config, undefined, { ...lanKeys, ...(agent !== undefined && { agent }) })
  parts.defer(() => routes.close())
  const logIn = async (): Promise<KubeApi> => {
    const { kube } = await openKubeconfig(source, { dial: routes.kubernetes, clock: systemClock, caFingerprint })
    parts.defer(() => kube.close())
    await kube.get(ADMIN_ONLY)
    return kube
  }
  const kube = await logIn().catch((error: unknown) => {
    throw error instanceof Problem && error.code !== 'kube.unreachable' ? noLogin(spec.name, error) : error
  })
  const context = readKubeconfigFile(source)
  const client = context.credentials().clientCertificate?.cert
  const certificates = [
    ...context.authorities.map(({ raw }) => raw),
    ...(client === undefined ? [] : [Buffer.from(client)]),
  ]
  const local = fileLanKeys(keys, LOCAL_REPOSITORY, spec.name, systemClock).importRecord()
  const opened = parts.move()
  return {
    problems: [],
    proof: `context "${context.name}" of ${source.file} has administrator access; keep that file`,
    warnings: [],
    kubeconfig: undefined,
    identities: [],
    expiries: [earliestExpiry(certificates.map((data) => data.toString('base64')))],
    isAlsoLocal: local?.caFingerprint === caFingerprint,
    releaseKubernetes: () => releaseVolumes(kube),
    machines: [],
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  }
}

function noLogin(cluster: string, cause: Problem): Problem {
  return new Problem(
    {
      code: 'detach.no-login',
      what: `your kubeconfig does not give administrator access to ${cluster}: ${cause.what}`,
      remedy: 'Name one that does with --kubeconfig FILE, and --context NAME if it has several.',
      retry: 'later',
    },
    { cause },
  )
}
