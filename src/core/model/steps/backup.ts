import type { SshTarget } from './host.ts'
import { defineStep } from './definition.ts'

/** Steps that keep a cluster recoverable. They do not change its desired state. */
export const backupSteps = {
  /**
   * Stores etcd, a control plane's certificates and the cluster's keys on the runner, in one archive that is encrypted
   * to the recovery recipients. An existing backup counts only if it is of the same cluster, has the same reason and
   * recipients, and is at most a few hours old.
   */
  'snapshot-etcd': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** age recipients (`age1…`). Anyone with a matching identity can restore the cluster. */
    readonly recipients: readonly string[]
    /** How many backups the runner keeps. Older ones are deleted. */
    readonly keep: number
    /** Human-readable: `before the upgrade to 1.36.3`. */
    readonly reason: string
  }>({
    label: ['being backed up', 'backed up'],
    seconds: 10,
    part: 'any',
    textField: 'reason',
    role: 'observe',
  }),
  /**
   * With kubeadm, renews one control plane's certificates and restarts its four static pods. With K3s, restarts K3s on
   * one machine, which renews them.
   */
  'renew-certificates': defineStep<{
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /**
     * Set if the certificates of all or several control planes have expired. etcd cannot report healthy before the
     * renewal, and kube-vip may have lost the virtual IP.
     */
    readonly silent?: true
    /**
     * What a K3s server waits for while others still have expired certificates: its new certificates, or its own
     * readiness. Absent: the health of all servers.
     */
    readonly awaits?: 'certificates' | 'self'
    /** The K3s role of the machine. Absent for kubeadm. */
    readonly k3s?: 'server' | 'agent'
  }>({
    label: ['renewing its certificates', 'certificates renewed'],
    seconds: 60,
    role: 'configure',
  }),
}
