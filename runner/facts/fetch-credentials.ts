import type { HostFacts } from '../../src/core/model/facts.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { targetOf } from '../host/ssh-target.ts'
import { distributionOf } from '../distributions/registry.ts'
import type { Lan } from '../clients/lan.ts'

const LOOK_TIMEOUT_MS = 30_000

/** Whether a machine is in the cluster, by what its host says. */
export function isClusterMember(host: HostFacts | undefined): boolean {
  return host?.kubeadm === 'this-cluster' && host.joining !== true
}

/**
 * Takes the administrator's credentials from a control plane, as a runner needs them that did not make the cluster, or has
 * lost its state folder. Only a machine is asked that has the host key we expect, and this cluster's mark.
 * @param hosts - By machine, as they were just seen.
 */
export async function fetchCredentials(lan: Lan, hosts: ReadonlyMap<string, HostFacts | undefined>): Promise<void> {
  const { machines } = lan.spec
  const { facts } = distributionOf(lan.spec)
  for (const machine of machines) {
    if (machine.role !== 'control-plane' || !isClusterMember(hosts.get(machine.name))) continue
    const { stdout } = await lan.remote
      .run(targetOf(machine, lan), facts.readCredentialsScript, {}, { timeoutMs: LOOK_TIMEOUT_MS })
      .catch((error: unknown) => {
        if (error instanceof Problem) return { stdout: '' }
        throw error
      })
    if (!stdout.includes('certificate-authority-data')) continue
    facts.storeCredentials(stdout, lan)
    return
  }
}
