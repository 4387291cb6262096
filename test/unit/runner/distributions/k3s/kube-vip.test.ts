import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { shellScript } from '../../../../../runner/host/shell-script.ts'
import { blueprint } from '../../../../../src/blueprint/blueprint.ts'
import { digest } from '../../../../../src/core/base/canonical.ts'
import { noFacts } from '../../../../../src/core/model/facts.ts'
import type { HostRecipe } from '../../../../../src/core/model/steps/host.ts'
import { applied, homeSpec, host, k3sOf, planOf } from '../../../core/plan-spec.ts'
import { CP_1, only, simulatedSite } from '../../simulated-site.ts'

const MANIFEST = '/var/lib/rancher/k3s/server/manifests/slipway-kube-vip.yaml'
const SETTINGS = '/run/slipway-kube-vip.yaml'

describe("kube-vip's interface", () => {
  const onVms = homeSpec({
    kubernetes: k3sOf('1.36.3'),
    endpoint: { host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] },
  })
  const spec = { ...onVms, machines: [host('cp-1', { role: 'control-plane', address: '10.4.0.11' })] }
  const recipe = blueprint(spec).recipes['cp-1']!
  const fileOf = ({ files }: HostRecipe, name: string) => files.find(({ path }) => path.endsWith(name))?.content ?? ''
  const subnet = (device: string) => `10.4.0.0/24 dev ${device} proto kernel scope link src 10.4.0.11\n`
  const DEFAULT = 'default via 192.168.1.1 dev eth0 proto dhcp\n'

  test.each([
    ['is that of its subnet', subnet('enp2s0.40'), { interface: 'enp2s0.40' }],
    ["is left to kube-vip if that is the default route's", subnet('wlan0') + subnet('eth0'), null],
    ['is left to kube-vip if no subnet has the address', '', null],
  ])('%s', (_, routes, expected) => {
    const root = mkdtempSync(join(tmpdir(), 'slipway-kube-vip-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    const [, path = ''] =
      /ExecStartPre=\/bin\/sh (\S+)/.exec(fileOf(recipe, 'k3s.service.d/slipway-kube-vip.conf')) ?? []
    const ip = `ip() { printf '${DEFAULT}'; if [ "$5" = 10.4.0.10 ]; then printf '${routes}'; fi; }`
    execFileSync('sh', ['-c', `${ip}; sleep() { :; }\n${fileOf(recipe, path).replace(SETTINGS, 'out')}`], { cwd: root })
    expect(parse(readFileSync(join(root, 'out'), 'utf8'))).toEqual(expected)
  })

  test('reaches the pod through a file that a server may lack', () => {
    const { containers, volumes } = parse(fileOf(recipe, MANIFEST)).spec.template.spec
    expect(volumes[1]).toEqual({ name: 'settings', hostPath: { path: SETTINGS, type: 'FileOrCreate' } })
    expect(containers[0].args).toEqual(['manager', `--config-file=${containers[0].volumeMounts[1].mountPath}`])
    expect(shellScript('distributions/k3s/scripts/kube-vip.sh')).toContain(SETTINGS)
  })

  test('changes nothing on VMs, and restarts no existing server', () => {
    expect(JSON.stringify(blueprint(onVms).recipes)).not.toContain(SETTINGS)
    const released = blueprint(spec).earlierRecipes('cp-1')[0]!.recipe
    expect(JSON.stringify(released)).not.toContain(SETTINGS)
    const facts = applied(planOf(spec), noFacts('home'))
    const earlier = { ...facts.machines['cp-1']!.host!, recipeDigest: digest(released) }
    expect(planOf(spec, { ...facts, machines: { 'cp-1': { host: earlier } } }).steps).toEqual([])
  })
})

test('a server whose kube-vip does not start fails with the image, and stays unfinished', async () => {
  await using site = await simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36 }',
    cni: '{ kind: flannel }',
    endpoint: '{ address: 10.4.0.10 }',
    machines: [CP_1],
  })
  const plan = site.firstPlan()
  await site.run(plan, only('await-host', 'prepare-host'))
  // The simulator starts the container only for an image of this name.
  await site.world.hosts.runAsRoot('cp-1', `sed -i 's#/kube-vip:#/missing:#' ${MANIFEST}`)
  const { outcome } = await site.run(plan, only('init-k3s'))
  expect(outcome).toMatchObject({
    failed: [{ problem: { code: 'k3s.start', what: expect.stringContaining('can pull ghcr.io/kube-vip/kube-vip:') } }],
  })
  expect(site.world.hosts.readFile('cp-1', '/var/lib/slipway/making')).toBeDefined()
})
