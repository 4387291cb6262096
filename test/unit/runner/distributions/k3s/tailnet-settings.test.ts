import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { joinTailnet } from '../../../../../runner/distributions/k3s/join-tailnet.ts'
import { keptSettings } from '../../../../../runner/distributions/k3s/tailnet-settings.ts'
import { readSettings, writeSettings } from '../../../../../sim/ssh/tailscale-prefs.ts'
import { simulatedSite, CP_1, only, type Site } from '../../simulated-site.ts'

describe("a machine with its owner's Tailscale settings", () => {
  let site: Site
  beforeAll(async () => {
    site = await simulatedSite({
      kubernetes: '{ distribution: k3s, version: 1.36, tailnet: { connection: home-tailnet } }',
      cni: '{ kind: flannel }',
      tailscale: true,
      machines: [CP_1],
    })
    site.useTailnetKey(site.world.hosts.tailnet.newKey())
  })
  afterAll(() => site?.[Symbol.asyncDispose]())

  const host = () => site.world.hosts.host('cp-1')
  const join = async () => (await site.run(site.firstPlan(), only('join-tailnet'))).outcome
  const OWN = {
    ssh: 'true',
    'accept-dns': 'false',
    'advertise-routes': '10.4.0.0/24,10.5.0.0/24',
    webclient: 'true',
    'auto-update': 'false',
  }

  test('keeps them at the first login', async () => {
    await site.world.hosts.runAsRoot(
      'cp-1',
      'tailscale set --ssh --webclient --auto-update=false --accept-dns=false --advertise-routes=10.4.0.0/24,10.5.0.0/24',
    )
    expect(await join()).toEqual({ outcome: 'succeeded' })
    expect(readSettings(host())).toMatchObject(OWN)
  })

  test('keeps them when its expired login is renewed', async () => {
    await site.world.hosts.runAsRoot('cp-1', 'tailscale set --accept-routes --operator=ops')
    site.world.hosts.tailnet.expireLogin('cp-1')
    expect(await join()).toEqual({ outcome: 'succeeded' })
    expect(readSettings(host())).toMatchObject({ ...OWN, 'accept-routes': 'true', operator: 'ops' })
  })

  test('does not send the key to another login server, and names that setting', async () => {
    writeSettings(host(), { ...readSettings(host()), 'login-server': 'https://headscale.example' })
    site.world.hosts.tailnet.expireLogin('cp-1')
    const what = expect.stringContaining('--login-server=https://headscale.example')
    expect(await join()).toMatchObject({ failed: [{ problem: { code: 'tailnet.settings', what } }] })
  })
})

test.each([
  [
    'an exit node and a subnet router',
    { AdvertiseRoutes: ['0.0.0.0/0', '::/0', '10.4.0.0/24'], NoSNAT: true },
    ['--advertise-routes=10.4.0.0/24', '--advertise-exit-node=true', '--snat-subnet-routes=false'],
  ],
  ['a netfilter mode', { NetfilterMode: 0 }, ['--netfilter-mode=off']],
  ['the defaults of an older release before its first login', { ControlURL: '', RouteAll: true, NetfilterMode: 2 }, []],
  ['a value with a line break', { Hostname: 'a\n--reset' }, []],
])('derives the flags for %s', (_name, prefs, flags) => {
  expect(keptSettings(JSON.stringify(prefs)).up).toEqual(flags)
})

test('derives no flags from output that is not JSON', () => {
  expect(keptSettings('unknown subcommand')).toEqual({ up: [], set: [], lost: [] })
})

test.each([
  ['NoState', 'tailnet.join'],
  ['NeedsLogin', 'tailnet.login-ended'],
])("reports the owner's login in state %s as %s", async (state, code) => {
  const run = async () => ({ exit: 0, stdout: `tailscale=yes\nstate=${state}\nlogin=theirs\n`, stderr: '' })
  const step = { target: { machine: 'desk' }, interface: 'tailscale0' }
  await expect(joinTailnet.apply(step as never, { remote: { run } } as never, {} as never)).rejects.toMatchObject({
    code,
  })
})

test('names the settings that no flag restores', () => {
  const prefs = { ExitNodeID: 'nTzBx3CNTRL', AdvertiseServices: ['svc:web'], DriveShares: [{ name: 'films' }] }
  expect(keptSettings(JSON.stringify(prefs)).lost).toEqual(['an exit node', 'advertised Services', 'Taildrive shares'])
})
