import type { CloudInit } from '../machine.ts'
import type { Values } from './config-keys.ts'
import { parseProperties } from './property.ts'

/** The values of a VM's cloud-init drive. Only the first network interface is read. */
export function cloudInitOf(config: Values, nodeSearchDomain?: string): CloudInit {
  const text = (key: string) => String(config.get(key) ?? '')
  // A `cicustom` snippet replaces the generated file. Its content is not simulated, so it counts as empty.
  const custom = parseProperties(text('cicustom')).named
  const { named } = parseProperties(custom.has('network') ? '' : text('ipconfig0'))
  const address = named.get('ip')
  const gateway = named.get('gw')
  const words = (value: string) => value.split(/[\s,;]+/).filter((word) => word !== '')
  const keys = decodeURIComponent(text('sshkeys')).split('\n')
  // PVE/QemuServer/Cloudinit.pm writes keys as unquoted YAML. If one parses as a mapping, cloud-init installs none.
  const installsKeys = !custom.has('user') && !keys.some((key) => /:(\s|$)/.test(key))
  const search = words(config.has('searchdomain') ? text('searchdomain') : (nodeSearchDomain ?? ''))
  return {
    ...(config.has('ciuser') && !custom.has('user') && { user: text('ciuser') }),
    sshKeys: (installsKeys ? keys : []).map((key) => key.trim()).filter((key) => key !== ''),
    ...(address !== undefined && address !== 'dhcp' && { address }),
    ...(gateway !== undefined && { gateway }),
    nameservers: words(text('nameserver')),
    ...(search.length > 0 && { searchDomain: search.join(' ') }),
    // On by default: https://pve.proxmox.com/pve-docs/qm.1.html (ciupgrade, default 1)
    upgradePackages: config.get('ciupgrade') !== 0,
  }
}
