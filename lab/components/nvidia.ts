import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SmallPackage } from '../apt-repository.ts'
import type { Artifact } from '../artifacts/artifact.ts'
import { debianPrograms } from '../artifacts/debian-programs.ts'
import { goBuild, moduleDirectory } from '../artifacts/go-build.ts'
import { programs, toolsLayer } from '../artifacts/images.ts'
import type { ImageSet } from './image-set.ts'

const TOOLKIT = 'github.com/NVIDIA/nvidia-container-toolkit'
const TOOLKIT_VERSION = '1.20.2'
const BASE_PROGRAMS = ['nvidia-container-runtime', 'nvidia-ctk', 'nvidia-cdi-hook']
const HOOK = 'nvidia-container-runtime-hook'
const POSTINST = 'nvidia-container-toolkit-base.postinst'
const PLUGIN = 'github.com/NVIDIA/k8s-device-plugin'
const PLUGIN_VERSION = '0.20.2'
const PLUGIN_PROGRAMS = ['nvidia-device-plugin', 'config-manager']

const commands = (names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, `cmd/${name}`]))

export const nvidiaToolkit: Artifact = {
  name: 'nvidia-container-toolkit',
  version: TOOLKIT_VERSION,
  async build(folder) {
    const version = `v${TOOLKIT_VERSION}`
    await goBuild(folder, {
      path: TOOLKIT,
      version,
      programs: commands([...BASE_PROGRAMS, HOOK]),
      stamp: { [`${TOOLKIT}/internal/info.version`]: TOOLKIT_VERSION },
      cgo: 'dynamic',
    })
    copyFileSync(join(await moduleDirectory(TOOLKIT, version), 'packaging/debian', POSTINST), join(folder, POSTINST))
  },
}

/** The toolkit's four packages. Those of libnvidia-container are empty: only the legacy mode uses them. */
export function toolkitPackages(folder: string): readonly SmallPackage[] {
  const version = `${TOOLKIT_VERSION}-1`
  const one = (name: string, names: readonly string[], depends: readonly string[] = []): SmallPackage => ({
    name,
    version,
    depends: ['libc6', ...depends.map((other) => `${other} (= ${version})`)],
    description: 'NVIDIA Container Toolkit',
    files: {},
    programs: Object.fromEntries(names.map((program) => [`usr/bin/${program}`, join(folder, program)])),
  })
  return [
    one('libnvidia-container1', []),
    one('libnvidia-container-tools', [], ['libnvidia-container1']),
    { ...one('nvidia-container-toolkit-base', BASE_PROGRAMS), postinst: readFileSync(join(folder, POSTINST), 'utf8') },
    one('nvidia-container-toolkit', [HOOK], ['nvidia-container-toolkit-base', 'libnvidia-container-tools']),
  ]
}

const plugin: Artifact = {
  name: 'nvidia-device-plugin',
  version: PLUGIN_VERSION,
  build: (folder) =>
    goBuild(folder, {
      path: PLUGIN,
      version: `v${PLUGIN_VERSION}`,
      programs: commands(PLUGIN_PROGRAMS),
      stamp: { [`${PLUGIN}/internal/info.version`]: PLUGIN_VERSION },
      cgo: 'dynamic',
    }),
}

/** The device plugin. It finds GPUs only on a machine that has the toolkit. */
export const devicePlugin: ImageSet = {
  artifacts: [plugin, nvidiaToolkit, debianPrograms],
  images: async (folderOf) => [
    {
      reference: 'nvcr.io/nvidia/k8s-device-plugin:v0.20.0',
      layers: [
        await toolsLayer(folderOf),
        programs('usr/bin', ...PLUGIN_PROGRAMS.map((name) => join(folderOf(plugin), name))),
      ],
      entrypoint: ['nvidia-device-plugin'],
      env: { NVIDIA_VISIBLE_DEVICES: 'all', NVIDIA_DRIVER_CAPABILITIES: 'compute,utility' },
    },
  ],
}
