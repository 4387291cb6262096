import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { kubernetes } from '../../lab/artifacts/kubernetes.ts'
import type { SimPullRequest } from '../../sim/forge.ts'
import { newAgeKey, type AgeKeyPair } from '../../src/secrets/age.ts'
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

const OLDER = '1.35.4'
const TO = '1.36.3'
const missing = missingForLab() ?? missingForArtifacts()
const missingOlder = missingForCi(kubernetes(OLDER))
/** The initial version: the older minor, if its artifacts are available. */
const FROM = missingOlder === undefined ? OLDER : TO
const NODES = ['cp-1', 'w-1', 'w-2']
const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'
const SERVED = 'openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -serial'
/** Creates a certificate that expires in ten days. */
const AGE = `cd /etc/kubernetes/pki
echo extendedKeyUsage=clientAuth > /run/usage
openssl req -new -key apiserver-etcd-client.key -subj /CN=kube-apiserver-etcd-client 2>/dev/null |
  openssl x509 -req -CA etcd/ca.crt -CAkey etcd/ca.key -set_serial 7 -days 10 -extfile /run/usage -out apiserver-etcd-client.crt 2>/dev/null`

/** Expires the certificates, including the kubelet's, without which it starts no pods. */
const END = `${AGE.replace('-days 10', '-days 0')}
pem=/var/lib/kubelet/pki/kubelet-client-current.pem
openssl req -new -key $pem -subj /O=system:nodes/CN=system:node:cp-1 2>/dev/null |
  openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial 8 -days 0 -out /run/ended 2>/dev/null
openssl pkey -in $pem >> /run/ended
cat /run/ended > $pem
sync`

/** The tests share one aging cluster, and each continues where the previous one ended. */
describe('long-term operation of a cluster, following the guides', skipWithout(missing), () => {
  let site: RealEnvironment
  let checkout: Checkout
  let recovery: AgeKeyPair
  /** The last pull request that was applied. */
  let pull: SimPullRequest
  const at = (version: string): string =>
    site.spec(2, { version, more: `  backup: { etcd: { recipients: [${recovery.recipient}] } }\n` })
  beforeAll(async () => {
    site = await realEnvironment({ kubernetes: FROM === TO ? [TO] : [TO, FROM], allow: { impact: 'replace' } })
    recovery = await newAgeKey()
  })
  afterAll(async () => {
    checkout?.[Symbol.dispose]()
    await site?.[Symbol.asyncDispose]()
  })

  test(`starts on ${FROM} and is backed up on schedule`, async () => {
    const start = performance.now()
    pull = await site.openPullRequest({ [FILE]: at(FROM) })
    await site.plan(pull)
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    const run = await site.run(pull)
    expect(run).toContain('### `home`: done')
    expect(run).toContain(`${NODES.length} nodes on Kubernetes ${FROM}`)
    console.log(`Created in ${seconds(start)} s\n${stepTimings(site)}`)
    await deployWorkload(site, at(FROM))
    checkout = await openCheckout(site)
    const clusters = join(site.folder, 'state/clusters')
    await site.until('the scheduled backup', () =>
      readdirSync(clusters, { recursive: true, encoding: 'utf8' }).find((name) => /backups\/.*\.json$/.test(name)),
    )
    expect(await site.on(at(FROM), 'cp-1', 'ls /var/lib/etcd')).toBe('member')
    expect(await checkout.run('slipway status home')).toMatch(/latest backup \d{4}-\d\d-\d\d/)
  })

  test(
    `upgrades to ${TO} after a backup, control plane first and then each worker, while a workload stays available`,
    skipWithout(missingOlder),
    async () => {
      const [change = '', before = '', after = ''] = codeBlocks('upgrade-kubernetes.md', 'sh')
      const spec = at(TO)
      console.log(await checkout.run(change))
      pull = await checkout.openPullRequest('kubernetes-1.36')
      const plan = await site.plan(pull)
      expect(plan).toContain(`Kubernetes ${FROM} → ${TO}`)
      expect(plan).toContain('nothing is destroyed')
      expect(await checkout.run(before)).toMatch(/default +shop +1 /)

      const watch = watchAvailability(site, spec)
      const start = performance.now()
      await site.forge.merge(REPOSITORY, pull.number, 'ada')
      const run = await site.run(pull)
      const took = seconds(start)
      const seen = await watch.end()
      console.log(`${run}\n${stepTimings(site)}\nUpgraded in ${took} s. The shop meanwhile: ${JSON.stringify(seen)}`)
      expect(run).toContain('### `home`: done')
      expect(run).toContain('`home` backed up')
      expect(seen.least).toBeGreaterThanOrEqual(1)

      const said = await checkout.run(after)
      console.log(said)
      for (const name of NODES) expect(said).toMatch(new RegExp(`^${name} +Ready +\\S+ +\\S+ +v${TO}$`, 'm'))
      expect(said).toContain('matches the spec, no changes')
      expect(await site.kubectl(spec, 'get', 'nodes', '-o', 'jsonpath={.items[*].spec.unschedulable}')).toBe('')
      expect(await traffic((script) => site.on(spec, 'cp-1', script))).toEqual(allTraffic(...NODES))
      expect(await site.stepsLeft(spec)).toEqual([])
    },
  )

  test('rejects an unsupported version change in the plan', async () => {
    expect(await site.plan(await site.openPullRequest({ [FILE]: at(OLDER) }))).toContain(
      'Kubernetes cannot be downgraded',
    )
  })

  test('shows and renews expiring certificates, and the control plane serves the new ones', async () => {
    const spec = at(TO)
    const shown = async (): Promise<string> =>
      /control plane certificates: until (\S+)/.exec(await checkout.run('slipway status home'))?.[1] ?? ''
    const before = await site.on(spec, 'cp-1', SERVED)
    expect(before).toMatch(/^serial=/)
    const far = await shown()
    await site.on(spec, 'cp-1', AGE)
    const soon = await shown()
    expect(soon < far).toBe(true)
    expect(await site.stepsLeft(spec)).toEqual(['renew-certificates/cp-1', 'await-cluster/home'])
    const start = performance.now()
    const { plan, run } = await applyAgain(site, pull)
    expect(plan).toContain(`certificates expire on ${soon}`)
    expect(run).toContain('### `home`: done')
    console.log(`Certificates: until ${soon}, renewed in ${seconds(start)} s, until ${await shown()}`)
    expect((await shown()) >= far).toBe(true)
    expect(await site.on(spec, 'cp-1', SERVED)).not.toBe(before)
    expect(await site.on(spec, 'cp-1', 'ls /etc/kubernetes/manifests')).toBe(
      'etcd.yaml\nkube-apiserver.yaml\nkube-controller-manager.yaml\nkube-scheduler.yaml',
    )
    expect(await site.on(spec, 'cp-1', 'ls /var/lib/slipway')).not.toContain('renewing')
    expect(await site.kubectl(spec, 'get', 'nodes', '--no-headers')).toMatch(/cp-1 +Ready[\s\S]*w-1 +Ready/)
    expect(await site.stepsLeft(spec)).toEqual([])
  })

  test('recovers a control plane whose certificates expired while it was off', async () => {
    const spec = at(TO)
    const machine = site.machine('cp-1')
    await site.on(spec, 'cp-1', END)
    await machine.cutPower()
    machine.powerOn()
    await machine.waitForSsh()
    expect(await site.stepsLeft(spec)).toEqual(['renew-certificates/cp-1'])
    const start = performance.now()
    const { plan, run } = await applyAgain(site, pull)
    expect(plan).toContain('certificates expired on')
    expect(run).toContain('### `home`: done')
    console.log(`Back in ${seconds(start)} s`)
    await expect.poll(() => site.stepsLeft(spec), { timeout: 120_000, interval: 2_000 }).toEqual([])
  })

  // control-planes.test.ts follows the same guide for a control plane in every run.
  test.for(ALL ? ['exhaustive sweep'] : [])('recreates a worker whose VM is gone', async () => {
    await site.machines.destroy('pve/402')
    site.proxmox.control.removeVm(402)
    const [look = ''] = codeBlocks('add-resize-remove-nodes.md', 'sh')
    expect(await checkout.run(look)).toMatch(/home has drifted[^]*w-1: recreated on pve1[^]*→ Run `slipway apply home`/)
    const start = performance.now()
    const { plan, run } = await applyAgain(site, pull)
    expect(plan).toContain('w-1: recreated on pve1')
    expect(run).toContain('### `home`: done')
    console.log(`A lost worker was replaced in ${seconds(start)} s\n${stepTimings(site)}`)
    expect(await checkout.run(look)).toContain('matches the spec, no changes')
    expect(await traffic((script) => site.on(at(TO), 'cp-1', script))).toEqual(allTraffic(...NODES))
  })

  test("recovers from losing the control plane and runner, using the repository, an encrypted backup and a user's key", async () => {
    const [take = '', , , copy = '', restore = '', rest = ''] = codeBlocks('back-up-and-restore.md', 'sh')
    const spec = at(TO)
    // The user has a clone, the runner's configuration, the backup key and, shortly, the backup.
    checkout.put('../recovery.agekey', `${recovery.identity}\n`)
    await site.on(spec, 'cp-1', `${KUBECTL} create configmap photos --from-literal=first=kept`)
    expect(await checkout.run(take)).toContain('manual')
    expect(await checkout.run(copy)).toContain('contents match the manifest')
    await site.on(spec, 'cp-1', `${KUBECTL} create configmap later --from-literal=first=lost`)

    await site.runner.stop()
    const settings = readFileSync(join(checkout.folder, 'runner.yaml'), 'utf8')
    checkout.put('runner.yaml', settings.replace(/^app: .*\n/m, '').replace(/^state: .*$/m, 'state: ../state'))
    rmSync(join(site.folder, 'state'), { recursive: true })
    await site.machines.destroy('pve/401')
    site.proxmox.control.removeVm(401)

    const start = performance.now()
    console.log(`${await checkout.run(restore)}\nRestored in ${seconds(start)} s`)
    const said = await checkout.run(rest)
    console.log(`${said}\nFully recovered in ${seconds(start)} s`)
    for (const name of ['w-1', 'w-2']) expect(said).toMatch(new RegExp(`${name} +worker +Ready`))
    expect(said).toContain('matches the spec, no changes')
    const inside = (script: string): Promise<string> => site.machine('cp-1').run(script)
    // Components of a control plane that came back may start once more.
    await expect
      .poll(() => inside(`${KUBECTL} get configmap photos later -o name --ignore-not-found 2>&1 || true`), {
        timeout: 60_000,
        interval: 2_000,
      })
      .toBe('configmap/photos\n')
    expect(await traffic(inside)).toEqual(allTraffic(...NODES))
  })
})

function seconds(start: number): string {
  return ((performance.now() - start) / 1_000).toFixed(0)
}
