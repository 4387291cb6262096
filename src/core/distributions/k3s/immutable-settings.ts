import type { ProblemFields } from '../../base/problem.ts'
import { isMember, type PlanContext } from '../../planning/context.ts'
import { checkImmutable } from '../../planning/preflight-problems.ts'
import type { K3s } from '../../spec/cluster-spec.ts'
import { K3S_BACKENDS } from './flannel.ts'
import { observeHost } from '../../model/facts/observations.ts'
import { ifPresent } from '../../base/observed.ts'

export function checkDatastore({ spec, facts }: PlanContext<K3s>): readonly ProblemFields[] {
  return spec.machines.flatMap(({ name }): readonly ProblemFields[] => {
    const datastore = ifPresent(observeHost(facts, name))?.datastore
    if (datastore === undefined || datastore === spec.kubernetes.datastore) return []
    return [
      {
        code: 'plan.datastore-changed',
        what: `"${name}" uses the ${datastore} datastore, but the spec sets ${spec.kubernetes.datastore}`,
        where: 'spec.kubernetes.datastore',
        remedy: `Set \`datastore: ${datastore}\`. Migrating to another datastore is not supported.`,
        retry: 'never',
      },
    ]
  })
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
