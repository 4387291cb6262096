import { hex } from '../../random.ts'
import type { SimHost } from '../host.ts'
import type { CommandResult } from '../script.ts'
import { err, out, parseFlags } from '../program.ts'

const MANIFESTS = '/var/lib/rancher/k3s/server/manifests'

interface Container {
  readonly id: string
  readonly bootId: string
  /** kube-vip reads its kubeconfig once, at startup. */
  readonly kubeconfig: string
}

const containers = new WeakMap<SimHost, Container>()

/** The container of kube-vip's DaemonSet on a server. It survives a restart of K3s (`KillMode=process`), but no reboot. */
export function kubeVipContainer(host: SimHost): Container | undefined {
  const container = containers.get(host)
  return container?.bootId === host.bootId ? container : undefined
}

/** The kubelet starts the container if a manifest asks for it and it is not running. */
export function syncKubeVip(host: SimHost): void {
  const desired = host.disk
    .names(MANIFESTS)
    .some((name) => host.disk.text(`${MANIFESTS}/${name}`)?.includes('/kube-vip:'))
  if (!desired || kubeVipContainer(host) !== undefined) return
  const kubeconfig = host.disk.text('/etc/rancher/k3s/k3s.yaml') ?? ''
  containers.set(host, { id: hex(host.world.random, 64), bootId: host.bootId, kubeconfig })
}

/** `k3s crictl ps -q` and `stop`; kube-vip is the only container. */
export function k3sCrictl(host: SimHost, words: readonly string[]): CommandResult {
  if (host.unit('k3s')?.active !== true)
    return err('FATA[0000] dial unix /run/k3s/containerd/containerd.sock: connect: connection refused\n')
  const { rest, values } = parseFlags(words, ['--name', '--state', '--timeout'])
  const [verb, id] = rest
  const container = kubeVipContainer(host)
  if (verb === 'ps') {
    const matches = new RegExp(values.get('--name')?.[0] ?? '').test('kube-vip')
    return out(container !== undefined && matches ? `${container.id}\n` : '')
  }
  if (verb !== 'stop') return err(`the simulator has no k3s crictl ${verb ?? ''}\n`)
  if (container === undefined || container.id !== id) return err(`FATA[0000] container ${id ?? ''} not found\n`)
  containers.delete(host)
  host.mutated('k3s crictl stop kube-vip')
  syncKubeVip(host)
  return out(`${id}\n`)
}
