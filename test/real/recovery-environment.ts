import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machinesDirectory } from '../../lab/machines-directory.ts'
import { openNetwork } from '../../lab/network.ts'
import { scaledClock } from '../../sim/clock.ts'
import { simGithub } from '../../sim/github/server.ts'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'
import { nspawnMachines } from '../../sim/proxmox/nspawn-machines.ts'
import { simProxmox } from '../../sim/proxmox/proxmox.ts'
import type { RecoveryWorld } from '../support/recovery-story.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { mirrorsOf, openFluxSite } from './flux-site.ts'

const KUBERNETES = '1.36.3'
/** Speeds up only the hypervisor's own tasks. The machines run in real time. */
const HYPERVISOR_SPEED = 60
/** Where Slipway, kubeadm and apt write. Logs and the data of etcd and containerd change all the time. */
const HOST_PATHS = '/etc /home /root /opt /usr/local /var/lib/slipway /var/lib/dpkg/status /var/lib/kubelet/config.yaml'
const ROOT_PATH = 'export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Real Debian machines, kubeadm and Flux, and no app or runner yet. Machines are inspected from their consoles. */
export async function recoveryEnvironment(): Promise<RecoveryWorld & AsyncDisposable> {
  await using parts = new AsyncDisposableStack()
  const folder = parts.adopt(realpathSync(mkdtempSync(join(tmpdir(), 'slipway-real-'))), (path) =>
    rmSync(path, { recursive: true, force: true }),
  )
  const directory = join(folder, 'user')
  mkdirSync(directory)
  const network = parts.use(await openNetwork())
  const disks = parts.use(machinesDirectory(ARTIFACT_CACHE, network, 'story')).path
  const lab = parts.use(await openFluxSite(network, join(folder, 'files'), { kubernetes: [KUBERNETES] }))
  const machines = parts.use(nspawnMachines({ network, cacheDir: ARTIFACT_CACHE, folder: disks, debian: lab.debian }))
  const proxmox = parts.use(await simProxmox({ machines, tokens: [GUIDE_TOKEN], clock: scaledClock(HYPERVISOR_SPEED) }))
  const forge = parts.use(await simGithub({ gitServer: { kind: 'openssh', address: network.gateway } }))

  const run = (name: string, script: string): Promise<string> => machines.container(name).run(`${ROOT_PATH}\n${script}`)
  const kubectl = (...argv: readonly string[]): Promise<string> =>
    run(
      'cp-1',
      `kubectl --kubeconfig /etc/kubernetes/admin.conf --cache-dir /tmp/kubectl ${argv.map((one) => `'${one}'`).join(' ')}`,
    )
  const machine = (n: number): string =>
    `    - { name: ${n === 0 ? 'cp-1, role: control-plane' : `w-${n}, role: worker`}, provider: pve, node: pve1, id: ${401 + n}, address: ${network.address(11 + n)}/24, cores: 2, memory: 4GiB, disk: 40GiB }\n`
  const opened = parts.move()
  return {
    directory,
    forge,
    proxmox,
    allow: { hosts: [network.gateway.replace(/\.\d+$/, '.0/24')], mirrors: [lab.files, lab.registry] },
    spec: (workers) => `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { distribution: kubeadm, version: ${KUBERNETES} }
  network:
    pods: 10.244.0.0/16
    services: 10.96.0.0/16
    cni: { kind: flannel, version: 0.28.9 }
  providers:
    pve:
      kind: proxmox
      connection: lab
      pool: slipway
      image: debian-12
      storage: local-lvm
      bridge: vmbr0
      gateway: ${network.gateway}
      nameservers: [${network.gateway}]
  machines:
${Array.from({ length: workers + 1 }, (_, n) => machine(n)).join('')}  gitops: { engine: flux, secrets: { sops: true } }
${mirrorsOf(lab)}`,
    kubectl,
    hostState: (name) => run(name, `find ${HOST_PATHS} -xdev ! -type d -printf '%p %s %m %C@\\n' | sort`),
    diagnostics: async () =>
      `${await kubectl('get', 'nodes,pods', '--all-namespaces', '--output=wide')}\n${machines.container('cp-1').console().slice(-1_500)}`,
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  }
}
