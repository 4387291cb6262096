import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { importKubespray } from '../../../src/core/kubespray/import.ts'
import { example, parse } from '../core/spec/home.ts'
import { slipway, temporaryRepository } from './console.ts'

const C = example('c-kubespray-hosts').text.replace('name: c-kubespray-hosts', 'name: lab')
const FILE = 'clusters/lab/cluster.yaml'
const ONE_HOST = '[kube_control_plane]\ncp ip=10.0.0.1\n'

function repository(files: Readonly<Record<string, string>>) {
  const made = temporaryRepository()
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(made.folder, path)), { recursive: true })
    writeFileSync(join(made.folder, path), text)
  }
  return { ...made, read: (path: string) => readFileSync(join(made.folder, path), 'utf8') }
}

function convert(text: string, variables: Readonly<Record<string, string>> = {}, path = 'hosts') {
  const files = { inventories: [{ path, text }], variables: new Map(Object.entries(variables)) }
  const result = importKubespray(files, { name: 'lab', engine: 'flux', login: () => undefined })
  const { spec } = parseYaml(result.text) as { spec: { machines: Record<string, unknown>[] } }
  return { ...result, spec, statuses: Object.fromEntries(result.variables.map(({ name, status }) => [name, status])) }
}

test.each([
  ['example C', C],
  [
    'kube-vip, IP-in-IP and gates by component',
    C.replace(
      'nodePrefix: 24',
      'nodePrefix: 25\n    proxyMode: nftables\n    featureGates: { ContextualLogging: false }\n    scheduler: { featureGates: { ComponentFlagz: true } }',
    )
      .replace('maxPods: 110', 'maxPods: 90\n      readOnlyPort: true')
      .replace('encapsulation: VXLAN', 'encapsulation: IPIP')
      .replace('  network:', '  endpoint: { address: 192.168.30.10, certSANs: [k8s.example.org] }\n  network:')
      .replace('labels: { workload-type: general }', "port: 2222\n      taints: ['spot:PreferNoSchedule']"),
  ],
])('%s survives an export and an import', async (_, text) => {
  using repo = repository({ [FILE]: text })
  const exported = await slipway(repo.folder, ['export', 'kubespray', '--json'])
  expect(exported.json).toMatchObject([{ omitted: expect.arrayContaining(['gitops', 'components.metallb']) }])
  const imported = await slipway(repo.folder, [
    'import',
    'kubespray',
    'inventory/lab',
    '--name',
    'copy',
    '--host-keys',
    'inventory/lab/known_hosts',
    '--json',
  ])
  expect(imported.json).toMatchObject([{ problems: [], notes: [] }])
  expect(imported.out).not.toContain('unsupported')
  const [before, after] = [FILE, 'clusters/copy/cluster.yaml'].map((file) => {
    const { kubernetes, network, endpoint, machines, components } = parse(repo.read(file), file).spec!
    const withoutGpus = machines.map(({ gpus: _gpus, ...machine }) => machine)
    return { kubernetes, network, endpoint, machines: withoutGpus, metrics: components['metrics-server'] }
  })
  expect(after).toEqual(before)
})

describe('export', () => {
  test.each([
    ['an unknown release', C, ['--release', 'v2.9.0']],
    ['a release without the Kubernetes version', C, ['--release', 'v2.30.0']],
    ['a patch without a checksum', C.replace('1.35.4', '1.35.7'), []],
  ])('refuses %s', async (_, text, options) => {
    using repo = repository({ [FILE]: text })
    const { status, err } = await slipway(repo.folder, ['export', 'kubespray', ...options])
    expect([status, err]).toEqual([1, expect.stringContaining('compat.kubespray')])
    expect(existsSync(join(repo.folder, 'inventory'))).toBe(false)
  })

  test("sets strict ARP for kube-vip with Cilium, which Kubespray's check requires", async () => {
    const machine = (n: number) =>
      `    - { name: cp-${n}, role: control-plane, host: 192.0.2.1${n}, hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VV${'hij'[n]} }\n`
    using repo = repository({
      [FILE]: `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { distribution: kubeadm, version: "1.35" }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { kind: cilium } }
  endpoint: { address: 192.0.2.9 }
  gitops: none
  machines:
${[0, 1, 2].map(machine).join('')}`,
    })
    expect(await slipway(repo.folder, ['export', 'kubespray'])).toMatchObject({ status: 0 })
    expect(repo.read('inventory/lab/group_vars/k8s_cluster/k8s-cluster.yml')).toContain('kube_proxy_strict_arp: true')
  })

  test('does not write into a directory that has files', async () => {
    using repo = repository({ [FILE]: C, 'inventory/lab/hosts.yaml': 'mine' })
    expect((await slipway(repo.folder, ['export', 'kubespray'])).status).toBe(1)
    expect(repo.read('inventory/lab/hosts.yaml')).toBe('mine')
  })
})

describe('import', () => {
  test('does not overwrite a cluster file', async () => {
    using repo = repository({ [FILE]: 'mine', 'lab/hosts.ini': ONE_HOST })
    expect((await slipway(repo.folder, ['import', 'kubespray', 'lab'])).status).toBe(1)
    expect(repo.read(FILE)).toBe('mine')
  })

  test('reads variable files and directories, lists the edits that remain, and prints no value', async () => {
    using repo = repository({
      'lab/inventory.ini': `${ONE_HOST}[all:vars]\nansible_become_pass=hunter2\n`,
      'lab/group_vars/all': 'kube_version: v1.28.0\n',
      'lab/group_vars/k8s_cluster/net/calico.yml': 'calico_mtu: 1440\n',
      'lab/group_vars/k8s_cluster/net/calico.yml.orig': 'calico_mtu: 9000\n',
      'lab/host_vars/cp/vault.yml': '$ANSIBLE_VAULT;1.1;AES256\n3132\n',
      keys: '',
    })
    const { status, out } = await slipway(repo.folder, ['import', 'kubespray', 'lab', '--host-keys', 'keys'])
    expect(status).toBe(0)
    for (const text of ['spec.unknown-version', 'spec.host-key-missing', 'vault.yml is encrypted'])
      expect(out).toContain(text)
    expect(out + repo.read(FILE)).not.toContain('hunter2')
    expect(repo.read(FILE)).toContain('mtu: 1440')
  })

  test('takes no credential and no other cluster in the directory for hosts, and names a skipped .ini', async () => {
    using repo = repository({
      'lab/nodes.yml': 'kube_control_plane:\n  hosts: cp\n',
      'lab/inventory.ini': '[kube_control_plane]\nsample\n',
      'lab/credentials/kubeadm_certificate_key.creds': 'hunter2\n',
      'lab/old/hosts': '[kube_node]\nretired\n',
      'lab/old/group_vars/all.yml': '',
    })
    const { out } = await slipway(repo.folder, ['import', 'kubespray', 'lab'])
    expect(out).toContain('inventory.ini was not read')
    expect(repo.read(FILE)).toContain('name: cp')
    expect(out + repo.read(FILE)).not.toMatch(/hunter2|sample|retired/)
  })

  test.each([
    ['more.yml', 'all: { vars: { ansible_user: ada } }\n'],
    ['more.yml', "'all':\n  'vars':\n    ansible_user: ada\n"],
    ['more.yml', '\uFEFFall: &all\r\n  # logins\r\n  vars:\r\n    ansible_user: ada\r\n'],
    ['more', 'cp\tansible_user=ada\n'],
  ])('merges %s with %j from the directory', async (name, text) => {
    using repo = repository({ 'lab/hosts': ONE_HOST, [`lab/${name}`]: text })
    await slipway(repo.folder, ['import', 'kubespray', 'lab'])
    expect(repo.read(FILE)).toContain('user: ada')
  })

  test("Kubespray's own groups do not outrank the user's", () => {
    const variables = { 'group_vars/kube_node.yml': 'ansible_user: a\n', 'group_vars/pis.yml': 'ansible_user: b\n' }
    expect(convert(`${ONE_HOST}[kube_node]\nw\n[pis]\nw\n`, variables).spec.machines[1]).toMatchObject({ user: 'b' })
  })

  test('classifies each variable, and evaluates no Jinja', () => {
    const { statuses, text } = convert(ONE_HOST, {
      'group_vars/all.yml': `
kube_pods_subnet: "{{ lookup('env', 'PODS') }}"
enable_nodelocaldns: no
dns_domain: "{{ cluster_name }}"
cluster_name: lab.local
ndots: 2
ingress_nginx_enabled: true
kube_ovn_enable_lb: true
kubernetes_audit: true
ansible_user: !vault |
  $ANSIBLE_VAULT;1.1;AES256
  3132
`,
    })
    expect(statuses).toEqual({
      ip: 'imported',
      kube_pods_subnet: 'unsupported',
      enable_nodelocaldns: 'imported',
      dns_domain: 'default',
      cluster_name: 'imported',
      ndots: 'default',
      ingress_nginx_enabled: 'obsolete',
      kube_ovn_enable_lb: 'obsolete',
      kubernetes_audit: 'unsupported',
      ansible_user: 'unsupported',
    })
    expect(text).not.toMatch(/\{\{|VAULT/)
    expect(text).toContain('dnsDomain: lab.local')
  })

  test('reports a cluster-wide variable that differs between nodes', () => {
    const { statuses } = convert(`${ONE_HOST}[kube_node]\nw ip=10.0.0.2 kubelet_max_pods=50\n`)
    expect(statuses['kubelet_max_pods']).toBe('unsupported')
  })

  test.each([
    '[kube-master]\n10.0.0.[1:3:2]\n[kube-node]\nw[08:09]-[a:b]:2222 # workers\n',
    'kube_control_plane:\n  hosts:\n    10.0.0.[1:3:2]:\nkube_node:\n  hosts:\n    w[08:09]-[a:b]:2222:\n',
  ])('expands host ranges in %j', (text) => {
    expect(convert(text).spec.machines.map(({ host, role, port }) => [host, role, port])).toEqual([
      ...['10.0.0.1', '10.0.0.3'].map((host) => [host, 'control-plane', undefined]),
      ...['w08-a', 'w08-b', 'w09-a', 'w09-b'].map((host) => [host, 'worker', 2222]),
    ])
  })

  test.each([
    ['no control plane', '[kube_node]\nw\n'],
    ['an open quotation', `${ONE_HOST}w a="b\n`],
    ['a token that is not a variable', `${ONE_HOST}w b\n`],
    ['a range that is too long', `${ONE_HOST}w[1:9999999999]\n`],
    ['a backward range', `${ONE_HOST}w[3:1]\n`],
    ['a cycle of groups', `${ONE_HOST}[a:children]\nb\n[b:children]\na\n`],
    ['variables of a misspelled group', `${ONE_HOST}[kube_nodes:vars]\na=1\n`],
    ['a misspelled child', `${ONE_HOST}[kube_node:children]\nworkers\n`],
    ['a range with unequal ends', `${ONE_HOST}w[01:3]\n`],
    ['a script', `#!/bin/sh\n${ONE_HOST}`],
    ['a plugin', 'plugin: community.general.proxmox\nkube_control_plane: { hosts: cp }\n'],
    ['invalid YAML', 'all:\n  hosts: [\n'],
    ['a circular alias', 'all:\n  children: &a\n    b: { children: *a }\n'],
  ])('rejects an inventory with %s', (_, text) => {
    expect(() => convert(text)).toThrow(expect.objectContaining({ code: 'kubespray.inventory' }))
  })
})
