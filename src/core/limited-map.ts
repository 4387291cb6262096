/** A map that evicts its least recently used entries when their total weight exceeds a limit. */
export class LimitedMap<T> {
  readonly #entries = new Map<string, { readonly value: T; readonly weight: number }>()
  readonly #limit: number
  #weight = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get(id: string): T | undefined {
    const entry = this.#entries.get(id)
    if (entry === undefined) return undefined
    this.#entries.delete(id)
    this.#entries.set(id, entry)
    return entry.value
  }

  set(id: string, value: T, weight = 1): void {
    this.delete(id)
    if (weight > this.#limit) return
    this.#entries.set(id, { value, weight })
    this.#weight += weight
    for (const oldest of this.#entries.keys()) {
      if (this.#weight <= this.#limit) return
      this.delete(oldest)
    }
  }

  delete(id: string): void {
    this.#weight -= this.#entries.get(id)?.weight ?? 0
    this.#entries.delete(id)
  }
}
