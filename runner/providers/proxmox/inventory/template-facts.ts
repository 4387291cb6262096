import { isRecord } from '../../../../src/core/base/records.ts'
import type { TemplateFacts } from '../../../../src/core/model/facts.ts'
import { templateKey } from '../../../../src/core/providers/proxmox/preflight.ts'
import type { ClusterSpec } from '../../../../src/core/spec/cluster-spec.ts'
import type { ProxmoxApi, ProxmoxVm } from '../api.ts'

const MAX_STORAGES = 200
/** Every drive that a clone gets, including CD-ROM and cloud-init drives. */
const DRIVE_KEY = /^(scsi|virtio|sata|ide|efidisk|tpmstate)\d+$/

/** Where the templates of one connection are, by {@link templateKey}. Templates that the token cannot see are left out. */
export async function templateFacts(
  spec: ClusterSpec,
  connection: string,
  vms: readonly ProxmoxVm[],
  api: ProxmoxApi,
): Promise<Record<string, TemplateFacts>> {
  const providers = Object.values(spec.providers).filter((provider) => provider.connection === connection)
  const templates = vms.filter(({ vmid }) => providers.some(({ template }) => template === vmid))
  if (templates.length === 0) return {}
  const local = await localStorages(api)
  return Object.fromEntries(
    templates.map((vm) => [
      templateKey(connection, vm.vmid),
      { node: vm.node, storages: storagesOf(vm), localStorages: local },
    ]),
  )
}

function storagesOf({ config }: ProxmoxVm): readonly string[] {
  return sorted(
    Object.entries(config).flatMap(([key, value]) =>
      DRIVE_KEY.test(key) ? (/^([\w.-]+):/.exec(String(value))?.[1] ?? []) : [],
    ),
  )
}

async function localStorages(api: ProxmoxApi): Promise<readonly string[]> {
  const rows = await api.get('/cluster/resources?type=storage')
  return sorted(
    (Array.isArray(rows) ? rows : []).flatMap((row: unknown) =>
      isRecord(row) && row['shared'] === 0 && typeof row['storage'] === 'string' ? [row['storage']] : [],
    ),
  )
}

function sorted(storages: readonly string[]): readonly string[] {
  return [...new Set(storages)].toSorted().slice(0, MAX_STORAGES)
}
