import { expect, test } from 'vitest'
import { readClocks } from '../../../src/core/volumes/clocks.ts'
import { readVolume } from '../../../src/core/volumes/objects.ts'
import { mountingPod, readStorage, sharedStorage } from '../../../src/core/volumes/storage.ts'

const PVC = 'pvc-3f1c9a52-0000-4000-8000-000000000001'
const IMAGE = 'csi-vol-3f1c9a52-0000-4000-8000-000000000002'

const on = (node: string) => {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }]
  return { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } }
}
const host = (path: string, node?: string) => ({ ...(node !== undefined && on(node)), hostPath: { path } })
const nfs = (server: string, path: string) => ({ nfs: { server, path } })
const csi = (driver: string, volumeHandle: string, volumeAttributes = {}) => ({
  csi: { driver, volumeHandle, volumeAttributes },
})
const iscsi = (lun: number) => ({ iscsi: { targetPortal: '10.0.0.9', iqn: 'iqn.2026-01.lan:a', lun } })

function sharing(own: object, other: object) {
  const read = (name: string, spec: object) =>
    readVolume({ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec })
  const volume = read(PVC, own)
  return sharedStorage(volume, [volume, read('other', other)])
}

test.each<[string, object, object]>([
  ['the same path', host('/srv/a', 'w-1'), host('/srv/a', 'w-1')],
  ['a local path with slashes and dots', host('/srv/a/', 'w-1'), { ...on('w-1'), local: { path: '//srv/./b/../a' } }],
  ['a path inside', host('/srv/a', 'w-1'), host('/srv/a/photos/', 'w-1')],
  ['a path above', host('/srv/a', 'w-1'), host('/srv', 'w-1')],
  ['a path on any node', host('/srv/a', 'w-1'), host('/srv/a')],
  ['the same path on another node', host('/srv/a', 'w-1'), host('/srv/a', 'w-2')],
  ['a local path inside, on another node', host('/srv/a', 'w-1'), { ...on('w-2'), local: { path: '/srv//a/b/' } }],
  ['a path above, on another node', host('/srv/a', 'w-1'), host('/srv', 'w-2')],
  ['another mount point on another node', host(`/srv/${PVC}`, 'w-1'), host(`/mnt/${PVC.toUpperCase()}`, 'w-2')],
  ["the generated name of a renamed volume's directory", host(`/srv/${IMAGE}`), nfs('nas', `/tank/${IMAGE}/a`)],
  ['a directory around it, through a link', host(`/srv/${IMAGE}/a`), host(`/mnt/${IMAGE}`)],
  ['a path through a link', host(`/srv/${PVC}_shop`, 'w-1'), host(`/mnt/disk/${PVC}_shop`, 'w-1')],
  ["a node's directory as an export", host('/srv/a', 'w-1'), nfs('w-1', '/srv/a')],
  ['an export by another name of its server', nfs('nas', '/tank/a'), nfs('10.0.0.9', '/tank/a/')],
  ['an export above', nfs('10.0.0.9', '/tank/a'), nfs('10.0.0.9', '/tank')],
  [
    'an export of the NFS driver',
    csi('nfs', 'h', { server: 'nas', share: '/tank', subDir: 'a' }),
    nfs('nas', '/tank/a'),
  ],
  ['an SMB share', csi('smb', 'h', { source: '//nas/k8s', subdir: 'a' }), csi('smb', 'i', { source: '//nas/K8s/a' })],
  ['the same handle', csi('zfs', '17'), csi('zfs', '17')],
  ['an RBD image as a static volume', csi('rbd', '0001-h', { imageName: IMAGE }), csi('rbd', IMAGE)],
  ['a CephFS path', csi('fs', 'h', { subvolumePath: '/volumes/a/1' }), csi('fs', 'i', { rootPath: '/volumes/a' })],
  ['a path in an unknown source', host('/srv/a'), { flexVolume: { options: { directory: '/srv/a/' } } }],
  ['an identical unknown source', iscsi(1), iscsi(1)],
  ['a disk of a former plugin', { gcePersistentDisk: { pdName: 'disk-1' } }, csi('pd', 'disk-1')],
])('another volume shares the storage by %s', (_, own, other) => {
  expect(sharing(own, other)).toEqual({ volume: 'other', isEvident: true })
})

test.each<[string, object, object]>([
  ['a directory with a longer name', host('/srv/a', 'w-1'), host('/srv/ab', 'w-1')],
  ['a directory beside it on another node', host('/srv/shop/data', 'w-1'), host('/srv/blog/data', 'w-2')],
  ['an export beside it', nfs('nas', '/tank/a'), nfs('nas', '/tank/b')],
  ['another directory of an export', host('/tank/a'), csi('nfs', 'h', { server: 'nas', share: '/tank', subDir: 'b' })],
  ['the root of an export', host('/srv/a', 'w-1'), nfs('nas', '/')],
  ['another handle', csi('zfs', '17'), csi('zfs', '170')],
  ['the handle of another driver', csi('zfs', '17'), csi('lvm', '17')],
  ['a clone', csi('longhorn', PVC), csi('longhorn', 'clone', { dataSource: `vol://${PVC}` })],
  ['a source of another type', iscsi(1), host('/srv/a')],
])('%s is other storage', (_, own, other) => {
  expect(sharing(own, other)).toBeUndefined()
})

test.each<[string, object, object]>([
  ['a source of the same type that cannot be compared', iscsi(1), iscsi(2)],
  ['the same export at another address', nfs('10.0.0.9', '/tank/a'), nfs('10.0.0.8', '/tank/a')],
  ["an export above a node's directory", host('/srv/a', 'w-1'), nfs('w-1', '/srv')],
  ["a node's directory above an export", nfs('nas', '/tank/a'), host('/tank', 'w-1')],
  ['an export that nodes mount elsewhere', host('/mnt/nas/shop', 'w-1'), nfs('nas', '/tank/shop/photos')],
])('%s is in doubt', (_, own, other) => {
  expect(sharing(own, other)).toEqual({ volume: 'other', isEvident: false })
})

test.each<[string, object, object, string, boolean]>([
  ['the directory', host('/srv/a'), host('/srv/a/'), '', true],
  ['a path inside', nfs('nas', '/tank/a'), nfs('10.0.0.9', '/tank/a/photos'), '', true],
  ['an export with the directory as subPath', nfs('nas', '/tank/a'), nfs('nas', '/tank'), 'a', true],
  ['the directory through a link', host(`/srv/${PVC}_shop`), host(`/mnt/disk/${PVC}_shop`), '', true],
  ['an inline CSI volume', nfs('nas', '/tank/a'), csi('nfs', '', { server: 'nas', share: '/tank' }), 'a', true],
  ['the root directory', host('/srv/a'), host('/'), '', false],
  ['an export with another subPath', nfs('nas', '/tank/a'), nfs('nas', '/tank'), 'ab', false],
  ['an emptyDir with such a subPath', host('/srv/a'), { emptyDir: {} }, 'srv/a', false],
])('finds whether a pod that mounts %s uses the storage', (_, own, source, subPath, isUsed) => {
  const spec = { volumes: [{ name: 'v', ...source }], containers: [{ volumeMounts: [{ name: 'v', subPath }] }] }
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { namespace: 'shop', name: 'web' }, spec }
  expect(mountingPod(readStorage(PVC, own), [pod])).toBe(isUsed ? 'shop/web' : undefined)
})

test('the earliest clock is unknown while a Ready node has no Lease', () => {
  const object = (name: string, fields: object) => ({ apiVersion: 'v1', kind: '', metadata: { name }, ...fields })
  const nodes = ['a', 'b'].map((name) => object(name, { status: { conditions: [{ type: 'Ready', status: 'True' }] } }))
  const lease = (name: string, ms: number) => object(name, { spec: { renewTime: new Date(ms).toISOString() } })
  expect(readClocks(5, nodes, [lease('a', 9), lease('b', 2)])).toEqual({ earliest: 2, latest: 9 })
  expect(readClocks(5, nodes, [lease('a', 9)])).toEqual({ earliest: undefined, latest: 9 })
})
