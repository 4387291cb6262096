import { parseAddress } from '../../core/base/ipv4.ts'
import { type Fields, isRecord, textAt, valueAt } from '../../core/base/records.ts'
import { groupKind, mergePatch } from '../../core/gitops/documents.ts'
import type { ChartUse, ManifestObject } from '../resolver/model.ts'

/** Something that an app expects of the load balancer or the nodes. */
export interface Demand {
  readonly kind: 'address' | 'nfs' | 'device' | 'hardware' | 'node'
  /** The IPv4 address, the NFS server, the extended resource, the path in `/dev` or the node's name. */
  readonly name: string
}

/** The annotations with which MetalLB, Cilium and kube-vip take addresses. */
const ADDRESS_ANNOTATION =
  /^(?:metallb\.(?:io|universe\.tf)\/loadBalancerIPs|lbipam\.cilium\.io\/ips|io\.cilium\/lb-ipam-ips|kube-vip\.io\/loadbalancerIPs)$/
/** Resources in `kubernetes.io` need no device plugin. */
const EXTENDED_RESOURCE = /^(?!.*kubernetes\.io\/)[a-z0-9.-]{1,253}\/[\w.-]{1,63}$/
/** The part of a host path that names a serial adapter or a GPU. The rest is not safe to quote. */
const DEVICE_PATH = /^\/dev\/(?:serial|dri|tty(?:USB|ACM)\d{0,3})(?=\/|$)/
const NODE_NAME = /^[a-z0-9.-]{1,63}$/
const USES_NODES =
  /^(?:Pod|PersistentVolume|(?:Deployment|StatefulSet|DaemonSet|ReplicaSet)\.apps|(?:Cron)?Job\.batch)$/

export function demandsOf({ body, charts = [], patches, transformers }: ManifestObject): readonly Demand[] {
  // The body reflects a patch only approximately.
  if (patches.length + transformers.length > 0) return []
  const spec = body['spec']
  if (groupKind(body) === 'Service' && isRecord(spec))
    return addresses({ type: 'ClusterIP', ...spec, annotations: valueAt(body, 'metadata', 'annotations') })
  return USES_NODES.test(groupKind(body)) ? demandsIn(spec) : charts.flatMap(demandsOfChart)
}

/** Unread values may override the others, and those from a Secret must not be quoted. */
const demandsOfChart = ({ values, unread, secrets = [] }: ChartUse): readonly Demand[] =>
  unread.length + secrets.length > 0 ? [] : demandsIn(values.filter(isRecord).reduce(mergePatch, {}))

/** Searches at any depth, because Helm values name these fields as Kubernetes does, but anywhere. */
export function demandsIn(value: unknown): readonly Demand[] {
  if (Array.isArray(value)) return value.flatMap(demandsIn)
  if (!isRecord(value) || value['enabled'] === false || valueAt(value, 'nfs', 'enabled') === false) return []
  const server = textAt(value, 'nfs', 'server') || (value['type'] === 'nfs' ? textAt(value, 'server') : '')
  const devices = keysAt(value, 'limits').filter(
    (name) => EXTENDED_RESOURCE.test(name) && Number(textAt(value, 'limits', name)) > 0,
  )
  const path = DEVICE_PATH.exec(textAt(value, 'hostPath', 'path') || textAt(value, 'hostPath')) ?? []
  const hardware = [...path, ...devices.filter((name) => name.startsWith('gpu.intel.com/'))]
  const node = textAt(value, 'nodeSelector', 'kubernetes.io/hostname')
  return [
    ...addresses(value),
    ...(server === '' ? [] : [{ kind: 'nfs', name: server } as const]),
    ...devices.map((name) => ({ kind: 'device', name }) as const),
    ...hardware.map((name) => ({ kind: 'hardware', name }) as const),
    ...(NODE_NAME.test(node) ? [{ kind: 'node', name: node } as const] : []),
    ...Object.values(value).flatMap(demandsIn),
  ]
}

function addresses(service: Fields): readonly Demand[] {
  if ((service['type'] ?? 'LoadBalancer') !== 'LoadBalancer' || textAt(service, 'loadBalancerClass') !== '') return []
  const annotations = keysAt(service, 'annotations').filter((key) => ADDRESS_ANNOTATION.test(key))
  return [textAt(service, 'loadBalancerIP'), ...annotations.map((key) => textAt(service, 'annotations', key))]
    .flatMap((list) => list.split(/[\s,]+/))
    .filter((name) => parseAddress(name) !== undefined)
    .map((name) => ({ kind: 'address', name }))
}

const keysAt = (fields: Fields, key: string): readonly string[] => Object.keys(isRecord(fields[key]) ? fields[key] : {})
