import { expect, test } from 'vitest'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { FILE, REPOSITORY, realEnvironment } from './environment.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()

/** It never writes to its volume, so a file there can only be the original. */
const LEDGER = `apiVersion: apps/v1
kind: Deployment
metadata: { name: ledger, namespace: default }
spec:
  selector: { matchLabels: { app: ledger } }
  template:
    metadata: { labels: { app: ledger } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: ledger
          image: docker.io/library/busybox:1.35.0
          command: [sleep, '3600']
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, hostPath: { path: /var/lib/ledger, type: DirectoryOrCreate } }]
`

test('a cluster keeps its data across maintenance without the forge or the app', skipWithout(missing), async () => {
  await using site = await realEnvironment({ kubernetes: ['1.36.3'] })
  const spec = site.spec(1)
  const pull = await site.openPullRequest({ [FILE]: spec, 'clusters/home/apps/ledger.yaml': LEDGER })
  await site.plan(pull)
  await site.forge.merge(REPOSITORY, pull.number, 'ada')
  expect(await site.run(pull)).toContain('`: done')
  const inLedger = (command: string): Promise<string> =>
    site.until(`the ledger to run "${command}"`, () =>
      site.kubectl(spec, 'exec', 'deploy/ledger', '--', 'sh', '-c', command).catch(() => undefined),
    )
  const value = crypto.randomUUID()
  await inLedger(`echo ${value} > /data/entry`)
  await site.kubectl(spec, 'create', 'configmap', 'entry', `--from-literal=value=${value}`)

  await site.forge[Symbol.asyncDispose]()
  await site.app.stop()
  const maintenance = async (command: string): Promise<unknown> =>
    JSON.parse(await site.slipway('maintenance', command, 'home', '--json', '--config', 'runner.yaml'))
  const running = (): readonly boolean[] => site.proxmox.control.vms().map((vm) => vm.running)

  const stopped = ['w-1', 'cp-1'].map((name) => ({ name, outcome: 'stopped' }))
  expect(await maintenance('start')).toEqual({ cluster: 'home', machines: stopped, warnings: [] })
  expect(running()).toEqual([false, false])

  await site.runner.stop()
  await site.startRunner()
  expect(await maintenance('end')).toMatchObject({ outcome: 'healthy', paused: false })
  expect(running()).toEqual([true, true])

  expect(await site.kubectl(spec, 'get', 'configmap', 'entry', '-o', 'jsonpath={.data.value}')).toBe(value)
  expect(await inLedger('cat /data/entry')).toBe(value)
})
