import type { SshTarget } from './host.ts'

/** Steps that keep a cluster recoverable. Neither of them changes what is wanted of it. */
export interface BackupSteps {
  /**
   * Saves etcd, the certificates of a control plane and the cluster's keys on the runner, as one archive sealed to the
   * recovery recipients. Only a backup of this very cluster counts as done that was made for the same
   * reason and recipients within the last hours.
   */
  'snapshot-etcd': {
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /** age recipients of people, `age1…`; whoever has one of their identities can restore the cluster. */
    readonly recipients: readonly string[]
    /** Backups that stay on the runner; older ones are removed. */
    readonly keep: number
    /** What follows, for people: `before the upgrade to 1.36.3`. */
    readonly reason: string
  }
  /**
   * Renews the certificates that kubeadm made on one control plane, and restarts its four static pods. K3s is restarted on
   * one machine, and renews them itself.
   */
  'renew-certificates': {
    readonly target: SshTarget
    readonly mark: string
    readonly cluster: string
    /**
     * Those of all control planes have ended, or of several: etcd would not call itself well before, and kube-vip may have lost
     * the cluster's address.
     */
    readonly silent?: true
    /** What K3s is on the machine; absent for kubeadm. */
    readonly k3s?: 'server' | 'agent'
  }
}
