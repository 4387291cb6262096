import type { StepId, StepKind } from '../model/step.ts'

const WORDS: { readonly [K in StepKind]: readonly [doing: string, done: string] } = {
  'fetch-image': ['downloading an image', 'image downloaded'],
  'create-vm': ['being created', 'created'],
  'resize-vm': ['being resized', 'resized'],
  'attach-disks': ['getting further disks', 'has its further disks'],
  'start-vm': ['starting', 'switched on'],
  'destroy-vm': ['being destroyed', 'destroyed'],
  'await-host': ['booting', 'booted'],
  'prepare-host': ['being prepared', 'prepared'],
  'mount-disks': ['mounting further disks', 'further disks mounted'],
  'update-packages': ['getting updates of its system', 'system updated'],
  'init-control-plane': ['starting the control plane', 'control plane started'],
  'join-node': ['joining', 'joined'],
  'init-k3s': ['starting the control plane', 'control plane started'],
  'join-tailnet': ['joining the tailnet', 'joined the tailnet'],
  'join-k3s': ['joining', 'joined'],
  'upgrade-node': ['upgrading Kubernetes', 'Kubernetes upgraded'],
  'uncordon-node': ['coming back', 'takes pods again'],
  'drain-node': ['draining', 'drained'],
  'remove-node': ['leaving the cluster', 'left the cluster'],
  'label-node': ['getting labels and taints', 'labels and taints set'],
  'snapshot-etcd': ['being backed up', 'backed up'],
  'renew-certificates': ['renewing its certificates', 'certificates renewed'],
  'update-kube-vip': ['getting another kube-vip', 'kube-vip changed'],
  'apply-component': ['being installed', 'installed'],
  'remove-component': ['being removed', 'removed'],
  'register-deploy-key': ['getting its deploy key', 'read-only deploy key registered'],
  'install-engine': ['being installed', 'installed'],
  'point-engine': ['being pointed at the repository', 'follows the repository'],
  'reset-host': ['being given back', 'given back'],
  'remove-deploy-key': ['losing its deploy key', 'deploy key removed'],
  'await-cluster': ['waiting for everything to be ready', 'everything ready'],
}

/** `create-vm/w-2` → `{ target: 'w-2', doing: 'being created', done: 'created' }`. */
export function stepLabels(id: StepId): { readonly target: string; readonly doing: string; readonly done: string } {
  const slash = id.indexOf('/')
  const kind = slash < 0 ? id : id.slice(0, slash)
  const target = slash < 0 ? '' : id.slice(slash + 1)
  if (kind === 'fetch-image') {
    const [, node = '', , ...file] = target.split(':')
    return { target: file.join(':'), doing: `being downloaded to ${node}`, done: `downloaded to ${node}` }
  }
  const [doing, done] = Object.hasOwn(WORDS, kind) ? WORDS[kind as StepKind] : [kind, `${kind} done`]
  return { target, doing, done }
}
