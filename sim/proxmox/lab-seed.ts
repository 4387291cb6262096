import type { LabNetwork } from '../../lab/network.ts'
import { buildSeed, type Seed } from '../../lab/seed.ts'
import type { MachineSpec } from '../machine.ts'

/**
 * Builds a lab machine's cloud-init seed from the values set through the API.
 * @returns The seed, and the machine's host number in the lab network.
 * @throws Error if the lab cannot create such a machine.
 */
export function labSeed(spec: MachineSpec, network: LabNetwork): { readonly number: number; readonly seed: Seed } {
  const { name, mac, cloudInit, image } = spec
  if (!image.includes('debian-12')) throw new Error(`the lab has Debian 12 only, not ${image}`)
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
