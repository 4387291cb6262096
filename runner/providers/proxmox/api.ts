/** A VM as the cluster-wide list, its node and its configuration tell. */
export interface ProxmoxVm {
  readonly vmid: number
  readonly node: string
  readonly name: string
  readonly running: boolean
  /** Text of the description, where the owner mark is. */
  readonly description: string
  readonly lock?: string
  readonly template: boolean
  /** Raw configuration, key → value as the API gives it. */
  readonly config: Readonly<Record<string, unknown>>
}

/** The parts of the Proxmox VE API that Slipway uses. Every call that starts a task waits for its end. */
export interface ProxmoxApi {
  readonly name: string
  version(): Promise<string>
  /** Wherever in the cluster it is now; `undefined` when no VM has this id. */
  findVm(vmid: number): Promise<ProxmoxVm | undefined>
  /**
   * All VMs with their descriptions, at most 1,000; those that run with the configuration that they run with. `unread`:
   * those whose node is away, id → node.
   */
  vms(): Promise<{ readonly read: readonly ProxmoxVm[]; readonly unread: ReadonlyMap<number, string> }>
  /** Whether any VM has this id, shown to this token or not. */
  isTaken(vmid: number): Promise<boolean>
  /** File names of content type `import` on a storage of a node. */
  images(node: string, storage: string): Promise<readonly string[]>
  storageContent(storage: string): Promise<readonly string[]>
  get(path: string): Promise<unknown>
  /** Calls that change something; waits for the task when the answer is a UPID. */
  change(
    method: 'POST' | 'PUT' | 'DELETE',
    path: string,
    body: Readonly<Record<string, unknown>>,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal; readonly progress?: (text: string) => void },
  ): Promise<unknown>
}
