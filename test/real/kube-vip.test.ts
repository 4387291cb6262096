import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import { addUplink } from '../../lab/host-variants.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { missingForCi } from './artifact-cache.ts'
import { type BareHosts, openBareHosts } from './bare-hosts.ts'
import { type Checkout, openCheckout } from './checkout.ts'
import { verifyCluster } from './component-cluster.ts'
import { FILE, REPOSITORY, type RealEnvironment, realEnvironment } from './environment.ts'
import { missingSoftware, programImage } from './supplied-software.ts'
import { skipWithout } from './prerequisites.ts'
import { isApiReady, watchApi } from './replacement-story.ts'

const [FROM, TO] = ['1.35.4', '1.36.3'] as const
const missing =
  missingForLab() ?? missingForArtifacts() ?? missingForCi(kubernetes(FROM)) ?? missingSoftware('kube-vip')
const PLANES = ['cp-1', 'cp-2', 'cp-3']
const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'

describe('control planes behind kube-vip', skipWithout(missing), () => {
  let site: RealEnvironment
  let hosts: BareHosts
  let checkout: Checkout
  let vip: string
  let key: Awaited<ReturnType<typeof newAgeKey>>
  let members = PLANES
  let version: string = FROM

  const spec = (names = members): string =>
    `${hosts
      .spec()
      .replace(`version: ${TO}`, `version: ${version}`)
      .replaceAll('role: worker', 'role: control-plane')
      .replace(/^.*name: (cp-\d),.*\n/gm, (line, name: string) =>
        names.includes(name) ? line : '',
      )}  endpoint: { address: ${vip}, managedBy: kube-vip }
  backup: { etcd: { recipients: [${key.recipient}] } }
`
  const merge = async (): Promise<void> => {
    const pull = await site.openPullRequest({ [FILE]: spec() })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const first = await site.run(pull, (body) => /### .*: (waiting|done|failed|refused)/.test(body))
    if (/### .*: waiting/.test(first)) await site.forge.comment(REPOSITORY, pull.number, 'ada', '/slipway apply')
    expect(await site.run(pull)).toContain('### `home`: done')
    expect(await site.stepsLeft(spec())).toEqual([])
  }
  /** `cp-1 host0` for each machine that has the virtual IP. */
  const holders = async (): Promise<readonly string[]> => {
    const on = PLANES.filter((name) => hosts.host(name).isOn)
    const found = await Promise.all(on.map((name) => hosts.host(name).run(`ip -o address show to ${vip}/32`)))
    return found.flatMap((line, n) => (line.trim() === '' ? [] : `${on[n]} ${line.split(/\s+/)[1]}`))
  }
  const holder = async (): Promise<string> => {
    const found = await holders()
    expect(found).toEqual([expect.not.stringContaining('wan0')])
    return found[0]!.split(' ')[0]!
  }
  const untilReady = () => site.until('the API', async () => (await isApiReady(vip)) || undefined)
  /** Reports the longest time without a ready API at the virtual IP. */
  const reportGap = async (event: string, action: () => Promise<void>): Promise<void> => {
    using api = watchApi(vip)
    await action()
    await untilReady()
    console.log(`${event}: the longest gap was ${api.longestGapSeconds()} s`)
  }

  beforeAll(async () => {
    const images = [programImage('ghcr.io/kube-vip/kube-vip:v1.2.3', 'kube-vip')]
    site = await realEnvironment({ kubernetes: [TO, FROM], images, allow: { impact: 'replace' } })
    hosts = await openBareHosts(site, PLANES)
    for (const name of PLANES) {
      await hosts.host(name).run('cloud-init status --wait > /dev/null || true')
      await addUplink(hosts.host(name))
    }
    vip = site.network.address(10)
    key = await newAgeKey()
    checkout = await openCheckout(site)
  })
  afterAll(async () => {
    checkout?.[Symbol.dispose]()
    await hosts?.[Symbol.asyncDispose]()
    await site?.[Symbol.asyncDispose]()
  })

  test('are created by one pull request, on hosts whose default route is on another interface', async () => {
    await merge()
    expect(PLANES).toContain(await holder())
  })

  test('move the address after a power cut', async () => {
    const lost = await holder()
    await reportGap('A power cut', () => hosts.host(lost).cutPower())
    const next = await holder()
    expect(next).not.toBe(lost)
    console.log(await hosts.host(next).run('cat /var/log/pods/*_kube-vip-*/kube-vip/*.log | tail -n 20'))
    hosts.host(lost).powerOn()
    await site.until(`${lost} to return`, async () => (await isApiReady(hosts.host(lost).address)) || undefined)
    await holder()
  })

  test('are upgraded to the next minor', async () => {
    version = TO
    await reportGap('An upgrade', merge)
    const nodes = await hosts.host(await holder()).run(`${KUBECTL} get nodes -o 'jsonpath={..kubeletVersion}'`)
    expect(nodes.split(' ')).toEqual(PLANES.map(() => `v${TO}`))
    await verifyCluster({ checkout })
  })

  test('are restored on the first machine, once the others are wiped with the printed command', async () => {
    const [first, ...others] = PLANES.map((name) => hosts.host(name))
    // The wipe must also release the address, so another machine has to hold it.
    await site.until('the address to leave the first machine', async () => {
      const found = await holders()
      if (found.length === 1 && !found[0]!.startsWith(PLANES[0]!)) return found
      await first!.run('pkill -x kube-vip || true')
      return undefined
    })
    await untilReady()
    await site.runner.stop()
    await first!.run(`${KUBECTL} create configmap before`)
    await checkout.run('git pull -q; slipway backup now home')
    await first!.run(`${KUBECTL} create configmap after`)
    const state = join(site.folder, 'state')
    const backups = readdirSync(state, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith('.tar.age'),
    )
    checkout.put('../identity', key.identity)
    // A restore takes a spec with one control plane.
    checkout.put(FILE, spec(PLANES.slice(0, 1)))
    const restore = `slipway backup restore home --from '${join(state, backups.toSorted().at(-1)!)}' --identity ../identity --over home --yes`
    const refusal = await checkout.run(`! ${restore}`)
    expect(refusal).toContain(`${vip}/32`)
    const [command = ''] = /kubeadm reset -f[^`\n]*\/32/.exec(refusal) ?? []
    await reportGap('A restore', async () => {
      await Promise.all(others.map((machine) => machine.run(command)))
      console.log(await checkout.run(restore))
    })
    await holder()
    expect(await first!.run(`${KUBECTL} get configmap before after --ignore-not-found -o name`)).toBe(
      'configmap/before\n',
    )
    expect(await first!.run('cat /etc/kubernetes/manifests/kube-vip.yaml')).not.toContain('super-admin')
    await checkout.run('git checkout -q . && slipway apply home --yes')
    await site.startRunner()
    expect(await site.stepsLeft(spec())).toEqual([])
    await verifyCluster({ checkout })
  })

  test('hand the address over when its holder is removed', async () => {
    const leaving = await holder()
    // The number of control planes must stay odd.
    members = PLANES.filter((name) => name !== leaving).slice(0, 1)
    await reportGap('Removing the holder', merge)
    expect([await holder()]).toEqual(members)
    await verifyCluster({ checkout })
  })
})
