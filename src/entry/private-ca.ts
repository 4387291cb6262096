import type { Agent, RequestInit } from 'undici'

/**
 * A `fetch` that trusts only these CA certificates (PEM). Unlike NODE_EXTRA_CA_CERTS, it leaves the other connections of
 * the process alone, so the CA of a Git server cannot vouch for a hypervisor or a backup bucket.
 */
export function fetchTrusting(ca: string): typeof fetch {
  let dispatcher: Agent | undefined
  return async (input, init) => {
    // Imported on first use, because most installations never need it.
    const undici = await import('undici')
    dispatcher ??= new undici.Agent({ connect: { ca } })
    return (await undici.fetch(input as string | URL, { ...(init as RequestInit), dispatcher })) as unknown as Response
  }
}
