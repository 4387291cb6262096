import { expect, test } from 'vitest'
import type { KubeApi, ObjectRef } from '../../../../runner/clients/kube-api.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import type { Check } from '../../../../runner/workflows/verify/check.ts'
import { cuda } from '../../../../runner/workflows/verify/checks/cuda.ts'
import { gpuStress } from '../../../../runner/workflows/verify/checks/gpu-stress.ts'
import type { KubeObject } from '../../../../src/core/model/component.ts'
import { componentSettings } from '../../../../templates/components/index.ts'
import { fastForwardClock } from '../../../support/fast-clock.ts'
import { homeSpec, host } from '../../core/plan-spec.ts'

const ended = (message: string, exitCode = 0) => [{ state: { terminated: { exitCode, message } } }]

/** Runs a check on one node with two time slices per GPU, where every pod gets this status. */
async function run(check: Check, status: object, allocatable: object = { 'nvidia.com/gpu': '4' }) {
  const gpus = {
    vendor: 'nvidia',
    count: 2,
    driver: 'host',
    driverBranch: 'latest',
    sharing: { timeSlicing: 2 },
  } as const
  const spec = homeSpec({
    machines: [host('gpu-1', { gpus })],
    components: componentSettings.parse({ 'gpu-device-plugin': {} }),
  })
  const pods: KubeObject[] = []
  const deleted: string[] = []
  const kube = {
    list: async () => [
      { metadata: { name: 'gpu-1' }, status: { allocatable, conditions: [{ type: 'Ready', status: 'True' }] } },
    ],
    apply: async (objects: readonly KubeObject[]) => void pods.push(...objects),
    get: async ({ name }: ObjectRef) => ({ metadata: { name }, status }),
    delete: async ({ name }: ObjectRef) => void deleted.push(name),
  } as unknown as KubeApi
  const lan = { spec, clock: fastForwardClock({ now: () => 0, sleep: async () => undefined }) } as unknown as Lan
  const findings = await check({ lan, kube, signal: new AbortController().signal, progress: () => undefined })
  expect(deleted).toEqual(pods.map(({ metadata }) => metadata.name))
  return {
    pods,
    minutes: lan.clock.now() / 60_000,
    lines: findings.map(({ state, about, what }) => `${state} ${about}: ${what}`),
  }
}

test('reports the model and driver that a pod sees', async () => {
  const status = { phase: 'Succeeded', initContainerStatuses: ended('NVIDIA A100, 580.95.05\n') }
  const { pods, lines } = await run(cuda, status, { 'nvidia.com/gpu': '0', 'nvidia.com/mig-1g.10gb': '7' })
  expect(lines).toEqual(['fine CUDA on gpu-1: vectorAdd passed on NVIDIA A100, driver 580.95.05'])
  expect(pods).toMatchObject([
    {
      spec: { runtimeClassName: 'nvidia', containers: [{ resources: { limits: { 'nvidia.com/mig-1g.10gb': '1' } } }] },
    },
  ])
})

test.each([
  [{ phase: 'Failed', initContainerStatuses: ended('Failed to initialize NVML', 18) }, /^problem .*NVML$/],
  [
    { phase: 'Failed', initContainerStatuses: ended('A100, 580'), containerStatuses: ended('no kernel image', 1) },
    /^problem .*no kernel image$/,
  ],
  [{ phase: 'Pending' }, /^problem .*Pending$/],
  [
    {
      phase: 'Pending',
      conditions: [{ type: 'PodScheduled', status: 'False', message: '1 Insufficient nvidia.com/gpu' }],
    },
    /^not-looked-at /,
  ],
])('does not pass a pod with status %j', async (status, line) => {
  expect((await run(cuda, status)).lines).toEqual([expect.stringMatching(line)])
})

test.each([
  ['ImagePullBackOff', 2],
  ['PodInitializing', 10],
])('gives a pod in %s %i minutes', async (reason, minutes) => {
  const initContainerStatuses = [{ state: { waiting: { reason } } }]
  const result = await run(cuda, { phase: 'Pending', initContainerStatuses })
  expect(result.lines).toEqual([`problem CUDA on gpu-1: the test pod failed: ${reason}`])
  expect(Math.round(result.minutes)).toBe(minutes)
})

test('loads each physical GPU and reports its peaks', async () => {
  const samples = '55, 100, 118.52, Not Active, Not Active\n71, 98, 110.00, Not Active, Not Active\n'
  expect((await run(gpuStress, { phase: 'Succeeded', containerStatuses: ended(samples) })).lines).toEqual(
    [1, 2].map((n) => `fine stress on gpu-1 (${n} of 2): peak temperature 71 °C, utilisation 100 %, power 119 W`),
  )
})

test('warns of thermal slowdown, and names a value that the card does not report', async () => {
  const { lines } = await run(gpuStress, {
    phase: 'Succeeded',
    containerStatuses: ended('94, 100, [N/A], Active, Not Active\n'),
  })
  expect(lines[0]).toMatch(/^warning .*94 °C.*power not reported/)
})
