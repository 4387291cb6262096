import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBackup } from '../../../../runner/backup/archive.ts'
import { fileStream } from '../../../../runner/state/backup-directory.ts'
import type { BackupRecord } from '../../../../runner/state/backup-record.ts'
import { takeBackup } from '../../../../runner/backup/take-backup.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'
import {
  simulatedSite,
  CP_1,
  K3S_TOKEN,
  type Site,
  W_1,
  withoutRepository,
} from '../../../unit/runner/simulated-site.ts'

const DATA = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'photos' } as const
const ASIDE = '/var/lib/slipway/before-restore'
const SERVER = '/var/lib/rancher/k3s/server'

describe.each(['etcd', 'sqlite'] as const)('K3s with %s', (datastore) => {
  let site: Site
  let identity: string
  let recipient: string
  let record: BackupRecord
  let step: Step<'init-k3s'>

  beforeAll(async () => {
    ;({ identity, recipient } = await newAgeKey())
    site = await simulatedSite({
      machines: [CP_1, W_1],
      kubernetes: `{ distribution: k3s, version: 1.36, datastore: ${datastore} }`,
      cni: '{ kind: flannel }',
      more: `backup: { etcd: { recipients: [${recipient}] } }`,
    })
    const plan = site.firstPlan()
    // A restore that was abandoned before the cluster was recreated.
    await site.world.hosts.runAsRoot('cp-1', 'mkdir -p /var/lib/slipway; echo earlier > /var/lib/slipway/restoring')
    const made = await site.run(plan, withoutRepository)
    if (made.outcome.outcome !== 'succeeded') throw new Error(JSON.stringify(made.outcome))
    const init = plan.steps.find((planned) => planned.step.kind === 'init-k3s')?.step
    if (init?.kind !== 'init-k3s') throw new Error('the plan starts no server')
    step = init
    await put(DATA.name, 'kept')
    record = await backUp('by hand')
    await put('later', 'lost')
  })
  afterAll(() => site[Symbol.asyncDispose]())

  const put = async (name: string, value: string) =>
    (await site.lan.kube()).apply([
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'default' }, data: { a: value } },
    ])
  const backUp = (reason: string) =>
    takeBackup(site.lan, { target: step.target, mark: step.mark, recipients: [recipient], keep: 9, reason })
  const restore = (over = false, change = (node: Map<string, Uint8Array>) => node) =>
    openBackup(fileStream(site.lan.backups.path(record)), [identity], (contents, snapshot) =>
      site.lan.distribution.backup.restore(site.lan, {
        step,
        contents: { ...contents, node: change(new Map(contents.node)) },
        snapshot,
        over,
        progress: () => undefined,
        signal: new AbortController().signal,
      }),
    )
  const cp1 = () => site.world.hosts.host('cp-1')
  /** Simulates a reinstall: only what host preparation creates is left. */
  const lost = () =>
    site.world.hosts.runAsRoot(
      'cp-1',
      `systemctl disable --now k3s.service; rm -rf ${SERVER} /etc/rancher/k3s/k3s.yaml /etc/rancher/k3s/token /etc/rancher/node /var/lib/rancher/k3s/agent; rm -f /var/lib/slipway/cluster /var/lib/slipway/joined /var/lib/slipway/rest* /var/lib/slipway/fence`,
    )
  const isBack = async () => {
    const kube = await site.lan.kube()
    expect((await kube.get(DATA))?.['data']).toEqual({ a: 'kept' })
    expect(await kube.get({ ...DATA, name: 'later' })).toBeUndefined()
    expect((await kube.list('v1', 'Node')).map(({ metadata }) => metadata.name).toSorted()).toEqual(['cp-1', 'w-1'])
    const notes = cp1().disk.names('/var/lib/slipway')
    expect(notes).toEqual(expect.arrayContaining(['cluster', 'joined', 'restored']))
    for (const name of ['restoring', 'restore.db', 'before-restore']) expect(notes).not.toContain(name)
  }

  test('is backed up completely, with the token and node password', async () => {
    const { manifest, node, text } = await openBackup(
      fileStream(site.lan.backups.path(record)),
      [identity],
      async (contents, snapshot) => {
        let all = ''
        for await (const part of snapshot) all += Buffer.from(part).toString('latin1')
        return { ...contents, text: all }
      },
    )
    expect(manifest).toMatchObject({ distribution: 'k3s', datastore, kubernetesVersion: '1.36.4+k3s1', node: 'cp-1' })
    expect(manifest.snapshot.revision).toBeGreaterThan(1)
    expect(text).toContain('photos')
    expect(Buffer.from(node.get('/etc/rancher/k3s/token')!).toString().trim()).toBe(K3S_TOKEN)
    expect([...node.keys()]).toEqual(expect.arrayContaining(['/etc/rancher/node/password', `${SERVER}/token`]))
  })

  test('leaves no plaintext on the runner or the server', () => {
    const { directory: folder } = site.lan.backups
    for (const name of readdirSync(folder))
      expect(readFileSync(join(folder, name), 'latin1')).not.toMatch(
        new RegExp(`photos|${K3S_TOKEN}|${Buffer.from(K3S_TOKEN).toString('base64').slice(0, 40)}`),
      )
    const left = [`${SERVER}/db`, `${SERVER}/db/snapshots`].flatMap((path) => cp1().disk.names(path))
    expect(left.filter((name) => name.startsWith('slipway'))).toEqual([])
    expect(JSON.stringify([site.world.hosts.commands(), site.world.hosts.processes()])).not.toContain(K3S_TOKEN)
  })

  test('does not overwrite a running server', async () => {
    await expect(restore()).rejects.toMatchObject({ code: 'restore.occupied' })
    expect(await (await site.lan.kube()).get({ ...DATA, name: 'later' })).toBeDefined()
    expect(cp1().unit('k3s')?.active).toBe(true)
  })

  test('overwrites a running server if the user agreed', async () => {
    await restore(true)
    await isBack()
    expect(cp1().unit('k3s')).toMatchObject({ active: true, enabled: true })
    expect(JSON.stringify([site.world.hosts.commands(), site.world.hosts.processes()])).not.toContain(K3S_TOKEN)
    await put('later', 'lost')
  })

  test('keeps the previous datastore through failed restores and deletes it after a successful one', async () => {
    const datastoreFile = datastore === 'etcd' ? `${SERVER}/db/etcd/name` : `${SERVER}/db/state.db`
    site.world.hosts.writeFile('cp-1', datastoreFile, 'the only copy')
    for (const over of [true, false, true]) {
      const failing = restore(over, (node) => node.set('/etc/rancher/k3s/token', Buffer.from('f'.repeat(64))))
      await expect(failing).rejects.toMatchObject({ what: expect.stringContaining('encrypted with different token') })
      expect(cp1().disk.text(`${ASIDE}/1${datastoreFile}`)).toBe('the only copy')
      expect(cp1().disk.text(`${ASIDE}/1/etc/rancher/k3s/token`)?.trim()).toBe(K3S_TOKEN)
      expect(cp1().disk.names(`${ASIDE}/1${SERVER}`)).toContain('tls')
    }
    await restore()
    await isBack()
  })

  test('is restored on a reinstalled machine, and the agent reconnects', async () => {
    await lost()
    await restore()
    await isBack()
    expect(site.world.hosts.readFile('cp-1', '/etc/rancher/k3s/token')?.trim()).toBe(K3S_TOKEN)
    expect(cp1().disk.text(`${SERVER}/agent-token`)).toBe(site.world.hosts.readFile('w-1', '/etc/rancher/k3s/token'))
    const again = await site.run(site.firstPlan(), withoutRepository)
    expect(again.outcome).toEqual({ outcome: 'succeeded' })
    expect(again.done).toEqual(expect.arrayContaining(['init-k3s/cp-1 already', 'join-k3s/w-1 already']))
  })

  test('does not repeat a completed restore', async () => {
    const before = site.world.hosts.mutations('cp-1').length
    await restore()
    expect(site.world.hosts.mutations('cp-1').length).toBe(before)
    await isBack()
  })

  test('does not start with the wrong token', async () => {
    await lost()
    const other = restore(false, (node) => node.set('/etc/rancher/k3s/token', Buffer.from('f'.repeat(64))))
    await expect(other).rejects.toMatchObject({ what: expect.stringContaining('encrypted with different token') })
    // Repeating the command resumes the restore and stores the right token in the keystore.
    await restore()
    await isBack()
    expect(await site.lan.keys.k3sToken()).toBe(K3S_TOKEN)
  })

  test('restores a backup that has no agent token without one', async () => {
    await restore(true, (node) => new Map([...node].filter(([path]) => !path.includes('agent-token'))))
    await isBack()
    expect(cp1().disk.text(`${SERVER}/agent-token`)).toBe(cp1().disk.text(`${SERVER}/token`))
    expect(site.keys.k3sAgentToken()).toBeUndefined()
  })

  test('restores a backup whose token is in secure form, as on a server that joined', async () => {
    await restore(true, (node) => node.set('/etc/rancher/k3s/token', node.get(`${SERVER}/token`)!))
    await isBack()
    expect(await site.keys.k3sToken()).toBe(K3S_TOKEN)
  })

  test('needs the node password to reclaim its node name', async () => {
    await lost()
    const none = restore(false, (node) => node.set('/etc/rancher/node/password', Buffer.from('')))
    await expect(none).rejects.toMatchObject({ code: 'backup.archive' })
    await restore()
    await isBack()
  })

  test.each(['connectionResetBefore', 'connectionResetAfter'] as const)(
    'a restore with %s is finished by the next one',
    async (fault) => {
      for (const call of [1, 2, 3, 4, 5]) {
        await lost()
        site.world.setFaults({ hosts: { [fault]: { calls: [call] } } })
        const cut = await restore().then(
          () => undefined,
          (error: unknown) => error,
        )
        expect(cut === undefined ? 'now' : (cut as { retry: string }).retry).toBe('now')
        site.world.setFaults({ hosts: {} })
        await restore()
        await isBack()
      }
    },
  )

  test('discards a snapshot that was truncated on the server', async () => {
    const before = site.lan.backups.list()
    const { lan } = site
    const short = {
      ...lan,
      remote: {
        ...lan.remote,
        async *download(...asked: Parameters<typeof lan.remote.download>) {
          for await (const part of lan.remote.download(...asked)) yield part.subarray(0, -1)
        },
      },
    }
    await expect(
      takeBackup(short, { target: step.target, mark: step.mark, recipients: [recipient], keep: 9, reason: 'short' }),
    ).rejects.toMatchObject({
      // A SQLite file has no trailing digest, so the checksum that the server reported detects it.
      message: expect.stringMatching(
        datastore === 'etcd' ? /its checksum does not match/ : /the snapshot does not match its checksum/,
      ),
    })
    expect(site.lan.backups.list()).toEqual(before)
  })
})
