import type { Step } from '../../../src/core/model/step.ts'
import { bareKey } from '../../../src/core/providers/proxmox/access.ts'
import type { ProxmoxVm } from './api.ts'

/**
 * The value of `sshkeys`, without comments: Proxmox writes each line into YAML unquoted, and a comment that contains
 * ": " makes cloud-init install no key at all. The API wants the value percent-encoded in any kind of request body.
 * @see cloudinit_userdata in PVE/QemuServer/Cloudinit.pm
 */
export function sshKeysValue({ authorizedKeys }: Step<'create-vm'>, runnerKey: string): string {
  const keys = new Set(authorizedKeys.map(bareKey))
  // Another runner recognizes this one's key by its place at the end.
  keys.delete(bareKey(runnerKey))
  return encodeURIComponent([...keys, bareKey(runnerKey)].join('\n'))
}

/**
 * The config change that drops the `cicustom` snippets which replace the generated login, network or instance id. Only
 * vendor data adds to the generated files. Returns `undefined` if there is nothing to drop.
 * @see generate_nocloud in PVE/QemuServer/Cloudinit.pm
 */
export function snippetRemoval({
  config,
}: ProxmoxVm): { readonly delete?: string; readonly cicustom?: string } | undefined {
  const snippets = typeof config['cicustom'] === 'string' ? config['cicustom'].split(',') : []
  const vendor = snippets.find((snippet) => snippet.startsWith('vendor='))
  if (snippets.every((snippet) => snippet === vendor)) return undefined
  return vendor === undefined ? { delete: 'cicustom' } : { cicustom: vendor }
}
