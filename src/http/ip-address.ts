import * as z from 'zod'

const IpAddress = z.union([z.ipv4(), z.ipv6()])

/** True for an IPv4 or IPv6 address, with or without the brackets that it has in a URL. */
export function isIpAddress(host: string): boolean {
  return IpAddress.safeParse(host.replace(/^\[(.*)\]$/, '$1')).success
}
