// What the stories with a GPU share. The GPU is NVIDIA's mock of NVML: it answers queries and computes nothing.
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { architecture, newSigningKey, writeRepository } from '../../lab/apt-repository.ts'
import { artifactDirectory } from '../../lab/artifacts/artifact.ts'
import { devicePlugin, nvidiaToolkit, toolkitPackages } from '../../lab/components/nvidia.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import type { ComponentCluster } from './component-cluster.ts'
import { suppliedPath } from './supplied-software.ts'

/** The mock's defaults. */
export const MOCK = { gpus: 8, driver: '550.163.01', model: 'Mock NVIDIA A100-SXM4-40GB' }
const SOFTWARE = ['libnvidia-ml.so', 'nvidia-smi']

export const GPU_OPTIONS = {
  hosts: ['cp-1', 'w-1'],
  images: [devicePlugin],
  software: SOFTWARE,
  charts: { 'nvidia-device-plugin': 'https://nvidia.github.io/k8s-device-plugin' },
} as const

/** Serves the toolkit's repository, and gives `w-1` a driver, as its owner would have installed it. */
export async function prepareGpus(cluster: ComponentCluster): Promise<void> {
  const files = join(cluster.site.folder, 'files')
  const repository = join(files, 'nvidia.github.io/libnvidia-container')
  const flat = join(repository, 'stable/deb', await architecture())
  await using key = await newSigningKey()
  await writeRepository(flat, undefined, toolkitPackages(artifactDirectory(ARTIFACT_CACHE, nvidiaToolkit)), key)
  writeFileSync(join(repository, 'gpgkey'), key.publicKey)
  for (const name of SOFTWARE) copyFileSync(suppliedPath(name), join(files, name))
  const download = (name: string, path: string): string =>
    `/usr/lib/apt/apt-helper download-file ${cluster.site.lab.files}/${name} ${path} > /dev/null && chmod 755 ${path}`
  await cluster.machine('w-1').run(`set -e
${download('libnvidia-ml.so', `/usr/lib/$(uname -m)-linux-gnu/libnvidia-ml.so.${MOCK.driver}`)}
${download('nvidia-smi', '/usr/bin/nvidia-smi')}
ldconfig
for n in $(seq 0 ${MOCK.gpus - 1}); do mknod -m 666 /dev/nvidia$n c 195 $n; done
mknod -m 666 /dev/nvidiactl c 195 255`)
}

/** Gives `w-1` these GPUs in the text of a spec, and adds the mirrors of NVIDIA's packages and images. */
export function withGpus({ site: { lab } }: ComponentCluster, spec: string, gpus: string | undefined): string {
  return spec
    .replace('name: w-1,', gpus === undefined ? '$&' : `$& gpus: { ${gpus} },`)
    .replace('packages: { ', `$&'https://nvidia.github.io': '${lab.files}/nvidia.github.io', `)
    .replace('containerImages: { ', `$&nvcr.io: '${lab.registry}', `)
}
