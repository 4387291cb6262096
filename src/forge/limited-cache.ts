/**
 * A bounded cache for content-addressed values, which are never stale, only evicted. Concurrent callers share one
 * request, and failures are not cached.
 */
export class LimitedCache<T> {
  readonly #entries = new Map<string, Promise<T>>()
  readonly #limit: number

  constructor(limit: number) {
    this.#limit = limit
  }

  get(id: string, load: () => Promise<T>): Promise<T> {
    const known = this.#entries.get(id)
    if (known !== undefined) return known
    const loading = load()
    this.#entries.set(id, loading)
    loading.catch(() => this.#entries.delete(id))
    const oldest = this.#entries.keys().next()
    if (this.#entries.size > this.#limit && oldest.done !== true) this.#entries.delete(oldest.value)
    return loading
  }
}
