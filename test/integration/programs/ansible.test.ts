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

/** The variables of each host, as the import and Ansible read them. */
function readBoth(files: Readonly<Record<string, string>>, inventory: string) {
  const { directory, listing } = list(Object.entries(files), inventory)
  const { nodes } = readNodes(readInventoryFiles(join(directory, inventory)).files)
  const imported = Object.fromEntries(nodes.map(({ name, variables }) => [name, Object.fromEntries(variables)]))
  return { imported, ansible: listing._meta.hostvars }
}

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
  const { imported, ansible } = readBoth(files, 'hosts.ini')
  expect(imported).toEqual(ansible)
})

test('the import reads INI values as Ansible does', () => {
  const values = String.raw`1.30 | -5 | +5 | 0x1F | 0o17 | 010 | 00 | 1_000 | 1e3 | 1e-3 | .5 | 1.2.3 | v1 | true | yes | None | False |
    [1, 'a', [True],] | [a, b] | [true] | {'a': {"b": None}} | {a: 1} | (1, 2) | (1) | () | 1,2 | a,b | 1),(2 | "a" # c | 7 # c | a # c | # c |
    'it\'s' | "a\tb\.c" | r'a\tb' | u'a' | "open | 'a' b | 10.0.0.0/16 | 500m | 2Gi | 1-2 | a=b | 1; | `
  const lines = values.split('|').map((value, i) => `v${i}=${value.trim()}\n`)
  const host = String.raw`cp a="[1, 2]" b='"7"' c="7" d=x#y`
  const { imported, ansible } = readBoth(
    { hosts: `[kube_control_plane]\r\n${host}\r\n[all:vars]\n${lines.join('')}` },
    'hosts',
  )
  expect(imported).toEqual(ansible)
})

test('the import chooses variable files and orders groups as Ansible does', () => {
  const files = {
    'hosts.yml': `cp.example.org
w[y:B]:2200
[kube_control_plane]
cp.example.org:2222
[kube_node]
w[y:B]
[a]
wz
[a:vars]
ansible_group_priority=5
[b]
wz
`,
    'group_vars/all/a/z.yml': 'order: directory\n',
    'group_vars/all/a.yml': 'order: file\nn: y\nexponent: 1e3\noctal: [010, 08]\nswitch: off\n',
    'group_vars/all/old.d/x.yml': 'skipped: 1\n',
    'group_vars/all.yml': 'shadowed: 1\n',
    'group_vars/ungrouped.yml': 'ungrouped: 1\n',
    'group_vars/a.yml': 'winner: a\n',
    'group_vars/a.yaml': 'winner: shadowed\n',
    'group_vars/b.json': '{ "winner": "b", "json": 1 }',
    'group_vars/README': 'Not: [YAML\n',
    'host_vars/cp.example.org': 'dotted: 1\n',
  }
  const { imported, ansible } = readBoth(files, 'hosts.yml')
  expect(imported).toEqual(ansible)
})

test('the import merges the files of a directory as Ansible does', () => {
  const files = {
    'lab/01-nodes.yml': `all:
  children:
    kube_control_plane:
      hosts:
        cp: { a: child }
    kube_node:
      hosts: w1
  hosts:
    cp: { a: parent, b: first }
  vars: &shared { c: 1 }
etcd:
  vars: { <<: *shared, d: 2 }
  children: kube_control_plane
`,
    'lab/02-more': '[kube_node]\nw2\n[kube_control_plane]\ncp b=second\n[etcd:vars]\nc=3\n',
    'lab/02-more.bak': '[kube_node]\nretired\n',
    'lab/racks/top.json': '{ "kube_node": { "hosts": { "w3": { "e": true } } } }',
    'lab/group_vars/kube_node.yml': 'f: node\n',
  }
  const { imported, ansible } = readBoth(files, 'lab')
  expect(imported).toEqual(ansible)
})
