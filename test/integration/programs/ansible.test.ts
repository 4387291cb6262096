import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readInventoryFiles } from '../../../src/cli/workspace/ansible-inventory.ts'
import { exportKubespray } from '../../../src/core/kubespray/export.ts'
import { readNodes } from '../../../src/core/kubespray/nodes.ts'
import { example, parse } from '../../unit/core/spec/home.ts'
import { program } from './program.ts'
import { builtSpec } from '../../../src/core/spec/built-spec.ts'

interface Listing {
  readonly _meta: { readonly hostvars: Readonly<Record<string, Readonly<Record<string, unknown>>>> }
}

/** Writes the files, and returns their directory and what `ansible-inventory --list` prints for them. */
function list(files: Iterable<readonly [string, string]>, inventory: string) {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-ansible-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  for (const [path, text] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text)
  }
  const { status, stdout, stderr } = spawnSync(program('ansible-inventory'), ['-i', inventory, '--list'], {
    cwd: directory,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], HOME: directory, LC_ALL: 'C.UTF-8', ANSIBLE_INVENTORY_UNPARSED_FAILED: 'true' },
  })
  expect([status, stderr]).toEqual([0, ''])
  return { directory, listing: JSON.parse(stdout) as Listing }
}

const { path, text } = example('c-kubespray-hosts')
const spec = parse(text, path).spec!

test('Ansible reads the groups and variables of an exported cluster', () => {
  const { listing } = list(exportKubespray(builtSpec(spec), 'v2.31.0').files, 'hosts.yaml')
  expect(listing).toMatchObject({
    kube_control_plane: { hosts: ['cp-1'] },
    etcd: { hosts: ['cp-1'] },
    kube_node: { hosts: ['cpu-1', 'gpu-a', 'gpu-b'] },
  })
  expect(listing._meta.hostvars['gpu-a']).toMatchObject({
    ansible_host: '192.168.30.31',
    ansible_user: 'debian',
    kube_version: '1.35.4',
    calico_mtu: 1440,
    containerd_storage_dir: '/var/lib/containerd',
    enable_nodelocaldns: true,
    node_labels: { 'inference-ready': 'true' },
    node_taints: ['nvidia.com/gpu=present:NoSchedule'],
  })
})

test('Ansible treats text that looks like Jinja as data', () => {
  // Validation rejects such a label. The export must not depend on that.
  const machines = spec.machines.map((machine) => ({ ...machine, labels: { note: '{{ 6 * 7 }}' } }))
  const { listing } = list(exportKubespray({ ...builtSpec(spec), machines }, 'v2.31.0').files, 'hosts.yaml')
  expect(listing._meta.hostvars['cp-1']?.['node_labels']).toEqual({ note: { __ansible_unsafe: '{{ 6 * 7 }}' } })
})

test('the import resolves ranges, quoting and precedence as Ansible does', () => {
  const files = {
    'hosts.ini': `
[kube_control_plane]
cp[01:03:2] a=host number=7 text="two words" map='{"k": "v"}' # comment
[kube_node]
w-[a:b]:2222 on=True
[gpu]
w-b
[kube_node:children]
gpu
[k8s_cluster:children]
kube_control_plane
kube_node
[gpu:vars]
b=inline
e = 'quoted'
[all:vars]
e=all
`,
    'group_vars/all.yml': 'a: all\nb: all\nc: all\nd: all\nflag: yes\n',
    'group_vars/k8s_cluster/1.yml': 'c: first\nd: cluster\n',
    'group_vars/k8s_cluster/2/nested.yaml': 'c: second\n',
    'group_vars/gpu.yml': 'd: gpu\n',
    'group_vars/kube_node.yml': 'd: node\n',
    'host_vars/cp03/main.yml': 'a: file\n',
  }
  const { directory, listing } = list(Object.entries(files), 'hosts.ini')
  const { nodes } = readNodes(readInventoryFiles(directory).files)
  expect(Object.fromEntries(nodes.map(({ name, variables }) => [name, Object.fromEntries(variables)]))).toEqual(
    listing._meta.hostvars,
  )
})
