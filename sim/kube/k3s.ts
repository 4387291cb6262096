import { createHash } from 'node:crypto'
import { parseAllDocuments } from 'yaml'
import type { KubeApi } from './api.ts'
import type { K3sControl, K3sInit, K3sServer, KubeCluster, NodeInfo } from './cluster.ts'
import type { Controllers } from './controllers.ts'
import { FLANNEL_BACKEND } from './nodes.ts'
import type { KubeObject } from './object.ts'
import { list, text } from './object.ts'

const REMOVE = 'etcd.k3s.cattle.io/remove'
const REMOVED = 'etcd.k3s.cattle.io/removed-node-name'
const ETCD_ROLE = 'node-role.kubernetes.io/etcd'

/** What the K3s logic needs from its cluster. */
interface K3sContext {
  readonly api: KubeApi
  readonly controllers: Controllers
  readonly init: K3sInit
  members(): ReturnType<KubeCluster['etcdMembers']>
  removeMember(id: string): void
  joinServer(node: NodeInfo): Promise<void>
  joinAgent(node: NodeInfo): Promise<void>
  serves(node: string, version: string): void
  /** Re-registers the endpoints, because the virtual IP may have appeared or disappeared. */
  announce(): void
}

/**
 * The K3s-specific parts of a cluster: join authentication, the deploy controller, and the member controller, which
 * removes a server from etcd when its Node is annotated or deleted. @see
 * https://github.com/k3s-io/k3s/blob/master/pkg/etcd/member_controller.go
 */
export function k3sControl(seams: K3sContext): K3sControl {
  const { api, controllers } = seams
  const nodes = () => api.kind('v1', 'Node')
  /** Members whose Node has existed. A new member registers its Node shortly after joining. */
  const registered = new Set<string>()
  controllers.add(() => {
    for (const { id, name } of seams.members()) {
      const node = api.store.get(nodes(), undefined, name)
      if (node !== undefined) registered.add(id)
      const annotations = node?.metadata.annotations ?? {}
      const asked = annotations[REMOVE] === 'true' && annotations[REMOVED] === undefined
      if (node === undefined ? !registered.has(id) : !asked) continue
      seams.removeMember(id)
      if (node === undefined) continue
      api.mutate(nodes(), node, (draft) => {
        draft.metadata.annotations = { ...draft.metadata.annotations, [REMOVED]: name }
        delete draft.metadata.labels?.[ETCD_ROLE]
      })
    }
  })
  const secrets = () => api.kind('v1', 'Secret')
  const secretName = (node: string): string => `${node}.node-password.k3s`
  /** Nodes that have existed. A node's password is deleted with it. */
  const known = new Set<string>()
  controllers.add(() => {
    for (const { metadata } of api.store.list(nodes())) known.add(metadata.name)
    for (const name of known) {
      if (api.store.get(nodes(), undefined, name) !== undefined) continue
      known.delete(name)
      if (api.store.get(secrets(), 'kube-system', secretName(name)) !== undefined)
        api.delete(secrets(), 'kube-system', secretName(name))
    }
  })
  const admit = (node: string, password: string): string | undefined => {
    const hash = Buffer.from(createHash('sha256').update(password).digest('hex')).toString('base64')
    const secret = api.store.get(secrets(), 'kube-system', secretName(node))
    if (secret === undefined)
      api.create(
        secrets(),
        'kube-system',
        { metadata: { name: secretName(node) }, data: { hash } },
        { fieldManager: 'k3s' },
      )
    else if (text(secret, 'data', 'hash') !== hash)
      return "Node password rejected, duplicate hostname or contents of '/etc/rancher/node/password' may not match server node-passwd entry, try enabling a unique node name with the --with-node-id flag"
    return undefined
  }
  const servers = new Map<string, K3sServer>()
  /** The last manifest of each object, by UID. */
  const deployed = new Map<string | undefined, string>()
  /** A restore replaces `init`, and with it the datastore. */
  let migrated: K3sInit | undefined
  return {
    admit,
    migrateToEtcd({ name, labels, annotations }) {
      migrated = seams.init
      api.mutate(nodes(), api.get(nodes(), undefined, name), ({ metadata }) => {
        metadata.labels = { ...metadata.labels, ...labels }
        metadata.annotations = { ...metadata.annotations, ...annotations }
      })
    },
    async join({ user, token, password, node: joining, critical }) {
      const { init } = seams
      // Any running server can handle the join.
      const answering = seams
        .members()
        .flatMap(({ name, running }) => (running && name !== joining.name ? (servers.get(name) ?? []) : []))
      // All nodes use the servers' network backend.
      const node = { ...joining, ownNetwork: answering[0]?.network }
      // See genUsers in pkg/daemons/control/deps/deps.go.
      if (token !== (user === 'node' ? (answering[0]?.agentToken ?? init.token) : init.token))
        return 'Error: starting kubernetes: preparing server: failed to get CA certs: https://127.0.0.1:6444/cacerts: 401 Unauthorized: token is not valid'
      const refused = admit(node.name, password)
      if (refused !== undefined) return refused
      if (critical === undefined) {
        await seams.joinAgent(node)
        return undefined
      }
      if (init.datastore !== 'etcd' && init !== migrated)
        return 'Error: cannot join a server to a cluster that has no etcd'
      if (answering.some((server) => server.critical !== critical))
        return 'starting kubernetes: preparing server: failed to validate server configuration: critical configuration value mismatch between servers'
      if (seams.members().some(({ learner }) => learner))
        return 'ETCD join failed: etcdserver: too many learner members in cluster'
      await seams.joinServer(node)
      return undefined
    },
    // An existing member starts with any settings; only joining servers are compared (k3s-io/k3s#12753).
    serves(name, started) {
      servers.set(name, started)
      seams.serves(name, started.version)
      const node = api.store.get(nodes(), undefined, name)
      if (node === undefined || started.network === undefined) return
      const backend = { [FLANNEL_BACKEND]: started.network }
      api.mutate(nodes(), node, (draft) => {
        draft.metadata.annotations = { ...draft.metadata.annotations, ...backend }
      })
    },
    deploy(manifests) {
      for (const document of manifests.flatMap((manifest) => parseAllDocuments(manifest))) {
        const object = document.toJS() as KubeObject | null
        if (object === null) continue
        const kind = api.kind(object.apiVersion, object.kind)
        const namespace = kind.namespaced ? (object.metadata.namespace ?? 'default') : undefined
        const existing = api.store.get(kind, namespace, object.metadata.name)
        if (existing === undefined) api.create(kind, namespace, object, { fieldManager: 'deploy@k3s' })
        else if (deployed.get(existing.metadata.uid) !== document.toString())
          api.mutate(kind, existing, (draft) => void (draft['spec'] = object['spec']))
        deployed.set(api.get(kind, namespace, object.metadata.name).metadata.uid, document.toString())
      }
      seams.announce()
    },
  }
}

/** The virtual IP of the kube-vip DaemonSet; `undefined` if there is none. */
export function virtualIp(api: KubeApi): string | undefined {
  for (const set of api.store.list(api.kind('apps/v1', 'DaemonSet')))
    for (const container of list(set, 'spec', 'template', 'spec', 'containers')) {
      if (!(text(container, 'image') ?? '').includes('/kube-vip:')) continue
      const entry = list(container, 'env').find((one) => text(one, 'name') === 'address')
      const address = text(entry, 'value')
      if (address !== undefined) return address
    }
  return undefined
}
