/** A VM, combined from the cluster's resource list, its status and its configuration. */
export interface ProxmoxVm {
  readonly vmid: number
  readonly node: string
  readonly name: string
  readonly running: boolean
  /** The VM's notes, which hold the ownership marker. */
  readonly description: string
  readonly lock?: string
  readonly template: boolean
  /** The state of its HA resource, such as `started` or `error`. Only `findVm` reads it. */
  readonly haState?: string | undefined
  /** The configuration as the API returns it. */
  readonly config: Readonly<Record<string, unknown>>
}

export interface TaskOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
  readonly progress?: (text: string) => void
  /** Receives each warning of a task that succeeded. */
  readonly warn?: ((text: string) => void) | undefined
}

/** The parts of the Proxmox VE API that Slipway uses. A call that starts a task waits for it to finish. */
export interface ProxmoxApi {
  readonly name: string
  version(): Promise<string>
  /** Finds a VM on any node. Returns `undefined` if no visible VM has this ID. */
  findVm(vmid: number): Promise<ProxmoxVm | undefined>
  /**
   * Lists up to 1,000 VMs. Running VMs have their current configuration, without pending changes. `unread` maps the IDs
   * of VMs on unreachable nodes to those nodes.
   * @param offline - Nodes that are not tried, because each request would fail only after its retries.
   */
  vms(
    offline?: readonly string[],
  ): Promise<{ readonly read: readonly ProxmoxVm[]; readonly unread: ReadonlyMap<number, string> }>
  /** True if any VM has this ID, even one that the token cannot see. */
  isTaken(vmid: number): Promise<boolean>
  /** File names of content type `import` on a storage of a node. */
  images(node: string, storage: string): Promise<readonly string[]>
  storageContent(storage: string): Promise<readonly string[]>
  get(path: string): Promise<unknown>
  /** Sends a write request. If the response is a UPID, waits for that task. */
  change(
    method: 'POST' | 'PUT' | 'DELETE',
    path: string,
    body: Readonly<Record<string, unknown>>,
    options: TaskOptions,
  ): Promise<unknown>
}
