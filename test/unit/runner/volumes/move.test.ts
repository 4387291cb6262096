import { describe, expect, test } from 'vitest'
import { drainNode } from '../../../../runner/cluster/drain-node.ts'
import { assertNoVolumeInTransit, forgetVolumesOn } from '../../../../runner/cluster/volumes/journal.ts'
import { assertNoVolumeLeftBehind } from '../../../../runner/cluster/volumes/left-behind.ts'
import { deleteLeftover, listLeftovers } from '../../../../runner/cluster/volumes/move/leftovers.ts'
import { cordonedForMove } from '../../../../runner/cluster/volumes/move/pods.ts'
import { abandonMove } from '../../../../runner/cluster/volumes/move/rebind.ts'
import { readVolumeState } from '../../../../runner/cluster/volumes/state.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { listVolumes } from '../../../../runner/workflows/volumes.ts'
import { volumesText } from '../../../../src/cli/output/volumes.ts'
import { readVolume } from '../../../../src/core/volumes/objects.ts'
import { kindsCoveredBy } from '../../../e2e/step-coverage.ts'
import { moveCluster } from './move-cluster.ts'
import { DAY, HOUR } from './storage-cluster.ts'

type Cluster = ReturnType<typeof moveCluster>

class Killed extends Error {}

/** Kills the runner before a request, given by its number or its description. @returns false if the move ended first. */
async function killAt({ world, move }: Cluster, point: number | string): Promise<boolean> {
  let [count, isDead] = [0, false]
  world.before = (request) => {
    isDead ||= count++ === point || request === point
    if (isDead) throw new Killed()
  }
  await move().catch((error: unknown) => {
    if (!(error instanceof Killed)) throw error
  })
  world.before = () => undefined
  return isDead
}

function once(cluster: Cluster, request: string, effect: () => unknown): void {
  cluster.world.before = (one) => {
    if (one !== request) return
    cluster.world.before = () => undefined
    effect()
  }
}

/** The app runs on the node, with every write that it has acknowledged, and no move is unfinished. */
async function expectRunningOn(cluster: Cluster, node: string): Promise<void> {
  const { site, name, disks, path, world } = cluster
  for (let turn = 0; turn < 3; turn++) cluster.runControllers()
  expect([cluster.node(), cluster.pod().spec.nodeName]).toEqual([node, node])
  expect(disks[node]!.get(path)).toEqual(world.written)
  expect(site.claim('data').status.phase).toBe('Bound')
  expect(readVolume(site.volume(name))).toMatchObject({ reclaimPolicy: 'Delete', deleting: false })
  expect((await listVolumes(site.kube)).facts?.moving).toBeUndefined()
}

test('moves a volume under its claim, and records the directory that it leaves', async () => {
  const cluster = moveCluster()
  const { site, name, path, kube } = cluster
  const { uid } = site.claim('data').metadata
  expect(await cluster.move()).toBe('done')
  await expectRunningOn(cluster, 'w-2')
  expect(site.claim('data').metadata).toMatchObject({
    uid,
    annotations: { 'volume.kubernetes.io/selected-node': 'w-2' },
  })
  expect(site.volume(name).metadata.annotations['local.path.provisioner/selected-node']).toBe('w-2')
  expect(cluster.isCordoned('w-1')).toBe(true)
  expect(await listLeftovers(kube)).toEqual([{ volume: name, claim: 'shop/data', node: 'w-1', path }])
  await forgetVolumesOn(kube, 'w-1')
  expect(await listLeftovers(kube)).toEqual([])
  expect(kindsCoveredBy('test/unit/runner/volumes/move.test.ts')).toEqual(['move-volume'])
})

describe.each(['free', 'occupied'])('killed before any request, with the path on the destination %s', (state) => {
  const STALE = [-1]
  test.each(['resumed', 'uncordoned by the user, then resumed', 'cancelled'])(
    'and %s, loses no write',
    async (then) => {
      let point = 0
      for (; ; point++) {
        const cluster = moveCluster()
        const { site, name, disks, path, world } = cluster
        if (state === 'occupied') disks['w-2']!.set(path, STALE)
        if (!(await killAt(cluster, point))) break
        const isRebinding = site.volume(name) === undefined || cluster.node() === 'w-2'
        const hasArrived = site.volume(name) !== undefined && cluster.node() === 'w-2'
        const { copies } = world
        // A plan must see the volume at every point, or it would destroy the source.
        expect((await readVolumeState(site.kube)).volumes.map((volume) => volume.name)).toEqual([name])
        if (then.startsWith('uncordoned')) cluster.uncordon()
        await (then === 'cancelled' ? abandonMove(cluster.cluster, name) : cluster.move())
        await expectRunningOn(cluster, then === 'cancelled' && !hasArrived ? 'w-1' : 'w-2')
        expect(isRebinding ? world.copies : copies).toBe(copies)
        expect(disks['w-1']!.has(path)).toBe(true)
        expect([...disks['w-2']!.values()].includes(STALE)).toBe(state === 'occupied')
      }
      expect(point).toBeGreaterThan(40)
    },
  )
})

test('while the object is deleted, the facts show the move and neither node can be removed', async () => {
  const cluster = moveCluster()
  const { site, name, kube } = cluster
  await killAt(cluster, 'create PersistentVolume')
  expect(site.volume(name)).toBeUndefined()
  const { facts } = await listVolumes(kube)
  expect(facts?.moving).toEqual([{ name, claim: 'shop/data', from: 'w-1', to: 'w-2' }])
  expect(volumesText('home', facts!, 0)).toContain('the move of shop/data from w-1 to w-2 is unfinished')
  expect(await listLeftovers(kube)).toEqual([])
  for (const node of ['w-1', 'w-2'])
    await expect(assertNoVolumeInTransit(kube, node)).rejects.toMatchObject({ code: 'volume.moving' })
})

test('returns the object to the source if a pod started there just before it was deleted', async () => {
  const cluster = moveCluster()
  once(cluster, 'delete PersistentVolume', cluster.uncordon)
  expect(await cluster.move()).toBe('needed')
  expect(await cluster.move()).toBe('done')
  await expectRunningOn(cluster, 'w-2')
})

describe('a verified copy is not bound', () => {
  /** A pod such as a Job starts on the uncordoned source, writes, and is gone again. */
  const writeAndEnd = ({ disks, path, world }: Cluster): void => {
    world.written.push(world.written.length)
    disks['w-1']!.set(path, [...world.written])
  }

  test('if the source was uncordoned and written to just before the object was deleted', async () => {
    const cluster = moveCluster()
    cluster.world.hasApp = false
    once(cluster, 'delete PersistentVolume', () => [cluster.uncordon(), writeAndEnd(cluster)])
    expect(await cluster.move()).toBe('needed')
    cluster.world.hasApp = true
    expect(await cluster.move()).toBe('done')
    await expectRunningOn(cluster, 'w-2')
  })

  test.each<[string, (cluster: Cluster) => unknown]>([
    ['the source has changed', writeAndEnd],
    ['the destination has lost it', ({ disks }) => disks['w-2']!.clear()],
  ])('after an interruption if %s', async (_, effect) => {
    const cluster = moveCluster()
    await killAt(cluster, 'create PersistentVolume')
    effect(cluster)
    expect(await cluster.move()).toBe('done')
    await expectRunningOn(cluster, 'w-2')
  })
})

test('binds a verified copy without its source, if that is down', async () => {
  const cluster = moveCluster()
  await killAt(cluster, 'create PersistentVolume')
  cluster.site.addNode('w-1', 'Unknown')
  delete cluster.disks['w-1']
  expect(await cluster.move()).toBe('done')
  await expectRunningOn(cluster, 'w-2')
})

test('a drain after a move checks quorum, and takes the cordon over', async () => {
  const { move, lan, cluster, site } = moveCluster()
  await move()
  const asked: string[] = []
  const controlPlanes = {
    ...lan,
    spec: { ...lan.spec, machines: lan.spec.machines.map((one) => ({ ...one, role: 'control-plane' })) },
    keys: { kubeconfig: () => '' },
    distribution: { etcd: { assertQuorumWithout: (name: string) => asked.push(name) } },
  } as unknown as Lan
  site.remove(site.find('Pod', 'app', 'shop'))
  await drainNode.apply(
    { kind: 'drain-node', cluster: 'home', node: 'w-1', timeoutSeconds: 10 },
    controlPlanes,
    cluster.context,
  )
  expect([asked, await cordonedForMove(cluster.kube)]).toEqual([['w-1'], undefined])
})

test('a machine whose volume did not move is not removed while it is Ready, and never destroyed', async () => {
  const { site, name, kube, lan, move } = moveCluster()
  site.edit(site.volume(name), {
    metadata: { annotations: { 'pv.kubernetes.io/provisioned-by': 'slipway.dev/local-path' } },
  })
  const spec = { ...lan.spec, machines: lan.spec.machines.slice(1) }
  const refused = { code: 'volume.left-behind' }
  await expect(assertNoVolumeLeftBehind(kube, spec, 'w-1')).rejects.toMatchObject(refused)
  site.addNode('w-1', 'Unknown')
  await assertNoVolumeLeftBehind(kube, spec, 'w-1')
  await expect(assertNoVolumeLeftBehind(kube, spec, 'w-1', 'destroy')).rejects.toMatchObject(refused)
  await assertNoVolumeLeftBehind(kube, { ...spec, discardVolumes: { 'w-1': 'all' } }, 'w-1', 'destroy')
  site.addNode('w-1')
  await move()
  await assertNoVolumeLeftBehind(kube, spec, 'w-1', 'destroy')
})

describe('stops, and lets the app run where it was', () => {
  const staging = ({ disks }: Cluster) => [...disks['w-2']!.keys()][0]!
  const writeBehindKubernetes = ({ disks, path, world }: Cluster) => {
    world.written.push(world.written.length)
    disks['w-1']!.set(path, [...world.written])
  }
  test.each<[string, string, (cluster: Cluster) => unknown]>([
    ['the copy is damaged', 'checksum-copy', (cluster) => cluster.disks['w-2']!.set(staging(cluster), [7])],
    ['the source changes after its checksum', 'place', writeBehindKubernetes],
    [
      'the node is uncordoned',
      'place',
      (cluster) => {
        cluster.world.hasApp = false
        cluster.site.remove(cluster.pod())
        cluster.uncordon()
      },
    ],
  ])('if %s', async (_, request, effect) => {
    const cluster = moveCluster()
    once(cluster, request, () => effect(cluster))
    await expect(cluster.move()).rejects.toMatchObject({ code: 'volume.copy-differs' })
    cluster.world.hasApp = true
    await expectRunningOn(cluster, 'w-1')
  })

  test('if a budget refuses the eviction, unless the step may delete the pod', async () => {
    const cluster = moveCluster()
    cluster.world.hasBudget = true
    await expect(cluster.move()).rejects.toMatchObject({ code: 'kube.drain-blocked' })
    expect(cluster.isCordoned('w-1')).toBe(false)
    await cluster.move('w-1', 'w-2', { deletesPods: true })
    await expectRunningOn(cluster, 'w-2')
  })
})

test.each<[string, string, (cluster: Cluster) => unknown]>([
  ['too little room', 'volume.no-room', ({ world }) => (world.freeBytes = 1_000)],
  [
    'a pod that tolerates the cordon',
    'volume.in-use',
    ({ site, pod }) => site.edit(pod(), { spec: { tolerations: [{ operator: 'Exists' }] } }),
  ],
  [
    'a pod without a controller',
    'kube.drain-unmanaged',
    ({ site, pod }) => site.edit(pod(), { metadata: { ownerReferences: [] } }),
  ],
  [
    'a database whose operator would delete the claim of a Pending pod',
    'volume.in-use',
    ({ site }) => {
      const owner = { apiVersion: 'postgresql.cnpg.io/v1', kind: 'Cluster' }
      site.edit(site.claim('data'), { metadata: { ownerReferences: [{ ...owner, name: 'db', controller: true }] } })
      const spec = { nodeMaintenanceWindow: { inProgress: true, reusePVC: false } }
      site.store({ ...owner, metadata: { name: 'db', namespace: 'shop' }, spec })
    },
  ],
  ['a destination that is not Ready', 'engine.timeout', ({ site }) => site.addNode('w-2', 'False')],
  [
    'another volume in the same directory',
    'volume.in-use',
    ({ site, name }) => site.store({ ...site.volume(name), metadata: { name: 'other' } }),
  ],
])('stops no pod for %s', async (_, code, arrange) => {
  const cluster = moveCluster()
  arrange(cluster)
  const { uid } = cluster.pod().metadata
  await expect(cluster.move()).rejects.toMatchObject({ code })
  expect([cluster.pod().metadata.uid, cluster.isCordoned('w-1')]).toEqual([uid, false])
})

test('only rebinds a directory that both nodes see, and never offers to delete it', async () => {
  const cluster = moveCluster()
  cluster.disks['w-2'] = cluster.disks['w-1']!
  await cluster.move()
  await expectRunningOn(cluster, 'w-2')
  expect([cluster.world.copies, await listLeftovers(cluster.kube)]).toEqual([0, []])
})

test('a move back sets the old directory aside, and the one in use cannot be deleted', async () => {
  const cluster = moveCluster()
  const { kube, lan, disks, path } = cluster
  await cluster.move()
  const [[outdated], old] = [await listLeftovers(kube), disks['w-1']!.get(path)]
  cluster.uncordon()
  await cluster.move('w-2', 'w-1')
  await expectRunningOn(cluster, 'w-1')
  const left = (await listLeftovers(kube)).map(({ node, path: at }) => [node, disks[node]!.get(at) === old])
  expect(left).toEqual([
    ['w-1', true],
    ['w-2', false],
  ])
  await expect(deleteLeftover(lan, outdated!, cluster.cluster.context)).rejects.toMatchObject({ code: 'volume.in-use' })
})

test('deletes an outdated copy and its record, unless a pod mounts it or its machine is not in the spec', async () => {
  const cluster = moveCluster()
  const { kube, lan, site, disks, path } = cluster
  await cluster.move()
  const [outdated] = await listLeftovers(kube)
  const clean = (change = {}) => deleteLeftover({ ...lan, ...change }, outdated!, cluster.cluster.context)
  await expect(clean({ spec: { ...lan.spec, machines: [] } })).rejects.toMatchObject({ code: 'volume.in-use' })
  site.addPod('reader', 'none', { nodeName: 'w-1', volumes: [{ name: 'old', hostPath: { path } }] })
  await expect(clean()).rejects.toMatchObject({ code: 'volume.in-use' })
  expect(disks['w-1']!.has(path)).toBe(true)
  site.remove(site.find('Pod', 'reader', 'shop'))
  await clean()
  expect([disks['w-1']!.has(path), await listLeftovers(kube)]).toEqual([false, []])
  await expectRunningOn(cluster, 'w-2')
})

describe('retention', () => {
  async function released(): Promise<Cluster> {
    const cluster = moveCluster()
    const { site } = cluster
    await site.pass()
    site.advance(2 * HOUR)
    site.remove(cluster.pod())
    site.deleteClaim('data')
    await site.pass()
    return cluster
  }

  test('a released volume keeps its expiry', async () => {
    const { site, move } = await released()
    const [before] = await site.released()
    site.advance(DAY)
    await move()
    await site.pass()
    expect(await site.released()).toEqual([{ ...before, node: 'w-2' }])
  })

  test('an expired volume is neither purged nor restored during its move', async () => {
    const cluster = await released()
    const { site, name } = cluster
    await killAt(cluster, 'pipe')
    site.advance(8 * DAY)
    await site.pass()
    expect(site.policy(name)).toBe('Retain')
    await expect(site.restore(name)).rejects.toMatchObject({ code: 'volume.in-use' })
  })

  test('a claim that is deleted just after the move gets the full period', async () => {
    const { site, move, pod, name } = moveCluster()
    await site.pass()
    await move()
    site.remove(pod())
    site.deleteClaim('data')
    await site.pass()
    expect(readVolume(site.volume(name)).mark?.released).toMatchObject({ expiresAt: expect.stringContaining('11-28') })
  })

  test("the user's own Retain does not turn into a mark that expires", async () => {
    const { site, move, name } = moveCluster()
    await site.pass()
    const managedFields = [{ manager: 'kubectl', fieldsV1: { 'f:spec': { 'f:persistentVolumeReclaimPolicy': {} } } }]
    site.edit(site.volume(name), { metadata: { managedFields } })
    await move()
    expect(readVolume(site.volume(name))).toMatchObject({ node: 'w-2', reclaimPolicy: 'Retain', mark: undefined })
  })
})
