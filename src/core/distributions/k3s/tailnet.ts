import type { ProblemFields } from '../../model/problem.ts'
import type { ClusterSpec, K3s, Machine, Tailnet } from '../../spec/cluster-spec.ts'
import { parseAddress, parseSubnet, rangeOf, within } from '../../spec/ipv4.ts'

/** K3s' setting with the address that a machine got in the tailnet it joined: `node-ip: 100.101.1.7`. */
export const NODE_ADDRESS_FILE = '/etc/rancher/k3s/config.yaml.d/40-tailnet.yaml'

/**
 * The tailnet that a machine joins with the runner's key: one is named, and the machine's own address is not one of it.
 * Such a machine is reached at its address on the LAN, and is a node at the address that the tailnet gives it.
 */
export function joinedTailnet(
  { kubernetes }: Pick<ClusterSpec, 'kubernetes'>,
  { address }: Machine,
): (Tailnet & { readonly connection: string }) | undefined {
  if (kubernetes.distribution !== 'k3s') return undefined
  const { tailnet } = kubernetes
  if (tailnet?.connection === undefined || isInTailnet(address, tailnet)) return undefined
  return { ...tailnet, connection: tailnet.connection }
}

/** Whether an address is one of the tailnet's. */
export function isInTailnet(address: string, { cidr }: Pick<Tailnet, 'cidr'>): boolean {
  const number = parseAddress(address)
  const subnet = parseSubnet(cidr)
  return number !== undefined && subnet !== undefined && within({ first: number, last: number }, rangeOf(subnet))
}

/** What to say of a member that came back to its tailnet as a new machine: K3s goes on with the address that it had. */
export function movedInTailnet(machine: string, node: string, now: string): ProblemFields {
  return {
    code: 'tailnet.address-changed',
    what: `${machine} is in the tailnet at ${now} now, and its node is at ${node}`,
    where: machine,
    remedy: `Give it ${node} again among the tailnet's machines, then comment \`/slipway apply\`. Or take it out of the file, and add it again in a second pull.`,
    retry: 'later',
  }
}

/** What becomes of a machine's place in the tailnet when K3s is taken off it, as the end of a sentence. */
export function tailnetAfter({ tailnet }: K3s): string {
  if (tailnet === undefined) return ''
  return tailnet.connection === undefined
    ? '; it stays in the tailnet'
    : "; it leaves the tailnet if it joined with the runner's key"
}
