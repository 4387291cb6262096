import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { openBareHosts, type BareHosts } from './bare-hosts.ts'
import { stepTimings } from './step-timings.ts'
import { FILE, REPOSITORY, realEnvironment, type RealEnvironment } from './environment.ts'
import { allTraffic, traffic } from './traffic.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()
/** A checksum of the other cluster's files. */
const CONTENT = 'find /etc/kubernetes /var/lib/kubelet/config.yaml /etc/containerd -type f | sort | xargs sha256sum'
const NODES = 'kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes --no-headers'

describe('previously used machines', skipWithout(missing), () => {
  let site: RealEnvironment
  let hosts: BareHosts
  let pull: SimPullRequest
  beforeAll(async () => {
    site = await realEnvironment({ kubernetes: ['1.36.3'] })
    hosts = await openBareHosts(site, ['cp-1', 'w-1'])
    await Promise.all(['cp-1', 'w-1'].map((name) => hosts.prepareByHand(name)))
  })
  afterAll(async () => {
    await hosts?.[Symbol.asyncDispose]()
    await site?.[Symbol.asyncDispose]()
  })

  /** Comments `/slipway apply` and returns the final run comment. */
  const again = async (): Promise<string> => {
    const before = await site.run(pull, () => true)
    await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    return site.run(pull, (body) => body !== before && /### `home`: (done|failed|refused)/.test(body))
  }

  test('a manually created kubeadm cluster is not changed, and the comment says what to do', async () => {
    const other = hosts.host('w-1')
    const start = performance.now()
    await other.run('kubeadm init --kubernetes-version v1.36.3 --pod-network-cidr 10.99.0.0/16 > /root/init.log 2>&1')
    console.log(`The other control plane was created manually in ${seconds(start)} s`)
    const before = await other.run(CONTENT)
    pull = await site.openPullRequest({ [FILE]: hosts.spec() })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const run = await site.run(pull, (body) => body.includes('is a node of another Kubernetes cluster'))
    console.log(run)
    expect(run).toContain('kubeadm reset')
    expect(run).toContain('**Next:**')
    expect(await other.run(CONTENT)).toBe(before)
    expect(await other.run(NODES)).toMatch(/^w-1 /)
    const left = await hosts.host('cp-1').run('ls /etc/kubernetes/manifests; ls /var/lib/slipway 2>/dev/null || true')
    expect(left).toBe('')
  })

  test('once the machine has left that cluster, the run continues and fails on the unreachable registry by name', async () => {
    await hosts.host('w-1').run('kubeadm reset --force > /root/reset.log 2>&1')
    await site.lab.stopRegistry()
    const start = performance.now()
    const run = await again()
    console.log(`Without a registry it stopped after ${seconds(start)} s:\n${run}`)
    expect(run).toContain('### `home`: failed')
    expect(run).toContain(new URL(site.lab.registry).host)
    expect(run).toContain('**Next:**')
    // They list the same apt repositories with their own keys.
    const named = await hosts.host('w-1').run('apt-get update 2>&1; ls /etc/apt/sources.list.d')
    expect(named).not.toMatch(/^E:/m)
    expect(named).toMatch(/^docker\.list\nkubernetes\.list\nslipway-docker\.list\nslipway-kubernetes\.list$/m)
  })

  test('with the registry back, the run completes with two nodes whose pods reach each other', async () => {
    await site.lab.startRegistry()
    const start = performance.now()
    const run = await again()
    console.log(`Then it took ${seconds(start)} s:\n${run}\n${stepTimings(site)}`)
    expect(run).toContain('### `home`: done')
    const spec = hosts.spec()
    expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic('cp-1', 'w-1'))
    expect(await site.stepsLeft(spec)).toEqual([])
  })
})

function seconds(start: number): string {
  return ((performance.now() - start) / 1_000).toFixed(0)
}
