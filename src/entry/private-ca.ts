import { Agent, type RequestInit, fetch as undiciFetch } from 'undici'

/**
 * A `fetch` that trusts only these CA certificates (PEM). Unlike NODE_EXTRA_CA_CERTS, it leaves the other connections of
 * the process alone, so the CA of a Git server cannot vouch for a hypervisor or a backup bucket.
 */
export function fetchTrusting(ca: string): typeof fetch {
  const dispatcher = new Agent({ connect: { ca } })
  // The package's types differ from those of the copy that is built into Node.
  return async (input, init) =>
    (await undiciFetch(input as string | URL, { ...(init as RequestInit), dispatcher })) as unknown as Response
}
