import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { fleetPods } from '../../lab/components/engines.ts'
import { fleetCharts } from '../../lab/controllers/fleet.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { FILE } from './environment.ts'
import { operatorStory, SOPS_OPERATOR, sopsFiles } from './operator-story.ts'
import { EMPTY_METALLB, METALLB_CRDS } from './small-chart.ts'
import { skipWithout } from './prerequisites.ts'

const OPTIONS = { images: [fleetPods], ...SOPS_OPERATOR } as const
const missing = missingForComponents(OPTIONS)
/** Long enough for the agent's back-off to grow, and within the two minutes for which a run tolerates the failure. */
const LATE_MS = 70_000

describe('Fleet as pods', skipWithout(missing), () => {
  let cluster: ComponentCluster

  beforeAll(async () => {
    cluster = await openComponentCluster(OPTIONS)
    const charts = join(cluster.site.folder, 'files/charts-of-fleet')
    mkdirSync(join(charts, 'metallb'), { recursive: true })
    for (const [path, content] of [...(await fleetCharts('0.15.6')), ...EMPTY_METALLB])
      writeFileSync(join(charts, path), content)
  })
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await cluster.explainFailure()
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  /** Creates the CRD as an operator would: some time after Fleet has first failed without it. */
  async function createCrdLate(): Promise<void> {
    const messages = (): Promise<string> => cluster.kubectl('get', 'bundledeployments', '-A', '-o=jsonpath={..message}')
    await cluster.until('the failure', async () => expect(await messages()).toContain('no matches for kind'), 900)
    await sleep(LATE_MS)
    const file = join(cluster.site.folder, 'crd.yaml')
    writeFileSync(file, METALLB_CRDS)
    await cluster.kubectl('apply', '-f', file)
  }

  const specWith = (more: string): string => {
    const charts = `${cluster.site.lab.files}/charts-of-fleet`
    const mirrors = `"https://rancher.github.io/fleet-helm-charts":"${charts}","https://metallb.github.io":"${charts}",`
    return cluster
      .spec(0, more)
      .replace('engine: flux', 'engine: fleet, secrets: { sops: true }')
      .replace('charts: {', `$&${mirrors}`)
  }

  test("one pull request creates the cluster, although a component's CRD arrives late", async () => {
    const spec = specWith(`  components:\n    metallb: { addresses: [${cluster.site.network.address(200)}/32] }\n`)
    await Promise.all([cluster.apply(spec, await sopsFiles(cluster)), createCrdLate()])
    expect(await cluster.kubectl('get', 'ipaddresspools', '-A', '-o=name')).toMatch(/^ipaddresspool\S+$/)
    // The stand-in announces no address, so `slipway verify` would fail with it.
    await cluster.merge({ [FILE]: specWith('') })
  })

  operatorStory(() => cluster)
})
