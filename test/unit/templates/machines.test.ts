import { describe, expect, test } from 'vitest'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { KubeadmDocument } from '../../../src/core/model/steps/kubeadm.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { homeSpec, k3sOf, vm } from '../core/plan-spec.ts'
import { base, cilium, kubeadm, single } from './kubeadm-specs.ts'

function document(spec: BuiltSpec, machine: string, kind: string): KubeadmDocument {
  const found = machinesOf(spec).kubeadm[machine]?.config.find((each) => each.kind === kind)
  if (found === undefined) throw new Error(`${machine} has no ${kind}`)
  return found
}

describe('kubeadm documents', () => {
  test('init carries the exact version, the endpoint and the networks', () => {
    expect(document(base, 'cp-1', 'ClusterConfiguration')).toMatchObject({
      kubernetesVersion: 'v1.36.3',
      controlPlaneEndpoint: '10.4.0.11:6443',
      networking: { podSubnet: '10.244.0.0/16', serviceSubnet: '10.96.0.0/16' },
      apiServer: { certSANs: ['10.4.0.11'] },
    })
    expect(document(cilium, 'cp-1', 'ClusterConfiguration')).toMatchObject({
      apiServer: { certSANs: ['api.home.example', '100.64.0.1', '10.4.0.11', '10.4.0.12'] },
    })
    expect(machinesOf(base).kubeadm['cp-1']?.config.map(({ kind }) => kind)).toEqual([
      'InitConfiguration',
      'ClusterConfiguration',
      'KubeletConfiguration',
      'KubeProxyConfiguration',
    ])
  })

  test('Cilium disables kube-proxy, also for upgrades', () => {
    expect(document(cilium, 'cp-1', 'InitConfiguration')['skipPhases']).toEqual(['addon/kube-proxy'])
    expect(document(cilium, 'cp-1', 'ClusterConfiguration')['proxy']).toEqual({ disabled: true })
    expect(machinesOf(cilium).kubeadm['cp-1']?.config.some(({ kind }) => kind === 'KubeProxyConfiguration')).toBe(false)
  })

  test('control planes are tainted only if there are workers', () => {
    expect(document(single, 'cp-1', 'InitConfiguration')['nodeRegistration']).toMatchObject({ taints: [] })
    expect(document(base, 'cp-1', 'InitConfiguration')['nodeRegistration']).toMatchObject({
      taints: [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }],
    })
    expect(document(cilium, 'gpu-1', 'JoinConfiguration')['nodeRegistration']).toMatchObject({
      taints: [{ key: 'nvidia.com/gpu', value: 'present', effect: 'NoSchedule' }],
    })
  })

  test('every node gets its name, address and runtime', () => {
    for (const [name, { config }] of Object.entries(machinesOf(cilium).kubeadm)) {
      const address = cilium.machines.find((machine) => machine.name === name)?.address
      expect(config[0]?.['nodeRegistration']).toMatchObject({
        name,
        criSocket: 'unix:///run/containerd/containerd.sock',
        kubeletExtraArgs: [{ name: 'node-ip', value: address }],
      })
    }
  })

  test('only a joining control plane has a local API endpoint', () => {
    expect(document(cilium, 'cp-2', 'JoinConfiguration')['controlPlane']).toEqual({
      localAPIEndpoint: { advertiseAddress: '10.4.0.12', bindPort: 6443 },
    })
    expect(document(cilium, 'w-1', 'JoinConfiguration')['controlPlane']).toBeUndefined()
  })
})

describe('recipes', () => {
  const recipe = (spec: BuiltSpec, machine: string) => {
    const found = machinesOf(spec).recipes[machine]
    if (found === undefined) throw new Error(`no recipe for ${machine}`)
    return found
  }

  test('pin and hold Kubernetes and the runtime', () => {
    expect(recipe(base, 'w-1').packages.filter(({ hold }) => hold)).toEqual([
      { name: 'containerd.io', version: '2.3.*', hold: true },
      { name: 'kubeadm', version: '1.36.3-*', hold: true },
      { name: 'kubectl', version: '1.36.3-*', hold: true },
      { name: 'kubelet', version: '1.36.3-*', hold: true },
    ])
    const exact = homeSpec({ kubernetes: { ...kubeadm, runtime: { kind: 'containerd' as const, version: '2.2.4' } } })
    expect(recipe(exact, 'w-1').packages.find(({ name }) => name === 'containerd.io')?.version).toBe('2.2.4-*')
  })

  test("add the spec's packages once, without overriding pinned ones", () => {
    const names = (of: BuiltSpec): readonly string[] => recipe(of, 'w-1').packages.map(({ name }) => name)
    const packages = ['open-iscsi', 'socat', 'kubelet']
    const more = homeSpec({ kubernetes: { ...kubeadm, packages } })
    expect(names(more).toSorted()).toEqual([...names(base), 'open-iscsi'].toSorted())
    expect(recipe(more, 'w-1').packages).toEqual(expect.arrayContaining([...recipe(base, 'w-1').packages]))
    const k3s = homeSpec({ kubernetes: k3sOf('1.36.4', { packages: ['open-iscsi', 'curl'] }) })
    expect(names(k3s)).toEqual(['ca-certificates', 'chrony', 'curl', 'iptables', 'open-iscsi', 'qemu-guest-agent'])
  })

  test("use the spec's package mirrors", () => {
    expect(recipe(base, 'w-1').repositories.map(({ line }) => line)).toEqual([
      'https://download.docker.com/linux/$os $codename stable',
      'https://pkgs.k8s.io/core:/stable:/v1.36/deb/ /',
    ])
    const packages = {
      'https://pkgs.k8s.io': 'http://10.4.0.5/k8s',
      'https://download.docker.com/': 'http://10.4.0.5/docker/',
    }
    const mirrored = homeSpec({ mirrors: { ...base.mirrors, packages } })
    expect(recipe(mirrored, 'w-1').repositories.map(({ line, keyUrl }) => [line, keyUrl])).toEqual([
      ['http://10.4.0.5/docker/linux/$os $codename stable', 'http://10.4.0.5/docker/linux/$os/gpg'],
      ['http://10.4.0.5/k8s/core:/stable:/v1.36/deb/ /', 'http://10.4.0.5/k8s/core:/stable:/v1.36/deb/Release.key'],
    ])
  })

  test("write containerd's whole configuration and its registry mirrors", async () => {
    const mirrors = { ...base.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000' } }
    const files = recipe(homeSpec({ mirrors }), 'w-1').files
    await expect(files.map(({ path, content }) => `## ${path}\n${content}`).join('\n')).toMatchFileSnapshot(
      '../../golden/machines/containerd.txt',
    )
    const old = homeSpec({
      kubernetes: { ...kubeadm, version: '1.35.4', runtime: { kind: 'containerd' as const, version: '1.7.28' } },
    })
    expect(recipe(old, 'w-1').files[0]?.content).toContain('version = 2')
  })

  test('open the ports that the role and the CNI need, to the right sources', () => {
    const ports = (machine: string, spec = cilium) => {
      const { firewall } = recipe(spec, machine)
      return firewall.kind === 'none'
        ? []
        : firewall.rules.map((rule) =>
            'ports' in rule ? `${rule.ports}/${rule.protocol}` : 'mark' in rule ? rule.mark : `ip/${rule.ipProtocol}`,
          )
    }
    expect(recipe(base, 'w-1').firewall).toEqual({ kind: 'none' })
    expect(ports('cp-1')).toEqual(
      expect.arrayContaining(['22/tcp', '6443/tcp', '2379-2380/tcp', '51871/udp', '8472/udp']),
    )
    expect(ports('w-1')).toEqual(expect.arrayContaining(['80/tcp', '443/tcp', '30000-32767/tcp']))
    expect(ports('w-1')).not.toContain('6443/tcp')
    expect(ports('w-1')).not.toContain('2379-2380/tcp')
    // Cilium's mark for proxied traffic. Without this rule, no Gateway or Ingress responds.
    expect(ports('w-1')).toContain('0x200/0xf00')
    const metallb = { version: '0.16.1', addresses: ['10.4.0.200-10.4.0.220'] }
    const announced = { ...cilium, components: { ...cilium.components, metallb } }
    expect(ports('w-1', announced)).toEqual([...ports('w-1'), '7946/tcp', '7946/udp'])
  })

  test('let the Hubble relay pod reach its own node', () => {
    const { firewall } = recipe(cilium, 'w-1')
    const rules = firewall.kind === 'none' ? [] : firewall.rules
    expect(rules.find((rule) => 'ports' in rule && rule.ports === '4244')).toMatchObject({
      from: expect.arrayContaining([base.network.pods]),
    })
  })

  test('do not change when another machine joins in the same subnet', () => {
    const joined = { ...cilium, machines: [...cilium.machines, vm('w-9', { vmid: 429, address: '10.4.0.99' })] }
    expect(recipe(joined, 'w-1')).toEqual(recipe(cilium, 'w-1'))
    const { firewall } = recipe(cilium, 'w-1')
    const sources = firewall.kind === 'none' ? [] : firewall.rules.flatMap((rule) => ('from' in rule ? rule.from : []))
    expect(new Set(sources)).toEqual(new Set(['10.4.0.0/24', '10.4.0.31/32', '10.244.0.0/16']))
  })

  test("configure CRI-O's packages, socket, mirrors and pause image", () => {
    const crio = homeSpec({
      kubernetes: { ...kubeadm, runtime: { kind: 'crio' as const } },
      mirrors: { ...base.mirrors, containerImages: { 'docker.io': 'http://10.4.0.5:5000/hub/' } },
    })
    const made = recipe(crio, 'w-1')
    expect(made.repositories.map(({ name, line }) => [name, line])).toEqual([
      ['cri-o', 'https://download.opensuse.org/repositories/isv:/cri-o:/stable:/v1.36/deb/ /'],
      ['kubernetes', 'https://pkgs.k8s.io/core:/stable:/v1.36/deb/ /'],
    ])
    expect(made.packages.filter(({ name }) => /^(cri-o|containerd)/.test(name))).toEqual([
      { name: 'cri-o', version: '1.36.*', hold: true },
    ])
    expect(made.services).toContainEqual({ unit: 'crio.service', state: 'enabled' })
    const file = (path: string) => made.files.find((one) => one.path === path)?.content
    expect(file('/etc/crio/crio.conf.d/50-slipway.conf')).toContain('cgroup_manager = "systemd"')
    expect(file('/etc/crio/crio.conf.d/50-slipway.conf')).toContain('pause_image = "registry.k8s.io/pause:3.10.2"')
    expect(file('/etc/containers/registries.conf.d/50-slipway.conf')).toContain(
      'location = "10.4.0.5:5000/hub"\ninsecure = true',
    )
    expect(document(crio, 'cp-1', 'InitConfiguration')['nodeRegistration']).toMatchObject({
      criSocket: 'unix:///var/run/crio/crio.sock',
    })
    expect(document(crio, 'w-1', 'JoinConfiguration')['nodeRegistration']).toMatchObject({
      criSocket: 'unix:///var/run/crio/crio.sock',
    })
  })

  test('put kube-vip on every control plane and on no worker', () => {
    const kept = homeSpec({ endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] } })
    const files = (name: string) => machinesOf(kept).kubeadm[name]?.files.map(({ path }) => path)
    expect(files('cp-1')).toEqual(['/etc/kubernetes/manifests/kube-vip.yaml'])
    expect(files('w-1')).toEqual([])
    expect(machinesOf(kept).kubeadm['cp-1']?.files[0]?.content).toContain('value: 10.4.0.10')
  })
})
