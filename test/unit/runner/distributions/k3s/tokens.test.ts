import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { simulatedSite, CP_1, K3S_TOKEN, only, type Site, W_1 } from '../../simulated-site.ts'

const SERVER = '/var/lib/rancher/k3s/server'
const TOKEN = '/etc/rancher/k3s/token'
const AGENT_TOKEN = '/etc/rancher/k3s/agent-token'
const SERVERS = [CP_1, { ...CP_1, name: 'cp-2', address: '10.4.0.12' }, { ...CP_1, name: 'cp-3', address: '10.4.0.13' }]
const SUCCEEDED = { outcome: 'succeeded' }

const k3sSite = () =>
  simulatedSite({
    kubernetes: '{ distribution: k3s, version: 1.36 }',
    cni: '{ kind: flannel }',
    endpoint: '{ address: 10.4.0.10 }',
    machines: [...SERVERS, W_1],
  })
const read = (site: Site, machine: string, path: string) => site.world.hosts.readFile(machine, path)?.trim()
const prefix = (site: Site) =>
  `K10${createHash('sha256')
    .update(site.world.hosts.readFile('cp-1', `${SERVER}/tls/server-ca.crt`)!)
    .digest('hex')}::`
const notes = async (site: Site) => (await site.changed((text) => text).plan()).plan?.notes ?? []
const INIT = only('prepare-host', 'init-k3s')

test('a new cluster gives agents their own token, and joining machines the CA hash', async () => {
  await using site = await k3sSite()
  expect((await site.run(site.firstPlan(), INIT)).outcome).toEqual(SUCCEEDED)
  const agentToken = read(site, 'cp-1', AGENT_TOKEN)
  expect(agentToken).toMatch(/^[0-9a-f]{64}$/)
  // A token that cannot be read is not a missing one: agents would be given the server token.
  for (const damage of ['mkdir', 'touch']) {
    await site.world.hosts.runAsRoot('cp-1', `mv ${AGENT_TOKEN} /root/token; ${damage} ${AGENT_TOKEN}`)
    const { outcome } = await site.run(site.firstPlan(), ({ id }) => id === 'join-k3s/w-1')
    const problem = { code: 'k3s.start', where: 'cp-1', what: expect.stringContaining(AGENT_TOKEN) }
    expect(outcome).toMatchObject({ failed: [{ problem }] })
    expect(JSON.stringify(outcome)).not.toContain(K3S_TOKEN)
    expect([site.keys.k3sAgentToken(), read(site, 'w-1', TOKEN)]).toEqual([agentToken, undefined])
    await site.world.hosts.runAsRoot('cp-1', `rm -r ${AGENT_TOKEN}; mv /root/token ${AGENT_TOKEN}`)
  }
  // The servers are the source of truth, as after a manual rotation.
  site.keys.recordK3sToken('outdated')
  site.keys.recordK3sAgentToken(undefined)
  expect((await site.run(site.firstPlan(), only('join-k3s'))).outcome).toEqual(SUCCEEDED)

  expect(read(site, 'w-1', TOKEN)).toBe(`${prefix(site)}node:${agentToken}`)
  expect((await site.world.hosts.runAsRoot('w-1', `grep -rl ${K3S_TOKEN} /etc /var/lib /run`)).stdout).toBe('')
  expect(read(site, 'cp-2', TOKEN)).toBe(`${prefix(site)}server:${K3S_TOKEN}`)
  for (const { name } of SERVERS) expect(read(site, name, `${SERVER}/agent-token`)).toBe(read(site, 'w-1', TOKEN))
  expect((await notes(site)).join()).not.toContain('server token')
})

test('a cluster without an agent token gets none, still admits servers and agents, and gets a note', async () => {
  await using site = await k3sSite()
  expect((await site.run(site.firstPlan(), only('prepare-host'))).outcome).toEqual(SUCCEEDED)
  // Earlier releases wrote only this file.
  site.world.hosts.writeFile('cp-1', TOKEN, `${K3S_TOKEN}\n`)
  expect((await site.run(site.firstPlan(), only('init-k3s', 'join-k3s'))).outcome).toEqual(SUCCEEDED)

  for (const { name } of SERVERS) expect(read(site, name, AGENT_TOKEN)).toBeUndefined()
  expect(read(site, 'w-1', TOKEN)).toBe(`${prefix(site)}node:${K3S_TOKEN}`)
  expect(await notes(site)).toContainEqual(expect.stringContaining('Add an agent token to an existing cluster'))
})

test('a machine joins with the stored tokens when no server of the spec is reachable', async () => {
  await using site = await k3sSite()
  expect((await site.run(site.firstPlan(), INIT)).outcome).toEqual(SUCCEEDED)
  const replaced = { ...site.lan, spec: { ...site.spec, machines: site.spec.machines.slice(1) } }
  const joined = await site.run(site.firstPlan(), ({ id }) => id === 'join-k3s/w-1', replaced)
  expect(joined.outcome).toEqual(SUCCEEDED)
  expect(read(site, 'w-1', TOKEN)).toBe(read(site, 'cp-1', `${SERVER}/agent-token`))
})
