import type { AgeKeyPair } from '../../src/secrets/age.ts'
import type { SshKeyPair } from '../../src/secrets/ssh-key.ts'

/** Key material of one cluster, made on the LAN and kept by the runner alone. */
export interface LanKeys {
  /** The pair with which the runner logs in on hosts; its public half is put onto machines that it makes. */
  site(): Promise<SshKeyPair>
  /** The cluster's deploy key, made when there is none yet. */
  deployKey(): Promise<SshKeyPair>
  /**
   * The deploy key as it shall be registered. It is made anew when the spec asks for another kind by now, as long as the
   * forge was never seen to have it: afterwards a key is replaced by a rotation alone.
   */
  deployKeyToRegister(): Promise<SshKeyPair>
  /** Fingerprint of the deploy key that the forge was seen to have, `undefined` before that. */
  registeredKey(): string | undefined
  recordRegisteredKey(fingerprint: string): void
  /** The forge has no key of this cluster any more. */
  forgetRegisteredKey(): void
  /**
   * The pair that shall replace the deploy key, of the kind that the spec asks for, made when there is none yet; `undefined` after the switch.
   * It is never the deploy key itself.
   * @param rotation - Id of the one that makes it: what another one left, or a backup brought back, is dropped.
   */
  nextDeployKey(rotation?: string): Promise<SshKeyPair>
  pendingDeployKey(): Promise<SshKeyPair | undefined>
  /** Makes the next pair the deploy key and keeps the one before it; cut off anywhere, it is done again to the same end. */
  switchDeployKey(): Promise<void>
  /** Drops the pair from before the switch. */
  forgetOldDeployKey(): void
  ageKey(): Promise<AgeKeyPair>
  /**
   * Takes over the identities that the cluster has when there are none here yet: those of a state folder that was lost.
   * @param find - The cluster's own, the present one first; asked only then.
   */
  adoptAgeKeys(find: () => Promise<readonly string[]>): Promise<void>
  /**
   * The identity that shall replace the cluster's, made when there is none yet. It is never the present one.
   * @param asked - By which rotation: what another one left, or a backup brought back, may have been retired for a reason,
   * and is dropped unless something is sealed to it.
   */
  nextAgeKey(asked?: {
    readonly rotation: string
    readonly isSealed: (recipient: string) => Promise<boolean>
  }): Promise<AgeKeyPair>
  /**
   * Makes the next identity the cluster's and keeps the one before, which the cluster gets no more, until the next switch;
   * cut off anywhere, it is done again to the same end.
   */
  switchAgeKey(): Promise<void>
  /** Every identity that the cluster shall open with, a line each: one, and two while it is replaced. */
  ageIdentities(): Promise<string>
  /** Recorded host key of a machine (`ssh-ed25519 AAAA…`), for the generation of its disk that `mark` names. */
  hostKey(machine: string): string | undefined
  recordHostKey(machine: string, publicKey: string): void
  forgetHostKey(machine: string): void
  /** Path of the recorded one, for people. */
  hostKeyFile(machine: string): string
  /** The administrator's kubeconfig as kubeadm wrote it. */
  kubeconfig(): string | undefined
  recordKubeconfig(text: string): void
  /** The cluster was destroyed: the next one of its name is a new one, and takes nobody's place. */
  forgetKubeconfig(): void
  /**
   * What an interrupted init or join must find again: the token, and the certificate key. Made once per cluster and
   * renewed when older than its life.
   */
  bootstrapToken(): string | undefined
  recordBootstrapToken(token: string): void
  /** The secret by which machines come into a K3s cluster, made when there is none yet; it stays for the cluster's life. */
  k3sToken(): Promise<string>
  /** That of a cluster which came out of a backup, in the place of whatever was there. */
  recordK3sToken(token: string): void
  /** The password that K3s agents join with; `undefined` if the cluster has no separate agent token. */
  k3sAgentToken(): string | undefined
  recordK3sAgentToken(token: string | undefined): void
  /** SHA-256 of fetched artifacts by URL, pinned on first use. */
  artifacts(): Readonly<Record<string, string>>
  recordArtifact(url: string, sha256: string): void
}
