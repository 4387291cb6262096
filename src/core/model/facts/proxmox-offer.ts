/** The names that a spec can use on one Proxmox connection, as its token sees them. An absent list is unknown. */
export interface ProxmoxOffer {
  readonly templates?: readonly number[]
  readonly nodes: Readonly<Record<string, NodeOffer>>
  /** The lists that Proxmox failed to return, such as `storages of pve2`. No plan is checked against them. */
  readonly unread?: readonly string[]
  /** The nodes that Proxmox cannot reach, with the IDs of their VMs. Absent if there are none. */
  readonly offline?: Readonly<Record<string, readonly number[]>>
  /**
   * Absent if the cluster has quorum. `lost` is Proxmox's own report. The others are counted from the nodes: fewer than half
   * are online, or exactly half, which is enough with a QDevice.
   */
  readonly quorum?: 'lost' | 'minority' | 'tied'
}

export interface NodeOffer {
  /** All storages, and the active ones that allow VM disks or imported images. */
  readonly storages?: { readonly [Use in 'all' | 'disks' | 'imports']: readonly string[] }
  /** The storages that are disabled, limited to other nodes or not mounted. Absent if there are none. */
  readonly inactiveStorages?: readonly string[]
  /** The largest MTU that a VM can have, by Linux bridge. */
  readonly mtus?: Readonly<Record<string, number>>
  /** Bridges and SDN VNets. */
  readonly bridges?: readonly string[]
}
