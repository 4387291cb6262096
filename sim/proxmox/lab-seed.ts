import { DEBIAN_VERSIONS, type DebianVersion } from '../../lab/debian-release.ts'
import type { LabNetwork } from '../../lab/network.ts'
import { buildSeed, type Seed } from '../../lab/seed.ts'
import type { MachineSpec } from '../machine.ts'

/**
 * The Debian release of a machine's cloud image.
 * @param offered - The releases that the back end can boot.
 * @throws Error for any other image.
 */
export function labRelease({ image }: MachineSpec, offered: readonly DebianVersion[] = DEBIAN_VERSIONS): DebianVersion {
  const version = offered.find((one) => image.includes(`debian-${one}`))
  if (version === undefined) throw new Error(`the lab has Debian ${offered.join(' and ')} only, not ${image}`)
  return version
}

/**
 * Builds a lab machine's cloud-init seed from the values set through the API.
 * @returns The seed, and the machine's host number in the lab network.
 * @throws Error if the lab cannot create such a machine.
 */
export function labSeed(spec: MachineSpec, network: LabNetwork): { readonly number: number; readonly seed: Seed } {
  const { name, mac, cloudInit } = spec
  const [address = '', prefix = ''] = cloudInit.address?.split('/') ?? []
  const number = Number(address.split('.')[3])
  if (network.address(number) !== address) throw new Error(`${name}: ${address} is not in the lab's network`)
  const { gateway, searchDomain } = cloudInit
  const seed = buildSeed({
    hostname: name,
    user: cloudInit.user ?? 'debian',
    authorizedKeys: cloudInit.sshKeys,
    mac,
    address,
    prefix: Number(prefix),
    ...(gateway === undefined ? {} : { gateway }),
    nameservers: cloudInit.nameservers,
    ...(searchDomain === undefined ? {} : { searchDomain }),
    upgradePackages: cloudInit.upgradePackages,
  })
  return { number, seed }
}
