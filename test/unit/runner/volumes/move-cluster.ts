import type { KubeApi } from '../../../../runner/clients/kube-api.ts'
import type { Remote } from '../../../../runner/clients/remote.ts'
import { moveVolume } from '../../../../runner/cluster/volumes/move/move-volume.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import type { Step } from '../../../../src/core/model/step.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'
import { readVolume } from '../../../../src/core/volumes/objects.ts'
import { storageCluster } from './storage-cluster.ts'

type Directories = Map<string, readonly number[]>

/**
 * Two nodes, and an app that appends a number to its volume before every request of the runner. The PersistentVolume
 * follows `syncBoundClaim` and the protection finalizer. The hosts keep their directories in memory, unless `real`
 * replaces them; test/integration/root runs the scripts.
 */
export function moveCluster(real?: { readonly remote: Remote; targetOf(node: string): SshTarget }) {
  const site = storageCluster()
  site.addNode('w-2')
  const name = site.bind('data')
  const path: string = site.volume(name).spec.hostPath.path
  site.edit(site.volume(name), {
    metadata: {
      annotations: { 'local.path.provisioner/selected-node': 'w-1' },
      finalizers: ['kubernetes.io/pv-protection'],
    },
  })
  const disks: Record<string, Directories> = { 'w-1': new Map([[path, []]]), 'w-2': new Map() }
  const world = {
    /** Every write that the app has acknowledged. */
    written: [] as number[],
    copies: 0,
    freeBytes: 1e9,
    hasApp: true,
    hasBudget: false,
    podSpec: {},
    /** Called before each request with its description. It may throw. */
    before: (_request: string): void => undefined,
  }
  const pod = () => site.find('Pod', 'app', 'shop')
  const isCordoned = (node: string): boolean => site.find('Node', node).spec?.unschedulable === true

  function runControllers(): void {
    const [volume, claim] = [site.volume(name), site.claim('data')]
    if (volume !== undefined && volume.status === undefined)
      site.edit(volume, { status: { phase: claim === undefined ? 'Released' : 'Bound' } })
    if (claim === undefined) return
    const phase = volume?.spec.claimRef.uid === claim.metadata.uid ? 'Bound' : 'Lost'
    if (claim.status.phase !== phase) site.edit(claim, { status: { phase } })
    if (pod()?.metadata.deletionTimestamp !== undefined) return void site.remove(pod())
    if (pod() === undefined && world.hasApp) {
      site.addPod('app', 'data', { nodeName: undefined, ...world.podSpec })
      site.edit(pod(), { metadata: { ownerReferences: [{ kind: 'StatefulSet', controller: true }] } })
    }
    const node = volume && readVolume(volume).node
    if (pod() !== undefined && pod().spec.nodeName === undefined && node !== undefined && !isCordoned(node))
      site.edit(pod(), { spec: { nodeName: node } })
    const disk = disks[pod()?.spec.nodeName]
    if (disk === undefined) return
    world.written.push(world.written.length)
    disk.set(path, [...(disk.get(path) ?? []), world.written.length - 1])
  }
  const request = (description: string): void => {
    runControllers()
    world.before(description)
  }
  const stopPod = (): void => void (pod() && site.edit(pod(), { metadata: { deletionTimestamp: '2100-01-01' } }))

  const api: Partial<KubeApi> = {
    ...site.kube,
    async list(version, kind, options) {
      const node = options?.fieldSelector?.split('=')[1]
      const all = await site.kube.list(version, kind, options)
      return all.filter(({ spec }) => node === undefined || (spec as { nodeName?: string }).nodeName === node)
    },
    async patch(ref, patch) {
      const patched = await site.kube.patch(ref, patch)
      if (ref.kind === 'PersistentVolume' && readVolume(patched).deleting && patched.metadata.finalizers === undefined)
        site.remove(patched)
      return patched
    },
    create: (object) => site.kube.create(JSON.parse(JSON.stringify(object))),
    async delete({ kind }) {
      if (kind === 'Pod') stopPod()
      else site.edit(site.volume(name), { metadata: { deletionTimestamp: '2026-01-01' } })
    },
    async evict() {
      if (world.hasBudget) return { cause: 'budget', message: '' }
      stopPod()
      return 'evicted'
    },
  }
  const kube = new Proxy(api as KubeApi, {
    get: (target, verb: 'get') =>
      target[verb] &&
      (async (...args: Parameters<KubeApi['get']>) => {
        request(`${verb} ${args[0].kind ?? ''}`)
        return target[verb](...args)
      }),
  })

  const markers = new Set<Directories>()
  const remote: Pick<Remote, 'run' | 'pipe'> = {
    async run({ machine }, _script, { MODE: mode = '', DIRECTORY: directory = '', STAGING: staging = '', NAME }) {
      request(mode)
      const disk = disks[machine]!
      const rename = (from: string, to: string): void => {
        if (disk.has(to)) throw new Error(`${to} exists`)
        disk.set(to, disk.get(from)!).delete(from)
      }
      const sums = (of: string): string => `contents=${JSON.stringify(disk.get(of))}\nmetadata=same`
      const modes: Record<string, () => unknown> = {
        measure: () => 'used=1000',
        stamp: () => `stamp=${disk.get(directory)?.length}`,
        prepare() {
          disk.set(staging, [])
          if (disk.has(directory)) markers.add(disk)
          return `free=${world.freeBytes}\n${disk.has(directory) ? 'exists=yes' : ''}`
        },
        'find-marker': () => (markers.has(disk) ? 'found=yes' : ''),
        'remove-marker': () => markers.delete(disk),
        checksum: () => sums(directory),
        'checksum-copy': () => sums(staging),
        place() {
          if (NAME) rename(directory, NAME)
          request('between the renames')
          rename(staging, directory)
        },
        discard: () => disk.delete(staging),
        delete: () => disk.delete(directory),
      }
      return { exit: 0, stdout: `${String(modes[mode]!())}\nfinished\n`, stderr: '' }
    },
    async pipe(from, to) {
      const data = disks[from.target.machine]!.get(from.path)!
      disks[to.target.machine]!.set(to.path, data.slice(0, 1))
      request('pipe')
      world.copies++
      disks[to.target.machine]!.set(to.path, data)
    },
  }

  const clock = { now: site.clock.now, sleep: async (ms: number) => site.advance(ms) }
  const machines = ['w-1', 'w-2'].map((node) => ({ name: node, kind: 'host', address: '192.0.2.1' }))
  const spec = { name: 'home', machines, repository: { sshUrl: 'git@example.org:ada/home.git' } }
  const lan = { spec, kube: async () => kube, remote: real?.remote ?? remote, clock, fence: 1 } as unknown as Lan
  const context = { signal: new AbortController().signal, progress: () => undefined, deadline: Infinity }
  const host = (node: string) => ({
    node,
    mark: node,
    target: real?.targetOf(node) ?? ({ machine: node } as SshTarget),
  })
  runControllers()
  return {
    site,
    kube,
    lan,
    cluster: { kube, clock, context },
    world,
    disks,
    name,
    path,
    pod,
    isCordoned,
    runControllers,
    uncordon: () => site.edit(site.find('Node', 'w-1'), { spec: { unschedulable: null } }),
    node: () => readVolume(site.volume(name)).node,
    /** Checks, applies and checks again, as the executor does. */
    move: async (from = 'w-1', to = 'w-2', change: Partial<Step<'move-volume'>> = {}) => {
      const hosts = { from: host(from), to: host(to) }
      const step = {
        kind: 'move-volume',
        cluster: 'home',
        volume: name,
        ...hosts,
        timeoutSeconds: 10,
        ...change,
      } as const
      if ((await moveVolume.check(step, lan, context)) === 'needed') await moveVolume.apply(step, lan, context)
      return await moveVolume.check(step, lan, context)
    },
  }
}
