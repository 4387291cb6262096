import { getOwn } from '../base/records.ts'
import type { Facts } from '../model/facts.ts'
import type { Plan } from '../model/plan.ts'
import { hasRole, IMPACTS, type PlannedStep } from '../model/step.ts'
import { infrastructures } from '../providers/index.ts'
import { egressConnections } from '../settings/egress.ts'
import type { ClusterSpec } from '../spec/cluster-spec.ts'
import { mirrorUrls } from './root-access.ts'
import {
  allowedHost,
  allowedMirror,
  bucketAddress,
  type Denial,
  isAllowedBucket,
  notListed,
  type RunnerPolicy,
} from '../model/runner-policy.ts'

/**
 * Everything that `runner.yaml` denies of a job, each once, so that the file needs only one edit. The runner enforces
 * this; the app and the CLI call it to warn earlier.
 * @param repository - `owner/name`. Absent without an app.
 */
export function jobDenials(
  { plan, spec, facts }: { readonly plan: Plan; readonly spec: ClusterSpec; readonly facts: Facts },
  repository: string | undefined,
  policy: RunnerPolicy,
): readonly Denial[] {
  const all = [
    ...planDenials(plan, facts, repository, policy),
    ...siteDenials(spec, repository, policy),
    ...backupDenials(spec, policy),
    ...mirrorDenials(spec, policy),
  ]
  return [...Map.groupBy(all, ({ setting, value }) => `${setting} ${value}`).values()].flatMap(([first]) => first ?? [])
}

/**
 * Checks every step of a plan. Anything that is not listed is denied.
 * @param facts - The facts that the plan was made from. They locate the existing VMs and disks.
 */
export function planDenials(
  plan: Plan,
  facts: Facts,
  repository: string | undefined,
  policy: RunnerPolicy,
): readonly Denial[] {
  const denials = [...clusterDenials(plan.cluster, repository, policy)]
  for (const planned of plan.steps) {
    const all = [...stepDenials(planned, facts, policy), ...egressDenials(planned, repository, policy)]
    const distinct = new Map(all.map((denial) => [denial.what, denial]))
    for (const denial of distinct.values()) denials.push({ ...denial, step: planned.id })
  }
  const destroyed = plan.steps.filter(({ step }) => hasRole(step.kind, 'destroy')).length
  const { destroys } = policy.allow
  if (destroyed > destroys)
    denials.push({
      what: `it destroys ${destroyed} machines, \`allow.destroys\` is ${destroys}`,
      setting: 'allow.destroys',
      value: destroyed,
    })
  return denials
}

/** Checks a cluster before gathering facts, which involves logging in to its machines. */
export function siteDenials(
  { name, machines, imported }: Pick<ClusterSpec, 'name' | 'machines'> & Partial<Pick<ClusterSpec, 'imported'>>,
  repository: string | undefined,
  policy: RunnerPolicy,
): readonly Denial[] {
  const hosts = machines
    .filter(({ address, hostName }) => address !== hostName && !allowedHost(address, policy.allow.hosts))
    .map((machine) => notListed('allow.hosts', machine.address, `${machine.name}: ${machine.address}`))
  const connection = imported === undefined ? [] : kubeconfigDenials(imported.connection, name, repository, policy)
  return [...clusterDenials(name, repository, policy), ...hosts, ...connection]
}

/**
 * Checks that an imported cluster may use a connection. A CA fingerprint is no secret, so without this any spec could
 * take any of the runner's kubeconfigs.
 */
export function kubeconfigDenials(
  name: string,
  cluster: string,
  repository: string | undefined,
  { connections, repositories }: RunnerPolicy,
): readonly Denial[] {
  const connection = getOwn(connections, name)
  if (connection?.kind !== 'kubeconfig')
    return [{ what: `there is no connection "${name}" of kind kubeconfig`, setting: 'connections', value: name }]
  const denial = (field: 'cluster' | 'repository', value: string): Denial => ({
    what: `connection "${name}" is not for ${field} "${value}"`,
    setting: `connections.${name}.${field}`,
    value,
  })
  return [
    ...((connection.cluster ?? name) === cluster ? [] : [denial('cluster', cluster)]),
    ...(repository === undefined || isOpenTo(repository, connection, repositories)
      ? []
      : [denial('repository', repository)]),
  ]
}

function isOpenTo(
  repository: string,
  connection: RunnerPolicy['connections'][string],
  served: readonly string[],
): boolean {
  return connection.repository === undefined ? served.length <= 1 : connection.repository === repository
}

/** A repository's maintainers can read the passwords on its machines, so one must not get another's connections. */
function egressDenials(
  { step }: PlannedStep,
  repository: string | undefined,
  { connections, repositories }: RunnerPolicy,
): readonly Denial[] {
  if (step.kind !== 'prepare-host' || step.recipe.egress === undefined) return []
  return egressConnections(step.recipe.egress).flatMap(({ name, kind }): readonly Denial[] => {
    const connection = getOwn(connections, name)
    if (connection?.kind !== kind)
      return [{ what: `there is no connection "${name}" of kind ${kind}`, setting: 'connections', value: name }]
    if (kind === 'ca' || repository === undefined || isOpenTo(repository, connection, repositories)) return []
    const what = `connection "${name}" is not for repository "${repository}"`
    return [{ what, setting: `connections.${name}.repository`, value: repository }]
  })
}

function clusterDenials(cluster: string, repository: string | undefined, policy: RunnerPolicy): readonly Denial[] {
  const denials: Denial[] = []
  if (repository !== undefined && !policy.repositories.includes(repository))
    denials.push(notListed('repositories', repository, `repository "${repository}"`))
  if (!policy.clusters.includes('*') && !policy.clusters.includes(cluster))
    denials.push(notListed('clusters', cluster, `cluster "${cluster}"`))
  return denials
}

function stepDenials({ step, impact }: PlannedStep, facts: Facts, policy: RunnerPolicy): readonly Denial[] {
  const { allow, connections } = policy
  const denials: Denial[] = []
  if (allow.steps !== 'all' && !allow.steps.includes(step.kind))
    denials.push({
      what: `steps of kind ${step.kind} are not in \`allow.steps\``,
      setting: 'allow.steps',
      value: step.kind,
    })
  // `allow.destroys` limits the steps that destroy.
  if (IMPACTS.indexOf(impact) > IMPACTS.indexOf(allow.impact) && !hasRole(step.kind, 'destroy'))
    denials.push({
      what: `its impact is ${impact}, \`allow.impact\` is ${allow.impact}`,
      setting: 'allow.impact',
      value: impact,
    })
  // The connection of an imported cluster is checked for the whole cluster.
  if ('connection' in step && step.kind !== 'record-import') {
    const kind = step.kind === 'join-tailnet' ? 'tailnet' : 'proxmox'
    if (getOwn(connections, step.connection)?.kind !== kind)
      denials.push({
        what: `there is no connection "${step.connection}" of kind ${kind}`,
        setting: 'connections',
        value: step.connection,
      })
  }
  for (const infrastructure of infrastructures) denials.push(...infrastructure.denials(step, facts, allow))
  const assigned = 'address' in step ? (step.address.split('/')[0] ?? '') : undefined
  const targets = step.kind === 'move-volume' ? [step.from.target, step.to.target] : ['target' in step && step.target]
  // A host name is checked when it is resolved, and the SSH client dials only addresses.
  const dialled = targets.flatMap((target) =>
    !target || /(?:^|\.)[a-z][^.]*$/.test(target.address) ? [] : target.address,
  )
  const announced = 'virtualIp' in step ? step.virtualIp : undefined
  for (const address of [assigned, announced, ...dialled])
    if (address !== undefined && !allowedHost(address, allow.hosts)) denials.push(notListed('allow.hosts', address))
  return denials
}

type BackupPolicy = Pick<RunnerPolicy, 'allow' | 'repositories'>

/** Checks a spec's backup recipients and bucket. A cluster that is being destroyed is no longer backed up. */
export function backupDenials(
  spec: Pick<ClusterSpec, 'name' | 'backup' | 'lifecycle'>,
  policy: BackupPolicy,
): readonly Denial[] {
  if (spec.lifecycle === 'destroy') return []
  const denials = [...recipientDenials(spec, policy)]
  const s3 = spec.backup?.etcd.s3
  const bucket = s3 && bucketAddress(s3)
  if (bucket !== undefined && !isAllowedBucket(bucket, policy.allow.buckets))
    denials.push(notListed('allow.buckets', bucket, `backups of ${spec.name} may not be copied to ${bucket}, which`))
  return denials
}

/**
 * A backup contains the key that this runner uses to log in to all its machines. With one repository, its maintainers
 * control those machines anyway. With several, one repository must not gain access to another's machines by adding a
 * recipient.
 */
export function recipientDenials(
  { name, backup }: Pick<ClusterSpec, 'name' | 'backup'>,
  { allow: { backupRecipients }, repositories }: BackupPolicy,
): readonly Denial[] {
  if (repositories.length <= 1 && backupRecipients.length === 0) return []
  return (backup?.etcd.recipients ?? [])
    .filter((recipient) => !backupRecipients.includes(recipient))
    .map((key) => notListed('allow.backupRecipients', key, `backups of ${name} may not be encrypted to ${key}, which`))
}

/** Checks a spec's mirrors. Destroying a cluster downloads nothing. */
export function mirrorDenials(spec: ClusterSpec, { allow: { mirrors } }: RunnerPolicy): readonly Denial[] {
  if (mirrors === undefined || spec.lifecycle === 'destroy') return []
  return mirrorUrls(spec)
    .filter(({ url }) => !allowedMirror(url, mirrors))
    .map(({ section, url }) => notListed('allow.mirrors', url, `${url} (\`mirrors.${section}\`)`))
}
