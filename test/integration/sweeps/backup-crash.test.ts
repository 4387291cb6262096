import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBackup } from '../../../runner/backup/archive.ts'
import { fileStream } from '../../../runner/state/backup-directory.ts'
import type { BackupRecord } from '../../../runner/state/backup-record.ts'
import { restoreControlPlane } from '../../../runner/distributions/kubeadm/restore.ts'
import { takeBackup } from '../../../runner/backup/take-backup.ts'
import type { Step } from '../../../src/core/model/step.ts'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { CP_1, simulatedSite, only, type Site } from '../../unit/runner/simulated-site.ts'
import { traceCrashPoints } from './crash-points.ts'

const DATA = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'photos' } as const
/** The timeout, in real time, for a simulated machine to reach the next point of a restore. */
const TIMEOUT_MS = 120_000
/** The scripts and transfers of one backup or restore. Each test checks this list against an uninterrupted run. */
const CALLS = [1, 2, 3]

describe('interrupted backups and restores', () => {
  let site: Site
  let identity: string
  let recipient: string
  let record: BackupRecord
  let init: Step<'init-control-plane'>

  beforeAll(async () => {
    site = await simulatedSite({ machines: [CP_1] })
    ;({ identity, recipient } = await newAgeKey())
    const plan = site.firstPlan()
    const made = await site.run(plan, only('prepare-host', 'init-control-plane'))
    if (made.outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(made.outcome))
    const step = plan.steps.find((planned) => planned.step.kind === 'init-control-plane')?.step
    if (step?.kind !== 'init-control-plane') throw new Error('the plan makes no control plane')
    init = step
    await (
      await site.lan.kube()
    ).apply([
      {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: DATA.name, namespace: DATA.namespace },
        data: { a: 'kept' },
      },
    ])
    record = await backUp('the first')
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const backUp = (reason: string) =>
    takeBackup(site.lan, { target: init.target, mark: init.mark, recipients: [recipient], keep: 50, reason })
  const restore = () =>
    openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents, snapshot) =>
      restoreControlPlane(site.lan, {
        step: init,
        contents,
        snapshot,
        over: false,
        progress: () => undefined,
        signal: new AbortController().signal,
      }),
    )
  const isWhole = (one: BackupRecord) =>
    openBackup(fileStream(site.lan.backups.path(one)), [identity], async (_contents, snapshot) => {
      for await (const _part of snapshot);
    })
  /** Runs without faults and asserts that the list covers every call. */
  const clean = async <T>(work: () => Promise<T>): Promise<T> => {
    const { scripts, places } = traceCrashPoints()
    site.world.setFaults({ hosts: { connectionResetAfter: scripts } })
    const result = await work()
    site.world.setFaults({ hosts: {} })
    expect(places).toHaveLength(CALLS.length)
    return result
  }
  const leftOnNode = () => site.world.hosts.host('cp-1').disk.names('/var/lib/etcd')

  /** The calls take the snapshot, download it and remove it. */
  describe.each(['connectionResetBefore', 'connectionResetAfter'] as const)('a backup with %s', (fault) => {
    test.each(CALLS)('on call %i leaves older backups intact, and the next backup succeeds', async (call) => {
      const before = site.lan.backups.list()
      site.world.setFaults({ hosts: { [fault]: { calls: [call] } } })
      await backUp('cut off').catch(() => undefined)
      const after = await clean(() => backUp('after that'))
      const list = site.lan.backups.list()
      expect(list[0]).toEqual(after)
      expect(list).toEqual(expect.arrayContaining([...before]))
      for (const one of list) await isWhole(one)
      expect(readdirSync(site.lan.backups.directory).filter((name) => name.endsWith('.new'))).toEqual([])
      // Only a lost removal leaves a snapshot on the node. The next backup, an hour later, removes it.
      expect(leftOnNode().length).toBeLessThanOrEqual(2)
    })
  })

  const lost = async () => {
    await site.world.hosts.runAsRoot(
      'cp-1',
      'kubeadm reset -f; rm -rf /etc/cni/net.d; rm -f /var/lib/slipway/cluster /var/lib/slipway/joined /var/lib/slipway/rest* /var/lib/slipway/fence',
    )
  }
  const isBack = async () => {
    const kube = await site.lan.kube()
    expect((await kube.get(DATA))?.['data']).toEqual({ a: 'kept' })
    expect(leftOnNode()).toEqual(['member'])
    const { disk } = site.world.hosts.host('cp-1')
    const notes = disk.names('/var/lib/slipway')
    expect(notes).toEqual(expect.arrayContaining(['joined', 'restored']))
    for (const name of ['restoring', 'restore.db', 'restore.db.new', 'static-pods']) expect(notes).not.toContain(name)
    expect(disk.names('/etc/kubernetes/manifests').length).toBe(4)
  }

  /** The calls upload the snapshot, move it into place and restore it. */
  describe.each(['connectionResetBefore', 'connectionResetAfter'] as const)('a restore with %s', (fault) => {
    test.each(CALLS)('on call %i is completed by the next attempt', async (call) => {
      await lost()
      site.world.setFaults({ hosts: { [fault]: { calls: [call] } } })
      await expect(restore()).rejects.toMatchObject({ retry: 'now' })
      await clean(restore)
      await isBack()
    })
  })

  test.each(['kubeadm init', 'etcdutl snapshot restore'])(
    'a machine that loses power after %s is restored by the next attempt',
    async (point) => {
      await lost()
      const count = () => site.world.hosts.mutations('cp-1').filter((what) => what.startsWith(point)).length
      const before = count()
      const cut = restore().then(
        () => 'restored',
        () => 'cut off',
      )
      const until = Date.now() + TIMEOUT_MS
      while (count() === before && Date.now() < until) await sleep(1)
      expect(count()).toBe(before + 1)
      await site.world.hosts.crash('cp-1')
      expect(await cut).toBe('cut off')
      await site.world.hosts.start('cp-1')
      await restore()
      await isBack()
    },
  )
})
