/** The API endpoints that belong to no single control plane: the addresses of kube-vip's static pods, and load balancers. */
export class SharedEndpoints {
  /** By node. */
  readonly #manifests = new Map<string, readonly string[]>()
  readonly #everAnnounced = new Set<string>()
  readonly #loadBalancers = new Map<string, 'up' | 'down'>()

  /** Returns whether the addresses have changed. */
  setManifest(node: string, addresses: readonly string[]): boolean {
    const endpoints = addresses.map((address) => `${address}:6443`)
    if (endpoints.join() === (this.#manifests.get(node) ?? []).join()) return false
    this.#manifests.set(node, endpoints)
    for (const endpoint of endpoints) this.#everAnnounced.add(endpoint)
    return true
  }

  forgetManifests(): void {
    this.#manifests.clear()
  }

  setLoadBalancer(endpoint: string, state: 'up' | 'down'): void {
    this.#loadBalancers.set(endpoint, state)
  }

  /**
   * The first running control plane with kube-vip leads, and only its addresses are announced.
   * @param initial - Assumed to be up, until a test takes it down or kube-vip gives it up for another address.
   */
  served(running: readonly string[], initial?: string): readonly string[] {
    const announced = running.map((node) => this.#manifests.get(node) ?? []).find(({ length }) => length > 0) ?? []
    const isAssumed =
      initial !== undefined &&
      !this.#loadBalancers.has(initial) &&
      (announced.length === 0 || !this.#everAnnounced.has(initial))
    const balanced = [...this.#loadBalancers].flatMap(([endpoint, state]) => (state === 'up' ? [endpoint] : []))
    return [...new Set([...(isAssumed ? [initial] : []), ...announced, ...balanced])]
  }
}
