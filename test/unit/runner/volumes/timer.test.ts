import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { startVolumeTimer } from '../../../../runner/agent/volume-timer.ts'
import { RunnerConfigDocument } from '../../../../runner/config.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { forgetMaintenance } from '../../../../runner/state/maintenance.ts'
import { restartRetention } from '../../../../runner/state/retention-start.ts'
import { openKube, volumeMaintenance } from '../../../../runner/workflows/volumes.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { writeRecord } from '../../../../runner/cluster/gitops/record.ts'
import { readVolume } from '../../../../src/core/volumes/objects.ts'
import { acceleratedClock } from '../../../support/fast-clock.ts'
import { pauseCluster } from '../../../support/maintenance.ts'
import { startedCluster } from '../../sim/kube-fixture.ts'

const HOME = { repository: '77', cluster: 'home' }
const newKeystore = () => fileKeystore(mkdtempSync(join(tmpdir(), 'slipway-volumes-')))
const configOf = (allow: object) => ({
  ...RunnerConfigDocument.parse({ repositories: ['ada/lab'], clusters: ['home', 'away', 'paused'], allow }),
  file: 'runner.yaml',
})

test('protects a volume without the app or Git, beside an unreachable cluster, and asks for new facts', async () => {
  await using started = await startedCluster({}, { certSANs: ['127.0.0.1'] })
  const keys = newKeystore()
  const kubeconfig = started.cluster.kubeconfig('admin', `https://127.0.0.1:${started.cluster.loopbackPort}`)
  keys.write('clusters/77/home/kubeconfig', kubeconfig)
  keys.write('clusters/77/away/kubeconfig', 'not a kubeconfig')
  // Its outage is expected, so it gets no warning.
  keys.write('clusters/77/paused/kubeconfig', 'not a kubeconfig')
  pauseCluster(keys, 'paused')
  const site = { config: configOf({}), keys, clock: acceleratedClock(600) }
  await using kube = await openKube(site, HOME)
  await writeRecord(kube, { 'volumes.retention': '{"days":7,"exemptClasses":[]}' })

  const warn = vi.fn<() => void>()
  const repositories = [{ repository: '77', fullName: 'ada/lab', sshUrl: '', branch: 'main', knownHosts: [] }]
  await using timer = startVolumeTimer({
    ...site,
    identity: { repositories },
    mirror: () => expect.unreachable(),
    client: { reportVolumes: () => expect.unreachable() },
    archive: { last: () => undefined },
    log: { info: () => undefined, warn, error: () => undefined },
  })
  await kube.create({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: 'pvc-1', annotations: { 'pv.kubernetes.io/provisioned-by': 'example.org' } },
    spec: { claimRef: { namespace: 'default', name: 'data', uid: 'a' }, persistentVolumeReclaimPolicy: 'Delete' },
  })
  const { api } = started.cluster
  const kind = api.kind('v1', 'PersistentVolume')
  api.mutate(kind, api.store.list(kind)[0]!, (draft) => void (draft['status'] = { phase: 'Bound' }))
  const volumes = async () => (await kube.list('v1', 'PersistentVolume')).map(readVolume)
  await expect.poll(volumes, { timeout: 20_000 }).toMatchObject([{ reclaimPolicy: 'Retain', mark: { days: 7 } }])
  await expect.poll(() => timer.takeOutdated(), { timeout: 20_000 }).toEqual([HOME])
  expect(warn.mock.calls).toEqual([['cannot check the volumes of away', expect.anything()]])
})

test('only its own key in runner.yaml allows purging, and not in maintenance or while the stop file exists', () => {
  const keys = newKeystore()
  const limits = (allow: object) =>
    volumeMaintenance({ config: configOf(allow), keys, clock: systemClock }, HOME, () => undefined).limits()
  expect(limits({ steps: 'all', impact: 'data-loss', destroys: 9 }).purgeAfterMs).toBeUndefined()
  expect(limits({ purgeVolumesAfter: '1h' }).purgeAfterMs).toBe(3_600_000)
  pauseCluster(keys)
  expect(limits({ purgeVolumesAfter: '1h' }).purgeAfterMs).toBeUndefined()
  forgetMaintenance(keys, 'home')
  keys.write('stop', '')
  expect(limits({ purgeVolumesAfter: '1h' }).purgeAfterMs).toBeUndefined()
})

test('a damaged history restarts the periods', () => {
  const keys = newKeystore()
  restartRetention(keys, HOME.repository, HOME.cluster, 1_000)
  keys.write('clusters/77/home/volume-history.json', '{')
  const clock = { ...systemClock, now: () => 2_000 }
  const maintenance = volumeMaintenance({ config: configOf({}), keys, clock }, HOME, () => undefined)
  expect([maintenance.history(), maintenance.limits().restartedAt]).toEqual([{}, 2_000])
})

test('periods restart on a new runner and after a restore, and at no other time', () => {
  const keys = newKeystore()
  const restartedAt = (now: number) =>
    volumeMaintenance(
      { config: configOf({}), keys, clock: { ...systemClock, now: () => now } },
      HOME,
      () => undefined,
    ).limits().restartedAt
  expect([restartedAt(1_000), restartedAt(2_000)]).toEqual([1_000, 1_000])
  restartRetention(keys, HOME.repository, HOME.cluster, 3_000)
  expect(restartedAt(4_000)).toBe(3_000)
})
