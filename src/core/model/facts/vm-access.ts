/** The settings of a provider that reach its existing VMs. */
export const ACCESS_SETTINGS = ['authorizedKeys', 'nameservers', 'searchDomain'] as const
export type AccessSetting = (typeof ACCESS_SETTINGS)[number]

/** A VM's SSH keys and DNS settings, according to its cloud-init settings. Keys have no comment. */
export interface VmAccessFacts {
  /** The keys that Slipway wrote from a spec. Only these are ever removed. */
  readonly keys: readonly string[]
  readonly runnerKey: string
  /** A key that may be that of another runner, which created the VM. */
  readonly otherKey?: string
  readonly nameservers: readonly string[]
  /** Absent if there is none, or if it is a template's. */
  readonly searchDomain?: string
  /** A change of these settings was interrupted, so the guest may differ. */
  readonly unfinished?: readonly AccessSetting[]
  /**
   * This runner has set none of them since it could change them on an existing VM. `spec` is the digest of the spec that
   * was in force then, if it is known.
   */
  readonly earlier?: { readonly spec?: string }
}
