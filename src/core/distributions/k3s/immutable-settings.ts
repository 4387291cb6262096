import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { checkImmutable } from '../../planning/preflight-problems.ts'
import type { K3s } from '../../spec/cluster-spec.ts'
import { K3S_BACKENDS } from './flannel.ts'
import { observeHost } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

/** K3s converts SQLite to etcd, but not back. A backup of one cannot be restored as the other. */
const LEAVE_SQLITE =
  'To keep the cluster, first convert it by hand: see "Leave SQLite" in docs/how-to/k3s.md. To rebuild it empty, revert this change and set `lifecycle: destroy`; after that run, make the change with `datastore: etcd` and `lifecycle: keep`.'

export function checkDatastore({ spec, facts, leaving }: PlanContext<K3s>): readonly ProblemFields[] {
  const desired = spec.kubernetes.datastore
  const changed = [...spec.machines, ...leaving].flatMap(({ name }): readonly ProblemFields[] => {
    const datastore = ifPresent(observeHost(facts, name))?.datastore
    if (datastore === undefined || datastore === desired) return []
    return [
      {
        code: 'plan.datastore-changed',
        what: `"${name}" uses the ${datastore} datastore, but the spec sets ${desired}`,
        where: 'spec.kubernetes.datastore',
        remedy: datastore === 'sqlite' ? LEAVE_SQLITE : 'Set `datastore: etcd`. K3s cannot convert etcd to SQLite.',
        retry: 'never',
      },
    ]
  })
  const server = leaving.find(({ node }) => node?.role === 'control-plane')
  if (changed.length > 0 || desired !== 'sqlite' || server === undefined) return changed
  return [
    {
      code: 'plan.sqlite-server',
      what: `cannot replace "${server.name}": it has the cluster's SQLite database, which no other server can join`,
      where: server.name,
      remedy: LEAVE_SQLITE,
      retry: 'never',
    },
  ]
}

export function checkImmutableSettings(context: PlanContext<K3s>): readonly ProblemFields[] {
  const { spec, machines } = context
  // Disabling encryption makes existing Secrets unreadable. Enabling it later makes each server generate its own key.
  const [observed] = machines.flatMap(({ host }) => ifPresent(host)?.secretsEncryption ?? [])
  const desired = String(spec.kubernetes.secretsEncryption)
  return [
    ...checkImmutable(spec.name, 'kubernetes.secretsEncryption', observed?.toString(), desired),
    ...checkFlannelBackend(context),
  ]
}

/**
 * Agents fetch the Flannel backend from the servers at startup, and the old backend's routes remain until a reboot.
 * Restarting only the servers would break pod traffic between machines.
 * @see https://docs.k3s.io/networking/basic-network-options (migrating)
 */
function checkFlannelBackend({ spec, machines }: PlanContext): readonly ProblemFields[] {
  const { cni } = spec.network
  if (cni.kind !== 'flannel') return []
  const other = machines.find(
    (view) =>
      isMember(view) &&
      view.machine.role === 'control-plane' &&
      view.node?.flannel !== undefined &&
      view.node.flannel !== cni.backend,
  )
  if (other === undefined) return []
  return [
    {
      code: 'plan.flannel-backend',
      what: `K3s on "${other.machine.name}" runs Flannel with ${other.node?.flannel}, but the spec sets ${cni.backend}; changing it requires a reboot of all machines, which Slipway does not do`,
      where: 'spec.network.cni.backend',
      remedy: `Revert the change, or migrate by hand: set \`flannel-backend: ${K3S_BACKENDS[cni.backend]}\` in /etc/rancher/k3s/config.yaml on every server, reboot all machines (servers first), then merge this.`,
      retry: 'later',
    },
  ]
}
