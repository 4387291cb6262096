import { existsSync } from 'node:fs'
import { readIdentity } from './identity.ts'
import type { Keystore } from './keystore.ts'
import { clusterDirectory } from './file-keys.ts'
import { repositoryPath } from '../../src/core/model/owner-mark.ts'
import { Problem } from '../../src/core/model/problem.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { LOCAL } from '../../src/forge/local/index.ts'

type Owner = Pick<ClusterSpec, 'name' | 'repository'>

/** Ids under which this keystore may hold clusters: `local`, and the repositories that the runner was enrolled for. */
export function repositoriesOf(keys: Keystore): readonly string[] {
  return [LOCAL.id, ...(readIdentity(keys)?.repositories ?? []).map(({ repository }) => repository)]
}

/**
 * The id under which it has the administrator's credentials of a cluster that was built from here.
 * @throws Problem `kube.no-credentials`
 */
export function repositoryOfBuilt(keys: Keystore, spec: Owner): string {
  const repository = repositoryOfCluster(keys, spec)
  if (hasCredentials(keys, repository, spec.name)) return repository
  throw noCredentials(keys, spec.name)
}

export function noCredentials(keys: Keystore, cluster: string): Problem {
  return new Problem({
    code: 'kube.no-credentials',
    what: `there is no kubeconfig of "${cluster}" in ${keys.folder}`,
    remedy: 'It is kept by the runner that made the cluster: run this there, or after slipway apply.',
    retry: 'later',
  })
}

/**
 * The id under which it keeps what belongs to a cluster: that of its repository where the runner is enrolled for that, and
 * `local` where it is not, or where the cluster was made before.
 */
export function repositoryOfCluster(keys: Keystore, { name, repository }: Owner): string {
  const enrolled = enrolledFor(keys, repository.sshUrl)
  return !hasCredentials(keys, enrolled, name) && hasCredentials(keys, LOCAL.id, name) ? LOCAL.id : enrolled
}

/** The id under which the runner is enrolled for a repository; `local` where it is not. */
export function enrolledFor(keys: Keystore, sshUrl: string): string {
  const path = repositoryPath(sshUrl)
  const offers = readIdentity(keys)?.repositories ?? []
  return offers.find((offer) => repositoryPath(offer.sshUrl) === path)?.repository ?? LOCAL.id
}

function hasCredentials(keys: Keystore, repository: string, cluster: string): boolean {
  return existsSync(keys.path(`${clusterDirectory(repository, cluster)}/kubeconfig`))
}
