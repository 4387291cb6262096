import type { Random } from '../random.ts'
import { hex } from '../random.ts'

interface AuthKey {
  readonly reusable: boolean
  readonly preApproved: boolean
  state: 'valid' | 'used' | 'expired'
}

interface TailnetNode {
  readonly name: string
  address: string
  approved: boolean
  expired: boolean
  /** When the node key expires; `undefined` if key expiry is disabled. */
  until?: string
}

/**
 * A tailnet's control server, which assigns addresses to machines with an auth key. Hosts call it directly, not over
 * the simulated LAN. @see https://tailscale.com/kb/1085/auth-keys
 */
export class SimTailnet {
  readonly #random: Random
  readonly #keys = new Map<string, AuthKey>()
  readonly #nodes = new Map<string, TailnetNode>()
  #given = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Creates an auth key, as in the admin console. */
  newKey({ reusable = true, preApproved = true } = {}): string {
    const key = `tskey-auth-k${hex(this.#random, 10)}CNTRL-${hex(this.#random, 32)}`
    this.#keys.set(key, { reusable, preApproved, state: 'valid' })
    return key
  }

  expireKey(key: string): void {
    const known = this.#keys.get(key)
    if (known !== undefined) known.state = 'expired'
  }

  approve(name: string): void {
    for (const node of this.#nodes.values()) if (node.name === name) node.approved = true
  }

  /** Changes a machine's address, as in the admin console. */
  move(name: string, address: string): void {
    for (const node of this.#nodes.values()) if (node.name === name) node.address = address
  }

  /** Expires a machine's node key, as happens after 180 days. */
  expireLogin(name: string): void {
    for (const node of this.#nodes.values()) if (node.name === name) node.expired = true
  }

  /** @param until - When the machine's node key expires. */
  limitLogin(name: string, until: string): void {
    for (const node of this.#nodes.values()) if (node.name === name) node.until = until
  }

  /** Machines that the tailnet lists, by name. */
  names(): readonly string[] {
    return [...this.#nodes.values()].map(({ name }) => name).toSorted()
  }

  node(nodeKey: string): TailnetNode | undefined {
    return this.#nodes.get(nodeKey)
  }

  /**
   * @param known - The machine's previous node key, which preserves its identity and address.
   * @returns A node key, or the control server's error. @see https://github.com/tailscale/tailscale/issues/9715 and
   * /17047 for the messages
   */
  register(name: string, authKey: string, known?: string): { readonly nodeKey: string } | { readonly refused: string } {
    const key = this.#keys.get(authKey)
    if (key === undefined || key.state === 'expired') return { refused: 'invalid key: API key does not exist' }
    if (key.state === 'used') return { refused: `invalid key: API key ${authKey.slice(11, 22)} not valid` }
    if (!key.reusable) key.state = 'used'
    const before = known === undefined ? undefined : this.#nodes.get(known)
    if (known !== undefined) this.#nodes.delete(known)
    if (before === undefined) this.#given += 1
    const nodeKey = hex(this.#random, 64)
    const address = before?.address ?? `100.101.1.${this.#given}`
    this.#nodes.set(nodeKey, { name, address, approved: key.preApproved, expired: false })
    return { nodeKey }
  }

  remove(nodeKey: string): void {
    this.#nodes.delete(nodeKey)
  }
}
