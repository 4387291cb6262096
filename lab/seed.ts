import { createHash } from 'node:crypto'

/** The three files of a cloud-init NoCloud seed. */
export interface Seed {
  readonly userData: string
  readonly metaData: string
  readonly networkConfig: string
}

export interface SeedValues {
  readonly hostname: string
  readonly user: string
  /** OpenSSH public keys. */
  readonly authorizedKeys: readonly string[]
  readonly mac: string
  /** e.g. `198.18.0.11` */
  readonly address: string
  /** e.g. 24 */
  readonly prefix: number
  readonly gateway?: string
  readonly nameservers: readonly string[]
  readonly searchDomain?: string
  readonly upgradePackages: boolean
  /** The SSH host key. Without it, the machine generates keys at first boot. */
  readonly hostKey?: { readonly privateKey: string; readonly publicKey: string }
}

/**
 * Builds the seed that Proxmox VE would write: user data, and a version 1 network configuration for the interface with
 * this MAC address. It is written as JSON, which is valid YAML and avoids quoting problems. @see
 * https://git.proxmox.com/?p=qemu-server.git;a=blob;f=PVE/QemuServer/Cloudinit.pm
 */
export function buildSeed(values: SeedValues): Seed {
  const { hostname, user, mac, address, prefix, gateway, nameservers, searchDomain, hostKey } = values
  const userData = {
    hostname,
    manage_etc_hosts: true,
    ...(searchDomain === undefined ? {} : { fqdn: `${hostname}.${searchDomain}` }),
    user,
    ssh_authorized_keys: values.authorizedKeys,
    chpasswd: { expire: false },
    users: ['default'],
    package_upgrade: values.upgradePackages,
    ...(hostKey === undefined
      ? {}
      : { ssh_keys: { ed25519_private: hostKey.privateKey, ed25519_public: hostKey.publicKey } }),
  }
  const network = {
    version: 1,
    config: [
      {
        type: 'physical',
        name: 'eth0',
        mac_address: mac.toLowerCase(),
        subnets: [{ type: 'static', address, netmask: netmask(prefix), ...(gateway === undefined ? {} : { gateway }) }],
      },
      ...(nameservers.length === 0
        ? []
        : [
            {
              type: 'nameserver',
              address: nameservers,
              ...(searchDomain === undefined ? {} : { search: searchDomain.split(/\s+/) }),
            },
          ]),
    ],
  }
  const texts = [`#cloud-config\n${JSON.stringify(userData, null, 2)}\n`, JSON.stringify(network, null, 2)] as const
  // A changed configuration gets a new instance id, so cloud-init runs all modules again.
  const id = createHash('sha1').update(texts.join('')).digest('hex')
  return { userData: texts[0], networkConfig: texts[1], metaData: `instance-id: ${id}\n` }
}

function netmask(prefix: number): string {
  const bits = prefix === 0 ? 0 : (0xffffffff << (32 - prefix)) >>> 0
  return [24, 16, 8, 0].map((shift) => (bits >>> shift) & 0xff).join('.')
}
