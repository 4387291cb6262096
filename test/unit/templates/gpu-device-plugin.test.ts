import { expect, test } from 'vitest'
import type { BuiltSpec, Kubernetes } from '../../../src/core/spec/cluster-spec.ts'
import { componentSettings, componentsOf } from '../../../templates/components/index.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import { homeSpec, host, k3sOf } from '../core/plan-spec.ts'

const kubeadm = (kind: 'containerd' | 'crio', version?: string) =>
  ({ ...homeSpec().kubernetes, runtime: { kind, ...(version === undefined ? {} : { version }) } }) as Kubernetes
const K3S = k3sOf('1.36.4')
const PLUGIN = { 'gpu-device-plugin': {} }

function specOf(components: object, kubernetes = kubeadm('containerd')): BuiltSpec {
  const gpus = {
    vendor: 'nvidia',
    count: 1,
    driver: 'none',
    driverBranch: 'latest',
    sharing: { timeSlicing: 4 },
  } as const
  const machines = [...homeSpec().machines, host('gpu-1', { gpus }), host('laptop', { optional: true })]
  return homeSpec({ kubernetes, machines, components: componentSettings.parse(components) })
}

const component = (spec: BuiltSpec, name: string) => componentsOf(spec).find((one) => one.name === name)
const objects = (spec: BuiltSpec, kind: string) =>
  componentsOf(spec)
    .flatMap(({ source }) => (source.from === 'objects' ? source.objects : []))
    .filter((one) => one.kind === kind)
const handlers = (spec: BuiltSpec) => objects(spec, 'RuntimeClass').map(({ handler }) => handler)
const nvidiaFiles = (spec: BuiltSpec) =>
  machinesOf(spec).recipes['gpu-1']!.files.filter(({ content }) => content.includes('nvidia'))

test.each([
  ['CRI-O', kubeadm('crio'), '[crio.runtime.runtimes.nvidia]', 'crio.service'],
  [
    'containerd 2',
    kubeadm('containerd'),
    '"io.containerd.cri.v1.runtime".containerd.runtimes.nvidia]',
    'containerd.service',
  ],
  [
    'containerd 1.7',
    kubeadm('containerd', '1.7.28'),
    '"io.containerd.grpc.v1.cri".containerd.runtimes.nvidia]',
    'containerd.service',
  ],
  ['K3s', K3S, '[nvidia-container-runtime]', 'k3s-agent.service'],
])(
  '%s gets the toolkit and a handler that is not the default, on GPU machines only',
  (_name, kubernetes, text, unit) => {
    const spec = specOf(PLUGIN, kubernetes)
    const { recipes } = machinesOf(spec)
    expect(nvidiaFiles(spec).find(({ content }) => content.includes(text))?.restarts).toEqual([unit])
    expect(recipes['gpu-1']?.packages).toContainEqual({
      name: 'nvidia-container-toolkit',
      version: '1.20.*',
      hold: true,
    })
    expect(JSON.stringify(recipes['gpu-1'])).not.toContain('default_runtime')
    expect(JSON.stringify(recipes['w-1'])).not.toContain('nvidia')
  },
)

test('the device plugin shares GPUs and waits for the RuntimeClass, unless K3s has it', () => {
  expect(handlers(specOf(PLUGIN))).toEqual(['nvidia'])
  expect(handlers(specOf(PLUGIN, K3S))).toEqual([])
  expect(component(specOf(PLUGIN), 'gpu-device-plugin')).toMatchObject({
    waitsFor: ['gpu-device-plugin-runtime'],
    source: {
      values: {
        runtimeClassName: 'nvidia',
        config: { default: 'whole', map: { 'shared-by-4': expect.stringContaining('replicas: 4') } },
      },
    },
  })
})

test('pods that name the RuntimeClass have a handler with the operator too', () => {
  const operator = (kubernetes: Kubernetes) => specOf({ 'gpu-operator': {} }, kubernetes)
  expect(handlers(operator(kubeadm('containerd')))).toEqual(['runc'])
  expect(handlers(operator(kubeadm('crio')))).toEqual(['crun'])
  expect(component(operator(K3S), 'gpu-operator')?.source).toMatchObject({
    values: { operator: { runtimeClass: 'nvidia-operator' } },
  })
  expect(nvidiaFiles(operator(K3S))).toMatchObject([{ content: expect.stringContaining('runtimes.nvidia]') }])
  // A running K3s node keeps its recipe until something else restarts it.
  expect(JSON.stringify(machinesOf(operator(K3S)).earlierRecipes('gpu-1').at(-1)?.recipe)).not.toContain('nvidia')
  const withoutNri = operator(kubeadm('containerd', '1.7.28'))
  expect(handlers(withoutNri)).toEqual([])
  expect(component(withoutNri, 'gpu-operator')?.source).toMatchObject({ values: { cdi: { nriPluginEnabled: false } } })
})

test('the operator waits neither for monitoring nor for an optional machine without GPUs', () => {
  const operator = component(specOf({ 'gpu-operator': {}, monitoring: {} }), 'gpu-operator')
  expect(operator?.waitsFor).toEqual([])
  expect(JSON.stringify(operator?.source)).toContain('"operator":"NotIn","values":["laptop"]')
})

test('Flux does not wait for GPU DaemonSets if a GPU machine is optional', () => {
  const spec = specOf({ ...PLUGIN, dcgm: {} })
  const flags = (of: BuiltSpec) => JSON.stringify([...blueprint(of).bundle]).match(/disableWait: true/g) ?? []
  expect(flags(spec)).toHaveLength(0)
  const machines = spec.machines.map((machine) => ({ ...machine, optional: machine.name === 'gpu-1' }))
  // Installation and upgrade, for both charts.
  expect(flags({ ...spec, machines })).toHaveLength(4)
})

test.each([{ ...PLUGIN, dcgm: {} }, { 'gpu-operator': {} }])(
  '%j has a ServiceMonitor and eight panels only with monitoring',
  (components) => {
    expect(objects(specOf(components), 'ServiceMonitor')).toEqual([])
    const spec = specOf({ ...components, monitoring: {} })
    expect(objects(spec, 'ServiceMonitor')).toHaveLength(1)
    expect(component(spec, 'gpu-metrics')?.waitsFor).toContain('monitoring')
    const { data } = objects(spec, 'ConfigMap').find(({ metadata }) => metadata.labels?.['grafana_dashboard'] === '1')!
    expect(JSON.parse((data as Record<string, string>)['gpus.json']!).panels).toHaveLength(8)
  },
)
