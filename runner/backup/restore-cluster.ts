import type { Lan } from '../clients/lan.ts'
import { restoreControlPlane } from '../distributions/kubeadm/restore.ts'
import { restoreK3s } from '../distributions/k3s/restore.ts'
import type { RestoreRequest } from './restore-state.ts'

/** Makes the first control plane of a cluster out of a backup, in the way of its distribution. */
export async function restoreCluster(lan: Lan, request: RestoreRequest): Promise<void> {
  const { step } = request
  if (step.kind === 'init-k3s') await restoreK3s(lan, { ...request, step })
  else await restoreControlPlane(lan, { ...request, step })
}
