import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBackup } from '../../../../runner/backup/archive.ts'
import { fileStream } from '../../../../runner/state/backup-directory.ts'
import type { BackupRecord } from '../../../../runner/state/backup-record.ts'
import { restoreControlPlane } from '../../../../runner/distributions/kubeadm/restore.ts'
import { takeBackup } from '../../../../runner/backup/take-backup.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import { CP_1, W_1, simulatedSite, only, withoutRepository, type Site } from '../simulated-site.ts'

const DATA = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'photos' } as const

describe('restoring the only control plane of a cluster with a worker', () => {
  let site: Site
  let identity: string
  let record: BackupRecord
  let step: Step<'init-control-plane'>

  beforeAll(async () => {
    site = await simulatedSite({ machines: [CP_1, W_1], cni: '{ kind: flannel }' })
    const pair = await newAgeKey()
    identity = pair.identity
    const plan = site.firstPlan()
    // A restore that was abandoned before the cluster was recreated.
    await site.world.hosts.runAsRoot('cp-1', 'mkdir -p /var/lib/slipway; echo earlier > /var/lib/slipway/restoring')
    const made = await site.run(plan, withoutRepository)
    if (made.outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(made.outcome))
    const init = plan.steps.find((planned) => planned.step.kind === 'init-control-plane')?.step
    if (init?.kind !== 'init-control-plane') throw new Error('the plan makes no control plane')
    step = init
    const kube = await site.lan.kube()
    await kube.apply([
      {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: DATA.name, namespace: DATA.namespace },
        data: { a: 'kept' },
      },
    ])
    record = await takeBackup(site.lan, {
      target: init.target,
      mark: init.mark,
      recipients: [pair.recipient],
      keep: 3,
      reason: 'by hand',
    })
    await kube.apply([
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'later', namespace: 'default' }, data: { a: 'lost' } },
    ])
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const restore = (over = false) =>
    openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents, snapshot) =>
      restoreControlPlane(site.lan, {
        step,
        contents,
        snapshot,
        over,
        progress: () => undefined,
        signal: new AbortController().signal,
      }),
    )

  test('does not overwrite a running control plane', async () => {
    await expect(restore()).rejects.toMatchObject({ code: 'restore.occupied' })
    const kube = await site.lan.kube()
    expect(await kube.get({ ...DATA, name: 'later' })).toBeDefined()
    expect(site.world.hosts.mutations('cp-1')).not.toContain('kubeadm reset')
  })

  /** Runs `body` while a command on the control plane is replaced by a script. */
  async function withCommand(name: string, script: string, body: () => Promise<void>): Promise<void> {
    site.world.hosts.writeFile('cp-1', `/usr/local/sbin/${name}`, `#!/bin/bash\n${script}\n`, 0o755)
    try {
      await body()
    } finally {
      await site.world.hosts.runAsRoot('cp-1', `rm /usr/local/sbin/${name}`)
    }
  }

  test.each([
    ['read', 'base64', 'exit 1'],
    ['listed', 'find', 'echo /etc/kubernetes/pki/ca.key; exit 1'],
  ])('takes no backup if the keys cannot all be %s', (_, command, script) =>
    withCommand(command, script, async () => {
      const request = { ...step, recipients: record.recipients, keep: 1, reason: 'by hand' }
      await expect(takeBackup(site.lan, request)).rejects.toMatchObject({ code: 'backup.snapshot' })
      expect(site.lan.backups.list()).toEqual([record])
    }),
  )

  test('restores everything on a reinstalled machine', async () => {
    const host = site.world.hosts.host('cp-1')
    // Simulate a reinstall: kubeadm's files, the data and Slipway's markers are gone.
    await site.world.hosts.runAsRoot(
      'cp-1',
      'kubeadm reset -f; rm -rf /etc/cni/net.d /var/lib/slipway/cluster /var/lib/slipway/joined /var/lib/slipway/fence',
    )
    expect(host.disk.find('/etc/kubernetes/pki/ca.key')).toBeUndefined()
    await restore()
    const kube = await site.lan.kube()
    expect((await kube.get(DATA))?.['data']).toEqual({ a: 'kept' })
    expect(await kube.get({ ...DATA, name: 'later' })).toBeUndefined()
    expect((await kube.list('v1', 'Node')).map(({ metadata }) => metadata.name).toSorted()).toEqual(['cp-1', 'w-1'])
    expect(host.disk.text('/var/lib/slipway/cluster')?.trim()).toBe(step.mark)
    expect(host.disk.names('/var/lib/etcd')).toEqual(['member'])
    expect(host.disk.names('/var/lib/slipway')).not.toContain('restore.db')
    const again = await site.run(site.firstPlan(), only('init-control-plane', 'join-node', 'await-cluster'))
    expect(again.outcome).toEqual({ outcome: 'succeeded' })
    expect(again.done).toEqual(expect.arrayContaining(['init-control-plane/cp-1 already', 'join-node/w-1 already']))
  })

  test('never writes a file outside /etc/kubernetes', async () => {
    const paths = [
      '/etc/cron.d/x',
      '/etc/kubernetes/../cron.d/x',
      '/etc/kubernetes/a b',
      '/etc/kubernetes/encryption.yaml',
    ]
    await openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents, snapshot) =>
      restoreControlPlane(site.lan, {
        step,
        contents: {
          ...contents,
          node: new Map([...contents.node, ...paths.map((path) => [path, Buffer.from('x')] as const)]),
        },
        snapshot,
        over: true,
        progress: () => undefined,
        signal: new AbortController().signal,
      }),
    )
    const { disk } = site.world.hosts.host('cp-1')
    expect(paths.filter((path) => disk.find(path) !== undefined)).toEqual(['/etc/kubernetes/encryption.yaml'])
    expect((await (await site.lan.kube()).get(DATA))?.['data']).toEqual({ a: 'kept' })
  })

  test('keeps the previous etcd data and keys through failed restores and deletes them after a successful one', async () => {
    const { disk } = site.world.hosts.host('cp-1')
    const aside = '/var/lib/slipway/before-restore'
    const wal = '/var/lib/etcd/member/wal/0.wal'
    const caKey = disk.text('/etc/kubernetes/pki/ca.key')
    disk.put(wal, 'the only copy', 0o600)
    // It arrives intact, but etcd cannot read it.
    const garbage = Buffer.from('not a snapshot')
    const sha256 = createHash('sha256').update(garbage).digest('hex')
    for (const over of [true, false]) {
      const failing = openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents) =>
        restoreControlPlane(site.lan, {
          step,
          contents: {
            ...contents,
            manifest: { ...contents.manifest, snapshot: { ...contents.manifest.snapshot, sha256 } },
          },
          snapshot: Readable.from([garbage]),
          over,
          progress: () => undefined,
          signal: new AbortController().signal,
        }),
      )
      await expect(failing).rejects.toMatchObject({ code: 'restore.failed', remedy: expect.stringContaining(aside) })
      expect(disk.text(`${aside}/1${wal}`)).toBe('the only copy')
      expect(disk.text(`${aside}/1/etc/kubernetes/pki/ca.key`)).toBe(caKey)
    }
    await restore()
    expect((await (await site.lan.kube()).get(DATA))?.['data']).toEqual({ a: 'kept' })
    expect(disk.find(aside)).toBeUndefined()
  })

  test('is idempotent', async () => {
    const before = site.world.hosts.mutations('cp-1').filter((what) => what.startsWith('kubeadm'))
    await restore()
    expect(site.world.hosts.mutations('cp-1').filter((what) => what.startsWith('kubeadm'))).toEqual(before)
  })

  test('leaves the data of etcd in place if the container runtime cannot say that it has stopped', () =>
    withCommand('ctr', '[ "$3" = containers ]', async () => {
      const { disk } = site.world.hosts.host('cp-1')
      disk.put('/var/lib/etcd/member/wal/1.wal', 'being written', 0o600)
      await expect(restore(true)).rejects.toThrow('restoring home on cp-1')
      expect(disk.text('/var/lib/etcd/member/wal/1.wal')).toBe('being written')
    }))
})
