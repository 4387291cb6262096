import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Remote } from '../../../runner/clients/remote.ts'
import { workloadGate } from '../../../runner/cluster/workload-gate.ts'
import { gatherFacts } from '../../../runner/facts/gather.ts'
import { requireMachines } from '../../../runner/workflows/require-machines.ts'
import { factsArchive } from '../../../runner/state/facts-archive.ts'
import { FILE, REPOSITORY, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'

const POLICY = `apiVersion: slipway.dev/v1alpha1
kind: Policy
spec:
  destroy: { approvals: 1, coolingOff: 0s }
`
const CLASS = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local-path }
provisioner: slipway.dev/local-path
`
const claim = (name: string): string => `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ${name}, namespace: default, annotations: { volume.kubernetes.io/selected-node: w-2 } }
spec: { storageClassName: local-path, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
`
const APP = `apiVersion: apps/v1
kind: Deployment
metadata: { name: diary, namespace: default }
spec:
  selector: { matchLabels: { app: diary } }
  template:
    metadata: { labels: { app: diary } }
    spec:
      containers: [{ name: diary, image: diary }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: diary } }]
`

let site: E2eEnvironment
const get = (object: string, path: string) =>
  site.kubectl('get', ...object.split(' '), '-n', 'default', '-o', `jsonpath={${path}}`)

/** Simulated hosts have neither GNU tar nor perl, so the copy itself is replaced. Each volume holds the file `data`. */
function withSimulatedCopy(remote: Remote): Remote {
  const { hosts } = site.world
  return {
    ...remote,
    async run(target, script, parameters, options) {
      const { MODE: mode, DIRECTORY: directory, STAGING: staging } = parameters
      if (staging === undefined) return remote.run(target, script, parameters, options)
      const data = hosts.readFile(target.machine, `${mode === 'checksum-copy' ? staging : directory}/data`)
      if (mode === 'place') await hosts.runAsRoot(target.machine, `mv ${staging} ${directory}`)
      return { exit: 0, stdout: `used=1\nfree=99\ncontents=${data?.length}\nmetadata=same\nfinished\n`, stderr: '' }
    },
    pipe(from, to) {
      hosts.writeFile(to.target.machine, `${to.path}/data`, hosts.readFile(from.target.machine, `${from.path}/data`)!)
      return Promise.resolve()
    },
  }
}

/** @returns the path of the volume's file. */
async function provision(name: string, content: string): Promise<string> {
  await site.world.kube.clusterAt('10.4.0.11:6443')?.kubectl(['apply', '-f', '-'], `${CLASS}---\n${claim(name)}`)
  const volume = await site.until(name, async () => (await get(`pvc ${name}`, '.spec.volumeName')) || undefined)
  const file = `${await get(`pv ${volume}`, '.spec.local.path')}/data`
  site.world.hosts.writeFile('w-2', file, content)
  return file
}

beforeAll(async () => {
  site = await e2eEnvironment({
    allow: { destroys: 1, impact: 'data-loss' },
    lan: (access) => ({
      ...access,
      gate: workloadGate,
      gather: (spec, lan, onRefusal) =>
        gatherFacts(spec, lan, factsArchive(site.keys).last(lan.repository, spec.name), onRefusal),
      async open(input) {
        const lan = await access.open(input)
        return { ...lan, remote: withSimulatedCopy(requireMachines(lan).remote) }
      },
    }),
  })
  await site.forge.commit(REPOSITORY, { branch: 'main', author: 'ada', files: { 'slipway.policy.yaml': POLICY } })
})
afterAll(() => site?.[Symbol.asyncDispose]())

test("a replaced worker's volumes move to its successor, also one that is created during the run", async () => {
  let late: Promise<string> | undefined
  site.startRunner(({ kind, step }) => {
    if (kind === 'done' && step === 'create-vm/w-3') late = provision('late', 'created during the run')
  })
  const first = await site.mergedPullRequest({ [FILE]: site.spec })
  expect(await site.run(first)).toContain(': done')
  const diary = await provision('diary', 'x'.repeat(2 ** 21))
  await site.world.kube.clusterAt('10.4.0.11:6443')?.kubectl(['apply', '-f', '-'], APP)
  const nodeOfApp = () => get('pods -l app=diary --field-selector status.phase=Running', '.items[*].spec.nodeName')
  await site.until('the app', async () => ((await nodeOfApp()) === 'w-2' ? true : undefined))
  await site.forge.comment(REPOSITORY, first.number, 'ada', '/slipway plan')

  const spec = site.spec
    .replace('w-{1..2} #', 'w-{1..1} #')
    .replace(
      '  upgrades:',
      '    - { name: w-3, role: worker, provider: pve, node: pve1, id: 404, address: 10.4.0.14/24, cores: 2, memory: 4GiB, disk: 60GiB }\n  upgrades:',
    )
  const pull = await site.openPullRequest({ [FILE]: spec })
  const plan = await site.until('a plan with the move', async () => {
    const body = await site.plan(pull)
    return body.includes('1 volume moves') ? body : undefined
  })
  expect(plan).toContain('| `default/diary` | 2 MiB | `w-3` | less than a minute |')
  expect(plan).not.toContain('pod data')

  await site.forge.merge(REPOSITORY, pull.number, 'ada')
  await site.run(pull, (body) => body.includes('it needs 1 approval'))
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  expect(await site.run(pull, (body) => /: (done|failed|stopped)/.test(body))).toContain(
    'the plan did not move: default/late',
  )
  expect(site.world.proxmox.control.vm(403)).toBeDefined()

  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  await site.run(pull, (body) => body.includes('it needs 1 approval'))
  await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
  expect(await site.run(pull, (body) => /: (done|failed|stopped)/.test(body))).toContain(': done')
  expect(site.world.proxmox.control.vm(403)).toBeUndefined()
  expect(await nodeOfApp()).toBe('w-3')
  expect(site.world.hosts.readFile('w-3', diary)).toHaveLength(2 ** 21)
  expect(site.world.hosts.readFile('w-3', await late!)).toBe('created during the run')
  expect(await site.stepsLeft(spec)).toEqual([])
})
