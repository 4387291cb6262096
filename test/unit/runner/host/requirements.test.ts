import { afterAll, beforeAll, expect, test } from 'vitest'
import { hostFindings } from '../../../../runner/providers/existing-host/doctor.ts'
import { inspectRequirements } from '../../../../runner/host/requirements/inspect.ts'
import { parseInspection } from '../../../../runner/host/requirements/parse.ts'
import { targetOf } from '../../../../runner/host/ssh-target.ts'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import { FactsJson } from '../../../../src/core/protocol/wire.ts'
import { only, simulatedSite, type Site } from '../simulated-site.ts'

let site: Site
beforeAll(async () => {
  site = await simulatedSite({ prepared: false })
})
afterAll(() => site?.[Symbol.asyncDispose]())

const FAILS = '#!/bin/bash\nexit 2\n'

/** Runs `body` while w-1 has these additional files. */
async function withFiles(files: Readonly<Record<string, string>>, body: () => Promise<void>): Promise<void> {
  const { hosts } = site.world
  for (const [path, text] of Object.entries(files)) hosts.writeFile('w-1', path, text, 0o755)
  try {
    await body()
  } finally {
    await hosts.runAsRoot('w-1', `rm -r ${Object.keys(files).join(' ')}`)
  }
}

test.each<[Record<string, string>, string[]]>([
  [{ '/var/snap/microk8s/current': '' }, ['host.another-cluster']],
  [{ '/proc/net/tcp6': '  0: 0000:280A 0000:0000 0A 0\n' }, ['host.port-in-use']],
  [{ '/proc/net/tcp6': '  0: 0000:280A 0000:0016 01 0\n' }, []],
  [{ '/run/systemd/container': 'lxc\n' }, ['host.container']],
  [{ '/run/systemd/container': 'lxc\n', '/dev/kmsg': '' }, []],
  [{ '/usr/local/bin/date': '#!/bin/bash\necho 1000000000\n' }, ['host.clock']],
  [{ '/usr/local/bin/df': '#!/bin/bash\necho /dev/sda1 1000 970 30 97% /\n' }, ['host.disk-space']],
  [{ '/usr/local/bin/df': FAILS }, ['host.look']],
  [{ '/usr/local/bin/dpkg-query': FAILS }, ['host.look']],
  [{ '/etc/iptables/rules.v4': '', '/usr/local/sbin/iptables': FAILS }, ['host.look']],
  [
    { '/usr/local/sbin/modprobe': FAILS, '/sys/module/overlay/a': '', '/sys/module/br_netfilter/a': '' },
    ['host.kernel-module'],
  ],
])('a host with %j fails %j', (files, codes) =>
  withFiles(files, async () => {
    const result = await inspectRequirements(targetOf(site.spec.machines[1]!, site.lan), site.lan)
    expect(result?.unmet.map(({ code }) => code)).toEqual(codes)
  }),
)

test.each([
  ['127.0.0.53', '10.4.0.1', 'running', []],
  ['127.0.0.53', '127.0.0.1', 'running', ['host.resolver']],
  ['127.0.0.1', '10.4.0.1', 'running', []],
  ['127.0.0.1', '10.4.0.1', 'stopped', ['host.resolver']],
])(
  'a host that asks %s, and whose systemd-resolved asks %s and is %s, fails %j',
  async (own, upstream, state, codes) => {
    const configure = (first: string, second: string, verb: string) =>
      site.world.hosts.runAsRoot(
        'w-1',
        `printf 'nameserver ${first}' > /etc/resolv.conf; echo 'nameserver ${second}' > /run/systemd/resolve/resolv.conf
systemctl ${verb} systemd-resolved`,
      )
    await configure(own, upstream, state === 'running' ? 'start' : 'stop')
    const result = await inspectRequirements(targetOf(site.spec.machines[1]!, site.lan), site.lan)
    await configure('10.4.0.1', '10.4.0.1', 'start')
    expect(result?.unmet.map(({ code }) => code)).toEqual(codes)
  },
)

test('doctor, the plan and the run name the same obstacle, and no host is changed', () =>
  withFiles({ '/usr/local/bin/date': '#!/bin/bash\necho 1000000000\n' }, async () => {
    const { hosts } = site.world
    const changes = () => [hosts.mutations('cp-1').length, hosts.mutations('w-1').length]
    const before = changes()
    const what = "the clock of w-1 is more than 5 minutes behind the runner's"
    const findings = await hostFindings(site.spec, site.lan)
    expect(findings.filter(({ state }) => state === 'problem')).toMatchObject([{ about: 'host w-1', what }])
    const facts = await gatherFacts(site.spec, site.lan)
    expect(FactsJson.parse(facts)).toEqual(facts)
    expect((await site.changed((text) => text).plan()).problems).toMatchObject([{ code: 'host.clock', what }])
    // This plan was made without facts.
    const { outcome } = await site.run(site.firstPlan(), only('await-host', 'prepare-host'))
    expect(outcome).toMatchObject({ failed: [{ step: 'await-host/w-1', problem: { code: 'host.clock', what } }] })
    expect(changes()).toEqual(before)
  }))

test.each([
  ['cgroup2=cpu memory', { version: 2, controllers: ['cpu', 'memory'] }],
  ['cgroup2-elsewhere=\ncgroup1=memory', { version: 1, controllers: ['memory'] }],
  ['cgroup2-elsewhere=\ncgroup2-elsewhere=memory\ncgroup1=cpu', { version: 2, controllers: ['memory'] }],
  ['', undefined],
])('reads the cgroups from %j', (stdout, cgroups) => {
  expect(parseInspection(stdout, { from: 0, to: 0 }).cgroups).toEqual(cgroups)
})

test('a slow login is not clock skew', () => {
  const skew = (time: number) => parseInspection(`time=${time}`, { from: 1_000_000, to: 2_000_000 }).clockSkewSeconds
  expect([skew(990), skew(1_500), skew(2_010)]).toEqual([-10, 0, 10])
})
