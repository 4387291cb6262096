import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { digest } from '../../../src/core/base/canonical.ts'
import { valueAt } from '../../../src/core/base/records.ts'
import { type Facts, noFacts } from '../../../src/core/model/facts.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, k3sOf, planOf } from '../core/plan-spec.ts'

interface Container {
  readonly name: string
  readonly command?: readonly string[]
  readonly env?: readonly { readonly name: string; readonly value?: string }[]
  readonly volumeMounts?: readonly { readonly mountPath: string }[]
  readonly args?: readonly string[]
}

const home = homeSpec()
const running = applied(planOf(home), noFacts('home'))

function podOf(spec: BuiltSpec): { readonly init: readonly Container[]; readonly main: Container } {
  const { source } = blueprint(spec).components.find(({ name }) => name === 'flannel')!
  const daemonSet = source.from === 'objects' ? source.objects.find(({ kind }) => kind === 'DaemonSet') : undefined
  const pod = valueAt(daemonSet, 'spec', 'template', 'spec') as Record<string, readonly Container[]>
  return { init: pod['initContainers']!, main: pod['containers']![0]! }
}

function patched(pod: object): BuiltSpec {
  const values = { 'DaemonSet/kube-flannel-ds': { spec: { template: { spec: pod } } } }
  return { ...home, network: { ...home.network, cni: { ...home.network.cni, values } } }
}

const apiOf = (spec: BuiltSpec) => podOf(spec).main.env?.filter(({ name }) => name.startsWith('KUBERNETES_SERVICE_'))

describe("Flannel's route to the API", () => {
  test.each([
    ['10.4.0.10', 6443, 'kube-vip'],
    ['api.example.org', 443, 'external'],
  ] as const)('is the endpoint %s:%d, which needs no kube-proxy', (host, port, keptBy) => {
    expect(apiOf({ ...home, endpoint: { host, port, keptBy, certSANs: [] } })).toEqual([
      { name: 'KUBERNETES_SERVICE_HOST', value: host },
      { name: 'KUBERNETES_SERVICE_PORT', value: String(port) },
    ])
  })

  test('is left to values that set it', () => {
    const env = [{ name: 'KUBERNETES_SERVICE_HOST', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } }]
    expect(apiOf(patched({ containers: [{ name: 'kube-flannel', env }] }))).toEqual(env)
  })

  test('is updated in a datastore that was restored behind another endpoint', () => {
    const moved = { ...home, endpoint: { ...home.endpoint, host: 'api.example.org' } }
    const now = applied(planOf(moved), noFacts('home'))
    const facts: Facts = { ...now, kubernetes: { ...now.kubernetes!, components: running.kubernetes!.components } }
    expect(planOf(moved, facts).steps[0]?.id).toBe('apply-component/flannel')
  })
})

describe("Flannel's CNI file", () => {
  test('is copied by the container itself, once flanneld has written its subnet', () => {
    const root = mkdtempSync(join(tmpdir(), 'slipway-flannel-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    const { init, main } = podOf(home)
    expect(init.map(({ name }) => name)).toEqual(['install-cni-plugin'])
    for (const { mountPath } of [...main.volumeMounts!, { mountPath: '/opt/bin' }])
      mkdirSync(join(root, mountPath), { recursive: true })
    writeFileSync(join(root, 'etc/kube-flannel/cni-conf.json'), '{}')
    const program = (name: string, script: string): void =>
      writeFileSync(join(root, 'opt/bin', name), `#!/bin/sh\n${script}`, { mode: 0o755 })
    program('flanneld', 'echo "$@"; exit 3')
    // The subnet arrives during the first sleep.
    program('sleep', 'echo "files: $(ls etc/cni/net.d)" >&2; echo FLANNEL_MTU=1450 > run/flannel/subnet.env')

    const [shell, ...argv] = main.command!.map((word) => word.replaceAll(/ \/(run|etc|opt)\//g, ' $1/'))
    const env = { PATH: `${root}/opt/bin:${process.env['PATH']}` }
    expect(spawnSync(shell!, [...argv, ...main.args!], { cwd: root, env, encoding: 'utf8' })).toMatchObject({
      status: 3,
      stdout: '--ip-masq --kube-subnet-mgr\n',
      stderr: 'files: \nfiles: 10-flannel.conflist\n',
    })
    expect(readFileSync(join(root, 'etc/cni/net.d/10-flannel.conflist'), 'utf8')).toBe('{}')
  })

  test("is copied by upstream's init container if values replace the command", () => {
    const { init } = podOf(patched({ containers: [{ name: 'kube-flannel', command: ['/flanneld'] }] }))
    expect(init.map(({ name }) => name)).toContain('install-cni')
  })

  test('is still copied by the init container if values patch that', () => {
    const { init, main } = podOf(patched({ initContainers: [{ name: 'install-cni', image: 'r.example/flannel:1' }] }))
    expect(init[1]).toMatchObject({ name: 'install-cni', image: 'r.example/flannel:1', command: ['cp'] })
    expect(main.command).toEqual(['/opt/bin/flanneld'])
  })

  test('is removed at boot, except with K3s, which has its own', () => {
    const rulesOf = (spec: BuiltSpec) =>
      blueprint(spec).recipes['cp-1']!.files.filter(({ path }) => path.startsWith('/etc/tmpfiles.d/'))
    expect(rulesOf(home)).toMatchObject([{ content: 'r! /etc/cni/net.d/10-flannel.conflist\n', restarts: [] }])
    expect(rulesOf(homeSpec({ kubernetes: k3sOf('1.36.3') }))).toEqual([])
  })
})

// The digest is that of the last release. A failure here means that an upgrade of Slipway restarts Flannel.
test("a cluster with upstream's layout is left alone", () => {
  const components = {
    ...running.kubernetes!.components,
    flannel: 'ff24661bd73e0d58be6c81f453b2880509bf297fd4c39ff05c687e3d74002aca',
  }
  const recipeDigest = digest(blueprint(home).earlierRecipes('cp-1')[0]!.recipe)
  const node = running.machines['cp-1']!
  const facts: Facts = {
    ...running,
    kubernetes: { ...running.kubernetes!, components },
    machines: { ...running.machines, 'cp-1': { ...node, host: { ...node.host!, recipeDigest } } },
  }
  expect(planOf(home, facts).steps).toEqual([])
})
