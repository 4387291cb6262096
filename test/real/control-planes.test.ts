import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { applyAgain } from './apply-again.ts'
import { openCheckout, type Checkout } from './checkout.ts'
import { missingForCi } from './artifact-cache.ts'
import { stepTimings } from './step-timings.ts'
import { codeBlocks } from './guide.ts'
import { deployWorkload, watchAvailability } from './workload.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'
import { ALL } from '../support/wide-run.ts'

const TO = '1.36.3'
const OLDER = '1.35.4'
const missing = missingForLab() ?? missingForArtifacts()
const missingOlder = missingForCi(kubernetes(OLDER))
/** The initial version: the older minor, if its artifacts are available. */
const FROM = missingOlder === undefined ? OLDER : TO
/** Without workers, pods run on the control planes, as in a small homelab. */
const WORKERS = ALL ? 2 : 0
const PLANES = ['cp-1', 'cp-2', 'cp-3']
const NODES = [...PLANES, ...['w-1', 'w-2'].slice(0, WORKERS)]
/** The longest that an API client may wait while one of three control planes restarts or disappears, in seconds. */
const MOST_SILENCE_S = 30
const RECOVERY = { timeout: 300_000, interval: 5_000 }

describe('three control planes behind an external load balancer', skipWithout(missing), () => {
  let site: RealEnvironment
  let checkout: Checkout
  let pull: SimPullRequest
  const at = (version: string): string => site.spec(WORKERS, { version, controlPlanes: PLANES.length })
  const [look = '', members = ''] = codeBlocks('add-resize-remove-nodes.md', 'sh')
  beforeAll(async () => {
    site = await realEnvironment({ kubernetes: FROM === TO ? [TO] : [TO, FROM], allow: { impact: 'replace' } })
  })
  afterAll(async () => {
    checkout?.[Symbol.dispose]()
    await site?.[Symbol.asyncDispose]()
  })

  const merge = async (spec: string): Promise<string> => {
    pull = await site.openPullRequest({ [FILE]: spec })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    return site.run(pull)
  }

  const status = async () =>
    JSON.parse(await checkout.run('git pull -q; slipway status home --json 2>/dev/null')).clusters[0]
  const nodesOn = (version: string) => ({
    kubernetes: {
      nodes: Object.fromEntries(NODES.map((name) => [name, { ready: true, kubeletVersion: `v${version}` }])),
    },
  })

  test('are created by one pull request', async () => {
    const start = performance.now()
    const run = await merge(at(FROM))
    console.log(`Created in ${seconds(start)} s\n${stepTimings(site)}`)
    expect(run).toContain('### `home`: done')
    await deployWorkload(site, at(TO))
    checkout = await openCheckout(site)
    expect(await status()).toMatchObject({ problems: [], stepsLeft: 0, facts: nodesOn(FROM) })
  })

  test('report an API outage in a pull request, and then its real plan without a push', async () => {
    const spec = at(FROM)
    const onEach = (script: string) => Promise.all(PLANES.map((name) => site.on(spec, name, script)))
    await onEach(`mv /etc/kubernetes/manifests/kube-apiserver.yaml /root
while pidof kube-apiserver; do kill -KILL $(pidof kube-apiserver); sleep 1; done`)
    const resize = await site.openPullRequest({ [FILE]: spec.replace(/(cp-3.*)cores: 2/, '$1cores: 3') })
    const planThat = (what: string, pattern: RegExp) =>
      site.until(what, async () => {
        const body = await site.plan(resize)
        return pattern.test(body) ? body : undefined
      })

    const honest = await planThat('the report of the outage', /^### `home`: the Kubernetes API is unreachable/m)
    console.log(honest)
    expect(honest).toMatch(/last seen at.*without a push/s)
    expect(honest).not.toMatch(/a new cluster|nothing is destroyed/)
    expect(await checkout.run('slipway status home 2>&1 || echo "exit $?"')).toMatch(/unreachable[^]*exit 1/)

    await onEach('mv /root/kube-apiserver.yaml /etc/kubernetes/manifests')
    const real = await planThat('the real plan', /^### `home`: 1 machine reboots/m)
    console.log(real)
    expect(real).not.toContain('unreachable')
    expect((await site.forge.close(REPOSITORY, resize.number, 'ada')).headSha).toBe(resize.headSha)
    await vi.waitFor(async () => expect(await status()).toMatchObject({ stepsLeft: 0, facts: nodesOn(FROM) }), RECOVERY)
  })

  test(
    'are upgraded one at a time while the API and a workload stay available',
    skipWithout(missingOlder),
    async () => {
      const watch = watchAvailability(site, at(TO))
      const start = performance.now()
      const run = await merge(at(TO))
      const took = seconds(start)
      const seen = await watch.end()
      console.log(`${run}\n${stepTimings(site)}\nUpgraded in ${took} s. The shop meanwhile: ${JSON.stringify(seen)}`)
      expect(run).toContain('### `home`: done')
      expect(seen.least).toBeGreaterThanOrEqual(1)
      expect(seen.silentSeconds).toBeLessThan(MOST_SILENCE_S)
      const versions = 'jsonpath={range .items[*]}{.metadata.name} {.status.nodeInfo.kubeletVersion}{"\\n"}{end}'
      expect(await site.kubectl(at(TO), 'get', 'nodes', '-o', versions)).toBe(
        NODES.map((name) => `${name} v${TO}`).join('\n'),
      )
      expect(await site.stepsLeft(at(TO))).toEqual([])
    },
  )

  test('keep etcd quorum and the API available while a lost one is recreated as the guide describes', async () => {
    const spec = at(TO)
    const watch = watchAvailability(site, spec)
    await site.machines.destroy('pve/402')
    site.proxmox.control.removeVm(402)
    console.log(await checkout.run(look))
    const { clusters } = JSON.parse(await checkout.run('slipway plan home --json 2>/dev/null || true'))
    expect(clusters[0].plan.machines).toContainEqual(expect.objectContaining({ machine: 'cp-2', impact: 'replace' }))
    const start = performance.now()
    const { run } = await applyAgain(site, pull)
    const took = seconds(start)
    const seen = await watch.end()
    console.log(`${run}\n${stepTimings(site)}\nReplaced in ${took} s. The shop meanwhile: ${JSON.stringify(seen)}`)
    expect(run).toContain('### `home`: done')
    expect(seen.least).toBeGreaterThanOrEqual(1)
    expect(seen.silentSeconds).toBeLessThan(MOST_SILENCE_S)
    expect(await status()).toMatchObject({ problems: [], stepsLeft: 0, facts: nodesOn(TO) })
    const table = await checkout.run(members)
    console.log(table)
    for (const name of PLANES) expect(table).toMatch(new RegExp(`started \\| +${name} \\| .* false \\|`))
    expect(table.match(/started/g)).toHaveLength(PLANES.length)
    expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic(...NODES))
  })
})

function seconds(start: number): string {
  return ((performance.now() - start) / 1_000).toFixed(0)
}
