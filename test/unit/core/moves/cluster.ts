// A running cluster with local-path volumes, from Kubernetes objects to facts.
import { localPathFacts } from '../../../../runner/facts/local-path-facts.ts'
import type { KubeApi } from '../../../../runner/clients/kube-api.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { type Facts, type NodeFacts, noFacts } from '../../../../src/core/model/facts.ts'
import type { BuiltSpec } from '../../../../src/core/spec/cluster-spec.ts'
import { localVolumes, volumeFacts } from '../../../../src/core/volumes/facts.ts'
import { type Move, withMoves } from '../../../../src/core/volumes/move.ts'
import { readClaim, readVolume } from '../../../../src/core/volumes/objects.ts'
import { applied, planOf } from '../plan-spec.ts'

export const GIB = 2 ** 30
export const DIRECTORY = '/var/lib/local-path'

/** The volume `pvc-NAME` of the claim `apps/NAME`. */
export function volume(name: string, node: string, change: Record<string, string> = {}): KubeObject {
  const { provisioner = 'slipway.dev/local-path', phase = 'Bound', policy = 'Delete' } = change
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }]
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `pvc-${name}`, annotations: { 'pv.kubernetes.io/provisioned-by': provisioner } },
    spec: {
      capacity: { storage: '1Gi' },
      claimRef: { namespace: 'apps', name, uid: name },
      local: { path: `${DIRECTORY}/pvc-${name}` },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      persistentVolumeReclaimPolicy: policy,
    },
    status: { phase },
  }
}

export function pod(name: string, claims: readonly string[], spec: object = {}, metadata: object = {}): KubeObject {
  const owned = { ownerReferences: [{ kind: 'StatefulSet', name, controller: true }], ...metadata }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: 'apps', ...owned },
    spec: { nodeName: 'w-1', volumes: claims.map((claimName) => ({ persistentVolumeClaim: { claimName } })), ...spec },
    status: { phase: 'Running' },
  }
}

interface Observed {
  readonly objects: readonly KubeObject[]
  /** GiB by claim. The default is 1. `null`: not measured. */
  readonly sizes?: Readonly<Record<string, number | null>>
  /** GiB of 100, by machine. The default is 90. */
  readonly free?: Readonly<Record<string, number>>
  readonly nodes?: Readonly<Record<string, Partial<NodeFacts>>>
  readonly unreachable?: string
  /** The journal of interrupted moves. */
  readonly moves?: readonly Move[]
}

/** The machines of the spec joined in its order. */
export async function running(spec: BuiltSpec, observed: Observed): Promise<Facts> {
  const { objects, sizes = {}, free = {}, nodes = {}, unreachable, moves = [] } = observed
  const facts = applied(planOf(spec), noFacts('home'))
  const ofKind = (kind: string) => objects.filter((one) => one.kind === kind)
  const state = {
    volumes: withMoves(ofKind('PersistentVolume').map(readVolume), moves),
    claims: ofKind('PersistentVolumeClaim').map(readClaim),
    retention: facts.kubernetes?.volumes?.retention,
    epoch: undefined,
  }
  const kube = { list: (_: string, kind: string) => Promise.resolve(ofKind(kind)) } as unknown as KubeApi
  const joined = spec.machines.map(({ name }, at) => {
    const metadata = { name, creationTimestamp: `2026-01-0${at + 1}T00:00:00Z` }
    return { apiVersion: 'v1', kind: 'Node', metadata }
  })
  const local = localVolumes(state.volumes)
  const volumes = volumeFacts(state, [])
  const byMachine = <T>(value: (machine: BuiltSpec['machines'][number]) => T) =>
    Object.fromEntries(spec.machines.map((machine) => [machine.name, value(machine)]))
  return {
    ...facts,
    machines: byMachine(({ name, address }) => ({
      ...facts.machines[name],
      host:
        name === unreachable
          ? { reachable: false, kubeadm: 'none' as const }
          : { ...facts.machines[name]!.host!, hostKey: 'key', login: { address, port: 22, user: 'slipway' } },
    })),
    volumeUsage: byMachine(({ name }) => ({
      measuredAt: facts.takenAt,
      volumes: Object.fromEntries(
        (local.get(name) ?? []).map((one) => {
          const { [one.name.slice('pvc-'.length)]: gib = 1 } = sizes
          return [one.name, gib === null ? null : gib * GIB]
        }),
      ),
      disks: { [DIRECTORY]: { mount: '/', sizeBytes: 100 * GIB, freeBytes: (free[name] ?? 90) * GIB } },
    })),
    kubernetes: {
      ...facts.kubernetes!,
      nodes: byMachine(({ name, role }) => {
        const node = facts.kubernetes!.nodes[name]!
        const isTainted = role === 'control-plane' && spec.machines.length > 1
        return {
          ...node,
          labels: { ...node.labels, 'kubernetes.io/hostname': name },
          ...(isTainted && { taints: [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }] }),
          ...(local.has(name) && { volumes: local.get(name)! }),
          ...nodes[name],
        }
      }),
      ...(volumes && { volumes }),
      ...(await localPathFacts(kube, state, joined)),
    },
  }
}
