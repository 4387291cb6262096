import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { argocdPods } from '../../lab/components/engines.ts'
import { argocdManifests } from '../../lab/controllers/argocd.ts'
import {
  type ComponentCluster,
  missingForComponents,
  openComponentCluster,
  verifyCluster,
} from './component-cluster.ts'
import { FILE } from './environment.ts'
import { operatorStory, SOPS_OPERATOR, sopsFiles } from './operator-story.ts'
import { CRIO, serveCrio, withCrio } from './supplied-software.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'

const CILIUM = '1.20.1'
/** The registry has no images of this version. */
const NEXT_CILIUM = '1.20.2'
const OPTIONS = {
  images: [argocdPods],
  software: [CRIO],
  archives: {
    ...SOPS_OPERATOR.archives,
    'cilium.tar': `quay.io/cilium/cilium:v${CILIUM}`,
    'cilium-operator-generic.tar': `quay.io/cilium/operator-generic:v${CILIUM}`,
  },
  charts: {
    ...SOPS_OPERATOR.charts,
    [`cilium-${CILIUM}`]: 'https://helm.cilium.io',
    [`cilium-${NEXT_CILIUM}`]: 'https://helm.cilium.io',
  },
} as const
const missing = missingForComponents(OPTIONS)
/** No Envoy. The released chart names the digest of an index of all architectures, which the registry does not have. */
const VALUES = {
  l7Proxy: false,
  envoy: { enabled: false },
  image: { useDigest: false },
  operator: { image: { useDigest: false } },
}

describe('CRI-O, Cilium and Argo CD', skipWithout(missing), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    const files = join(cluster.site.folder, 'files')
    await serveCrio(cluster.site)
    const install = join(files, 'raw.githubusercontent.com/argoproj/argo-cd/v3.4.4/manifests/install.yaml')
    mkdirSync(dirname(install), { recursive: true })
    writeFileSync(install, await argocdManifests())
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  const specWith = (version: string): string => {
    const { lab, network } = cluster.site
    const mirror = (host: string): string => `'https://${host}': '${lab.files}/${host}', `
    const loadBalancer = { announce: 'l2', addresses: [`${network.address(200)}-${network.address(205)}`] }
    return withCrio(cluster.site, cluster.spec(1, ''))
      .replace(/cni: .*/, `cni: ${JSON.stringify({ kind: 'cilium', version, loadBalancer, values: VALUES })}`)
      .replace('engine: flux', 'engine: argocd, secrets: { sops: true }')
      .replace('manifests: { ', `$&${mirror('raw.githubusercontent.com')}`)
      .replace('containerImages: { ', `$&public.ecr.aws: '${lab.registry}', `)
  }
  const expectTraffic = async (): Promise<void> =>
    expect(await traffic((script) => cluster.site.machine('cp-1').run(script))).toEqual(allTraffic('cp-1', 'w-1'))

  test('one pull request creates the cluster, and Cilium serves pods, Services and an announced address', async () => {
    await cluster.apply(specWith(CILIUM), await sopsFiles(cluster))
    const runtimes = await cluster.kubectl('get', 'nodes', '-o=jsonpath={..containerRuntimeVersion}')
    expect(runtimes).toMatch(/^cri-o:\S+ cri-o:\S+$/)
    expect(await cluster.kubectl('get', 'daemonsets', '-n=kube-system', '-o=name')).toBe('daemonset.apps/cilium')
    await expectTraffic()
    expect(await verifyCluster(cluster)).toContain('addresses for the LAN')
    expect(await cluster.site.stepsLeft(specWith(CILIUM))).toEqual([])
  })

  operatorStory(() => cluster)

  test('an upgrade of Cilium whose images are missing stops the run, and going back repairs it', async () => {
    const run = await cluster.site.run(await cluster.merge({ [FILE]: specWith(NEXT_CILIUM) }))
    console.log(run)
    expect(run).toContain('### `home`: failed')
    expect(run).toMatch(/ImagePullBackOff|ErrImagePull/)
    await cluster.apply(specWith(CILIUM))
    await expectTraffic()
    await verifyCluster(cluster)
  })
})
