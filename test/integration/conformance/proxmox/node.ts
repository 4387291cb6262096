import type { Control } from '../../../../sim/proxmox/control.ts'
import { GUIDE_TOKEN } from '../../../../sim/proxmox/guide-token.ts'
import type { SimProxmoxOptions } from '../../../../sim/proxmox/proxmox.ts'
import type { StorageSpec } from '../../../../sim/proxmox/storage.ts'
import type { Recorded, Release } from './recordings.ts'

const GIB = 2 ** 30
const IMPORTS = ['backup', 'import', 'iso', 'vztmpl']

/** Every storage of the recorded node was a directory. The simulator's is larger, because it counts half of a sparse disk. */
const directory = (storage: string, content: string[]): StorageSpec => ({
  storage,
  type: 'dir',
  content,
  sizeGiB: 2_000,
})
const DISKS = directory('local-lvm', ['images', 'rootdir'])
const WITH_SNIPPETS = directory('local', [...IMPORTS, 'snippets'])

/** The node on which the responses were recorded. */
export const NODE = {
  nodes: [
    {
      node: 'pve1',
      cores: 2,
      memoryMiB: 25_273_536_512 / 2 ** 20,
      bridges: ['vmbr0'],
      searchDomain: 'home.test',
      network: { cidr: '192.0.2.10/24', gateway: '192.0.2.1' },
    },
  ],
  storages: [directory('local', IMPORTS), DISKS],
  downloads(url) {
    if (url.includes('/none')) return undefined
    if (url.endsWith('/guest.qcow2')) return { sizeBytes: 2 * GIB, checksums: {} }
    const sha256 = '8f0b2614e2b85af50b21dfeec62f93c512a351dbf597cb96d5df00a8e92923a1'
    return { sizeBytes: 3 * GIB, checksums: { sha256 } }
  },
} satisfies SimProxmoxOptions

interface Admin {
  readonly control: Control
  readonly recorded: readonly Recorded[]
  /** Replaces the token's privileges. */
  readonly grant: (privileges: Record<string, readonly string[]>) => void
}

/** Templates were made with `qm`, so they are taken from their first recorded config. */
async function addTemplates({ control, recorded }: Admin, ...ids: number[]): Promise<void> {
  for (const vmid of ids) {
    const { digest: _, ...config } = recorded.find(({ path }) => path.endsWith(`/${vmid}/config`))!.response.data
    control.addVm({ vmid, node: 'pve1', pool: 'slipway', config })
    await control.addDisks(vmid)
  }
}

/** What the administrator did on the node, by the request that follows it. */
export const ADMIN_ACTIONS: Record<Release, Record<string, (admin: Admin) => unknown>> = {
  '9.2': {
    '04/0': (admin) => {
      admin.control.setStorage(WITH_SNIPPETS)
      return addTemplates(admin, 9000, 9001, 9002, 9003)
    },
    '05/0': ({ control }) => control.addVm({ vmid: 100, node: 'pve1' }),
    '09/0': (admin) => {
      const { control, grant } = admin
      control.setStorage(directory('other', ['images', 'iso']))
      control.addMapping({ id: 'gpu-a2000', map: ['node=pve1,path=ffff:7f:00,id=10de:2531,iommugroup=99'] })
      grant({
        ...GUIDE_TOKEN.privileges,
        '/storage/tank': GUIDE_TOKEN.privileges['/storage/local-lvm'],
        '/mapping/pci/gpu-a2000': ['Mapping.Use'],
      })
      return addTemplates(admin, 9004, 9005, 9006)
    },
    '11/0': ({ control }) => control.setAllowedTags(['foo']),
    '12/0': ({ control }) => control.setAllowedTags(undefined),
    '12/45': ({ control }) => control.setConfig(413, { affinity: '0', hugepages: '2', numa: 1 }),
    '13/32': ({ control }) => control.stopTask(control.tasks()[0]!.upid),
    '13/35': ({ control }) => control.setPool(438, 'slipway'),
    '13/41': ({ control }) => control.setConfig(438, { lock: undefined }),
    '14/8': ({ control }) => control.removeVm(433),
    // A token with privilege separation and no ACL of its own.
    '15/0': ({ grant }) => grant({}),
    '16/0': ({ control, grant }) => {
      control.setStorage({ ...WITH_SNIPPETS, disabled: true })
      control.setStorage(directory('local-btrfs', ['backup', 'images', 'iso', 'rootdir', 'vztmpl']))
      const { '/storage/local-lvm': disks, ...rest } = GUIDE_TOKEN.privileges
      grant({ ...rest, '/storage/local-btrfs': disks })
    },
    // A new installation.
    '17/0': ({ control, grant }) => {
      for (const { vmid } of control.vms()) control.removeVm(vmid)
      for (const volid of control.images('pve1')) control.removeImage('pve1', volid)
      control.setStorage(directory('local', IMPORTS))
      grant(GUIDE_TOKEN.privileges)
    },
  },
  '8.4': {
    '01/0': (admin) => {
      admin.control.setStorage(WITH_SNIPPETS)
      return addTemplates(admin, 9000, 9001)
    },
  },
}
