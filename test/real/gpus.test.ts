import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { GPU_OPTIONS, MOCK, prepareGpus, withGpus } from './gpu-story.ts'
import { skipWithout } from './prerequisites.ts'
import { CRIO, serveCrio, withCrio } from './supplied-software.ts'

const PLUGIN = '  components:\n    gpu-device-plugin: {}\n'
const GPUS = `nvidia: ${MOCK.gpus}, driver: none`
const ONE_GPU = 'resources: { limits: { nvidia.com/gpu: 1 } }'
/** CUDA's images ask for every GPU in this way. */
const ALL_GPUS = 'env: [{ name: NVIDIA_VISIBLE_DEVICES, value: all }]'
const LOOK =
  'ls /dev | grep -c "^nvidia[0-9]"; nvidia-smi --query-gpu=name --format=csv,noheader 2> /dev/null; exec sleep 9999'

const pod = (name: string, runtimeClass: string, more: string): string => `apiVersion: v1
kind: Pod
metadata: { name: ${name}, namespace: default }
spec:
  ${runtimeClass}
  nodeSelector: { accelerator: nvidia-gpu }
  terminationGracePeriodSeconds: 0
  containers: [{ name: look, image: 'docker.io/library/busybox:1.35.0', command: [sh, -c, '${LOOK}'], ${more} }]
`
const PODS = [
  pod('with-class', 'runtimeClassName: nvidia', ONE_GPU),
  pod('without-class', '', `${ONE_GPU}, ${ALL_GPUS}`),
].join('---\n')

for (const runtime of ['containerd', 'cri-o']) {
  const options = { ...GPU_OPTIONS, software: [...GPU_OPTIONS.software, ...(runtime === 'cri-o' ? [CRIO] : [])] }

  describe(`a mock GPU with ${runtime}`, skipWithout(missingForComponents(options)), () => {
    let cluster: ComponentCluster

    beforeAll(async () => {
      cluster = await openComponentCluster(options)
      await prepareGpus(cluster)
      if (runtime === 'cri-o') await serveCrio(cluster.site)
    })
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') await cluster.explainFailure()
    })
    afterAll(() => cluster?.[Symbol.asyncDispose]())

    const apply = async (gpus: string | undefined, files = {}): Promise<void> => {
      const text = withGpus(cluster, cluster.spec(1, gpus === undefined ? '' : PLUGIN), gpus)
      const spec = runtime === 'cri-o' ? withCrio(cluster.site, text) : text
      console.log(await cluster.apply(spec, files))
      expect(await cluster.site.stepsLeft(spec)).toEqual([])
    }
    const node = async () => JSON.parse(await cluster.kubectl('get', 'node', 'w-1', '-o=json'))
    const offers = (count: number): Promise<void> =>
      cluster.until(`${count} GPUs`, async () =>
        expect(Number((await node()).status.allocatable['nvidia.com/gpu'] ?? 0)).toBe(count),
      )
    /** CRI-O puts runc's warnings in the log, and runc warns of a device that has no kernel driver. */
    const logOf = async (name: string): Promise<string> =>
      (await cluster.kubectl('logs', name)).replaceAll(/^.*level=warning msg="skipping device.*\n/gm, '')
    const sees = (name: string, output: string): Promise<void> =>
      cluster.until(`the pod ${name}`, async () => expect(await logOf(name)).toBe(output), 120)

    test('a new node offers its GPUs, and only a pod with the runtime class gets one', async () => {
      await apply(GPUS, { 'clusters/home/apps/pods.yaml': PODS })

      await offers(MOCK.gpus)
      const { metadata, status } = await node()
      expect(status.nodeInfo.containerRuntimeVersion).toContain(`${runtime}://`)
      expect(metadata.labels).toMatchObject({ accelerator: 'nvidia-gpu', 'gpu-type': 'mock-nvidia-a100-sxm4-40gb' })
      await sees('with-class', `1\n${MOCK.model}`)
      await sees('without-class', '0')
      console.log(await cluster.checkout.run('slipway doctor home || true'))
    })

    test('time slicing multiplies them, and a running pod stays', async () => {
      await apply(`${GPUS}, sharing: { timeSlicing: 3 }`)
      await offers(MOCK.gpus * 3)
      expect(await logOf('with-class')).toBe(`1\n${MOCK.model}`)
    })

    test('they are taken away and given back, and the driver stays', async () => {
      const files = { 'clusters/home/apps/pods.yaml': null, 'clusters/home/apps/kustomization.yaml': 'resources: []\n' }
      await apply(undefined, files)
      await offers(0)
      expect(Object.keys((await node()).metadata.labels).filter((key) => /nvidia|gpu|accelerator/.test(key))).toEqual(
        [],
      )

      await apply(GPUS, { 'clusters/home/apps/pods.yaml': PODS, 'clusters/home/apps/kustomization.yaml': null })
      await offers(MOCK.gpus)
      await sees('with-class', `1\n${MOCK.model}`)
    })
  })
}
