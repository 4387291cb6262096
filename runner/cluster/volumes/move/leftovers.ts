// The outdated copies that moves leave on nodes.
import { Problem } from '../../../../src/core/base/problem.ts'
import { ownerMark } from '../../../../src/core/model/owner-mark.ts'
import { mountingPod, readStorage, sharedStorage } from '../../../../src/core/volumes/storage.ts'
import type { KubeApi } from '../../../clients/kube-api.ts'
import { targetOf } from '../../../host/ssh-target.ts'
import type { Lan } from '../../../lan/lan.ts'
import { readRecord, writeRecord } from '../../gitops/record.ts'
import { type Leftover, leftoverEntry, leftoversIn } from '../journal.ts'
import { readVolumeState } from '../state.ts'
import { type Copy, onHost } from './copy.ts'

/** The copy of an unfinished move is not among them, because it may be about to become the current one. */
export async function listLeftovers(kube: KubeApi): Promise<readonly Leftover[]> {
  const record = await readRecord(kube)
  const leftovers = leftoversIn(record)
  if (leftovers.length === 0) return []
  const { volumes } = await readVolumeState(kube, record)
  return leftovers.filter(({ volume }) => volumes.find(({ name }) => name === volume)?.movingTo === undefined)
}

/** @throws Problem `volume.in-use` if a volume or a pod on the node names the directory. */
export async function deleteLeftover(lan: Lan, leftover: Leftover, context: Copy['context']): Promise<void> {
  const { volume, node, path } = leftover
  const kube = await lan.kube()
  const storage = readStorage('', { local: { path } })
  const { volumes } = await readVolumeState(kube)
  const local = volumes.filter((one) => one.node === undefined || one.node === node || one.movingTo === node)
  const sharing = sharedStorage({ name: '', storage }, local)
  const pod = mountingPod(storage, await kube.list('v1', 'Pod', { fieldSelector: `spec.nodeName=${node}` }))
  const machine = lan.spec.machines.find(({ name }) => name === node)
  const user = sharing?.isEvident === true ? `the PersistentVolume ${sharing.volume}` : pod && `the pod ${pod}`
  if (user !== undefined || machine === undefined)
    throw new Problem({
      code: 'volume.in-use',
      what: `cannot delete ${path} on ${node}: ${user === undefined ? 'the machine is not in the spec' : `${user} uses it`}`,
      remedy: 'Only a directory that nothing uses, on a machine that stays, can be deleted.',
      retry: 'never',
    })
  const host = { node, target: targetOf(machine, lan), mark: ownerMark(lan.spec, node) }
  await onHost({ lan, context, volume, path }, host, 'delete')
  await writeRecord(kube, leftoverEntry(leftover, 'remove'))
}
