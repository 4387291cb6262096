import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Artifact } from '../artifacts/artifact.ts'
import { debianPrograms } from '../artifacts/debian-programs.ts'
import { toolsLayer } from '../artifacts/images.ts'
import { runCommand } from '../command.ts'
import type { ImageSet } from './image-set.ts'
import { condaTree } from './trees.ts'

/** The chart's version, which is also the tag of its images. */
const CHART = '4.4.4'
const VERSION = '5.5.0'
const PACKAGES = [
  `jupyterhub==${VERSION}`,
  'jupyterhub-idle-culler==1.4.0',
  'jupyterhub-kubespawner==7.1.0',
  'jupyterlab==4.6.1',
]
const PYTHON = '/opt/conda/bin/python'

export const NOTEBOOK_IMAGE = `quay.io/jupyterhub/k8s-singleuser-sample:${CHART}`

/** One Python environment for the hub and for notebooks. */
const python: Artifact = {
  name: 'jupyterhub',
  version: VERSION,
  async build(folder, folderOf) {
    await condaTree('python', '3.12', ['pip', 'pycurl', 'tini']).build(folder, folderOf)
    const built = join(folder, 'root', PYTHON)
    await runCommand('nice', built, '-m', 'pip', 'install', '--quiet', ...PACKAGES)
    const bin = join(built, '..')
    for (const name of readdirSync(bin).filter((one) => one.startsWith('jupyter')))
      writeFileSync(join(bin, name), readFileSync(join(bin, name), 'utf8').replace(built, PYTHON))
  },
}

const proxy = condaTree('configurable-http-proxy', '5.2.0')

/** The hub, its proxy and a notebook with JupyterLab. */
export const jupyterhub: ImageSet = {
  artifacts: [python, proxy, debianPrograms],
  async images(folderOf) {
    const tools = await toolsLayer(folderOf)
    const layers = (artifact: Artifact) => [
      tools,
      {
        tree: join(folderOf(artifact), 'root'),
        files: {
          'etc/passwd': { text: 'root:x:0:0::/:/bin/sh\njovyan:x:1000:1000::/home/jovyan:/bin/sh\n' },
          'usr/bin/env': { link: '/bin/busybox' },
        },
        writable: ['home/jovyan', 'srv/jupyterhub'],
      },
    ]
    const env = { PATH: '/opt/conda/bin:/usr/bin:/bin' }
    const inPython = { layers: layers(python), env, user: '1000:1000', entrypoint: ['tini', '--'] }
    return [
      { ...inPython, reference: `quay.io/jupyterhub/k8s-hub:${CHART}`, workingDirectory: '/srv/jupyterhub' },
      { ...inPython, reference: NOTEBOOK_IMAGE, workingDirectory: '/home/jovyan', cmd: ['jupyter', 'lab'] },
      {
        reference: 'quay.io/jupyterhub/configurable-http-proxy:5.3.0',
        layers: layers(proxy),
        env,
        user: '65534:65534',
      },
    ]
  },
}
