import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { curl } from '../../lab/components/curl.ts'
import { jupyterhub, NOTEBOOK_IMAGE } from '../../lab/components/jupyterhub.ts'
import type { Finding } from '../../src/core/health/finding.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { GPU_OPTIONS, MOCK, prepareGpus, withGpus } from './gpu-story.ts'
import { type NotebookUser, signIn } from './notebook-user.ts'
import { skipWithout } from './prerequisites.ts'
import { addWithSecrets, createWithSops, withSops } from './proposals.ts'
import { LOCAL_PATH } from './replacement-story.ts'

const OPTIONS = {
  ...GPU_OPTIONS,
  images: [...GPU_OPTIONS.images, jupyterhub, curl],
  controllers: [LOCAL_PATH],
  charts: { ...GPU_OPTIONS.charts, jupyterhub: 'https://hub.jupyter.org/helm-chart/' },
}
const BASE = '  components:\n    local-path: { default: true }\n    gpu-device-plugin: {}\n'
const HUB = `    jupyterhub:
      auth: dummy
      home: { class: local-path, size: 1Gi }
      profiles:
        - { name: Without a GPU, image: '${NOTEBOOK_IMAGE}', cpu: 500m, memory: 1Gi }
        - { name: One GPU, image: '${NOTEBOOK_IMAGE}', gpus: 1 }
`
const PORT = 30_800
const COUNT_GPUS = `import ctypes
nvml, count = ctypes.CDLL('libnvidia-ml.so.1'), ctypes.c_uint()
nvml.nvmlInit_v2()
nvml.nvmlDeviceGetCount_v2(ctypes.byref(count))
print(count.value)`

describe('JupyterHub with a mock GPU', skipWithout(missingForComponents(OPTIONS)), () => {
  let cluster: ComponentCluster
  let ada: NotebookUser

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    await prepareGpus(cluster)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const specWith = (components: string): string =>
    withGpus(cluster, withSops(cluster.spec(1, components)), `nvidia: ${MOCK.gpus}, driver: none`)
  const servers = async () => (await ada.request('GET', '/hub/api/users/ada')).servers
  const start = async (profile: string): Promise<void> => {
    await ada.request('POST', '/hub/api/users/ada/server', { profile })
    await cluster.until(`the server "${profile}"`, async () =>
      expect(await servers()).toMatchObject({ '': { ready: true } }),
    )
  }
  const stop = async (): Promise<void> => {
    await ada.request('DELETE', '/hub/api/users/ada/server')
    await cluster.until('the end of the server', async () => expect((await servers())['']?.pending ?? null).toBeNull())
  }

  test('a pull request adds it, and a user signs in and runs a notebook', async () => {
    await createWithSops(cluster, specWith(BASE))
    await addWithSecrets(cluster, specWith(BASE + HUB))
    await cluster.until('the hub', () => cluster.kubectl('rollout', 'status', '-n=jupyter', 'deployment/hub'), 300)
    const ports = [{ port: 80, targetPort: 'http', nodePort: PORT }]
    const service = { spec: { ports } }
    await cluster.kubectl(
      'expose',
      '-n=jupyter',
      'deployment/proxy',
      '--name=outside',
      '--type=NodePort',
      `--overrides=${JSON.stringify(service)}`,
    )
    const origin = `http://${cluster.machine('w-1').address}:${PORT}`
    const password = atob(
      await cluster.kubectl('get', 'secret', '-n=jupyter', 'jupyterhub-dummy', '-o=jsonpath={.data.password}'),
    )

    ada = await cluster.until('the sign-in', () => signIn(origin, 'ada', password))
    await expect(signIn(origin, 'grace', 'guessed')).rejects.toThrow('/hub/login: HTTP 403')
    await start('without-a-gpu')

    expect(await ada.execute("print(open('result.txt', 'w').write('forty-two'), flush=True)")).toBe('9')
    expect(await ada.execute(COUNT_GPUS)).toContain('libnvidia-ml.so.1: cannot open')
  })

  test('their file survives a restart of the server and the hub, and the GPU profile gets one GPU', async () => {
    await stop()
    await cluster.kubectl('delete', 'pod', '-n=jupyter', '-l=component=hub')
    await cluster.until('the hub', servers)
    await start('one-gpu')

    expect(await ada.request('GET', '/user/ada/api/contents/result.txt')).toMatchObject({ content: 'forty-two' })
    expect(await ada.execute(COUNT_GPUS)).toBe('1')
  })

  test('`verify` starts a notebook and counts the GPUs, and reports the CUDA sample that the lab lacks', async () => {
    const report = await cluster.checkout.run('slipway verify home --json 2> /dev/null || true')
    const { findings } = JSON.parse(report) as { findings: Finding[] }
    console.log(findings)
    const about = (state: string) => findings.filter((one) => one.state === state).map((one) => one.about)

    expect(about('fine')).toEqual(expect.arrayContaining(['GPUs', 'JupyterHub']))
    expect(about('problem')).toEqual(['CUDA on w-1'])
    expect(await cluster.kubectl('get', 'pvc', '-n=jupyter', '-o=name')).not.toContain('verify')
  })
})
