import { expect, test } from 'vitest'
import { startK3s } from '../../../../../runner/distributions/k3s/start-k3s.ts'
import { ownerMark } from '../../../../../src/core/model/owner-mark.ts'
import type { Step } from '../../../../../src/core/model/step.ts'
import { CP_1, K3S_TOKEN, only, simulatedSite, type Site } from '../../simulated-site.ts'

const DIRECTORY = '/etc/cni/net.d'
const PODMAN = '87-podman-bridge.conflist'

function k3sSite(kind: string): Promise<Site> {
  const kubernetes = '{ distribution: k3s, version: 1.36 }'
  return simulatedSite({ prepared: false, kubernetes, cni: `{ kind: ${kind} }`, machines: [CP_1] })
}

const write = (site: Site, name: string) => site.world.hosts.writeFile('cp-1', `${DIRECTORY}/${name}`, '{}')
const files = (site: Site) => site.world.hosts.host('cp-1').disk.names(DIRECTORY).toSorted()

async function start(site: Site): Promise<void> {
  const { done } = await site.run(site.firstPlan(), only('await-host', 'prepare-host', 'init-k3s'))
  expect(done).toContain('init-k3s/cp-1 applied')
}

async function leave(site: Site): Promise<void> {
  const { plan } = await site.changed((text) => text.replace('spec:\n', 'spec:\n  lifecycle: destroy\n')).plan()
  expect((await site.run(plan!)).done).toEqual(['reset-host/cp-1 applied'])
}

test("K3s's built-in Flannel leaves the user's CNI files alone", async () => {
  await using site = await k3sSite('flannel')
  const theirs = ['05-cilium.conflist', PODMAN]
  for (const name of theirs) write(site, name)
  await start(site)
  expect(files(site)).toEqual(theirs)
  await leave(site)
  expect(files(site)).toEqual(theirs)
})

test.each([
  ['cilium', ['05-cilium.conflist']],
  ['calico', ['10-calico.conflist', 'calico-kubeconfig']],
])("with %s, the user's CNI files are moved aside until the machine leaves", async (kind, ours) => {
  await using site = await k3sSite(kind)
  write(site, PODMAN)
  await start(site)
  expect(files(site)).toEqual([])
  for (const name of [...ours, 'nerdctl-bridge.conflist']) write(site, name)
  // An interrupted start is repeated, and must not take the cluster's own files for the user's.
  const { step } = site.firstPlan().steps.find(({ id }) => id === 'init-k3s/cp-1')!
  const tokens = { token: K3S_TOKEN, agentToken: site.keys.k3sAgentToken() }
  const context = { progress: () => undefined, signal: new AbortController().signal, deadline: Infinity }
  await startK3s(step as Step<'init-k3s'>, { role: 'server', tokens, restart: false }, site.lan, context)
  await leave(site)
  expect(files(site)).toEqual([PODMAN, 'nerdctl-bridge.conflist'])
})

test('a machine that joined without moving them gets back the files that Cilium renamed', async () => {
  await using site = await k3sSite('cilium')
  await site.run(site.firstPlan(), only('await-host', 'prepare-host'))
  site.world.hosts.writeFile('cp-1', '/var/lib/slipway/cluster', `${ownerMark(site.spec, 'cp-1')}\n`)
  for (const name of ['05-cilium.conflist', `${PODMAN}.cilium_bak`]) write(site, name)
  await leave(site)
  expect(files(site)).toEqual([PODMAN])
})
