import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { gatherFacts } from '../../../../runner/facts/gather.ts'
import { egressFindings } from '../../../../runner/host/egress/values.ts'
import { FactsJson } from '../../../../src/core/protocol/wire.ts'
import { egressDirectory, PLANTED, PROXY_URL, REGISTRY_PASSWORD } from '../../../support/egress-connections.ts'
import { CP_1, only, simulatedSite, type Site, withoutRepository } from '../simulated-site.ts'
import { selectCases } from '../../../support/breadth.ts'

const EGRESS = 'egress: { registryLogins: [hub], trustedCAs: [home-ca], proxy: { connection: squid } }'
const APT_PROXY = '/etc/apt/apt.conf.d/90slipway-proxy'
const CERTIFICATE = '/usr/local/share/ca-certificates/slipway-home-ca-1.crt'
const K3S = '{ distribution: k3s, version: 1.36 }'
const REGISTRIES = '/etc/rancher/k3s/registries.yaml'

const RUNTIMES = [
  {
    name: 'containerd',
    kubernetes: '{ distribution: kubeadm, version: 1.36.3 }',
    loginFile: '/etc/containerd/config.toml',
    login: (text: string): string => {
      const table =
        /v1\.images"\.registry\.configs\."registry-1\.docker\.io"\.auth\]\n +username = (.*)\n +password = (.*)\n/
      return (table.exec(text) ?? [])
        .slice(1)
        .map((value) => JSON.parse(value))
        .join(':')
    },
    prefix: '',
  },
  {
    name: 'crio',
    kubernetes: '{ distribution: kubeadm, version: 1.36.3, runtime: crio }',
    loginFile: '/etc/slipway/registry-auth.json',
    login: (text: string): string => atob(JSON.parse(text).auths['docker.io'].auth),
    prefix: '',
  },
  {
    name: 'k3s',
    kubernetes: K3S,
    loginFile: REGISTRIES,
    login: (text: string): string => Object.values(parse(text).configs['registry-1.docker.io'].auth).join(':'),
    prefix: 'CONTAINERD_',
  },
]

const newSite = (options: Parameters<typeof simulatedSite>[0]): Promise<Site> =>
  simulatedSite({ machines: [CP_1], cni: '{ kind: flannel }', prepared: false, ...options })

describe.each(selectCases(RUNTIMES, 1))(
  '$name with a login, a private CA and a proxy',
  ({ name, kubernetes, loginFile, login, prefix }) => {
    let site: Site
    let runner: Awaited<ReturnType<typeof egressDirectory>>
    /** Everything that leaves the runner. */
    const published: unknown[] = []
    beforeAll(async () => {
      runner = await egressDirectory()
      site = await newSite({ kubernetes, more: EGRESS, connections: runner.config().connections })
    })
    afterAll(async () => {
      await site?.[Symbol.asyncDispose]()
      runner[Symbol.dispose]()
    })

    const file = (path: string): string => site.world.hosts.readFile('cp-1', path) ?? ''
    const shell = async (command: string): Promise<string> => (await site.world.hosts.runAsRoot('cp-1', command)).stdout
    const filesWithSecrets = async (): Promise<readonly string[]> =>
      (
        await shell(
          `grep -rlE 'plante[d]7|${btoa(`ada:${PLANTED}`).slice(0, 12)}' /etc /var/lib /usr/local/share /tmp 2>/dev/null`,
        )
      )
        .split('\n')
        .filter(Boolean)
    const mutations = (): readonly string[] => site.world.hosts.mutations('cp-1')
    const preparations = async () => {
      const { plan } = await site.changed((text) => text).plan()
      published.push(plan, FactsJson.parse(await gatherFacts(site.spec, site.lan)))
      return { ...plan!, steps: plan!.steps.filter(only('prepare-host')).map((step) => ({ ...step, after: [] })) }
    }
    const succeed = async (...args: Parameters<Site['run']>): Promise<void> => {
      const run = await site.run(...args)
      published.push(args[0], run)
      expect(run.outcome).toMatchObject({ outcome: 'succeeded' })
    }

    test('a new host gets all three, and its secrets are for root alone', async () => {
      await succeed(site.firstPlan(), withoutRepository)
      expect(login(file(loginFile))).toBe(`ada:${REGISTRY_PASSWORD}`)
      expect(file(CERTIFICATE).trim()).toBe(runner.authority.trim())
      expect(file(APT_PROXY)).toContain(`Acquire::https::Proxy "${PROXY_URL}";`)
      expect(file('/etc/slipway/proxy.env')).toContain(
        `\n${prefix}HTTPS_PROXY=${PROXY_URL}\n${prefix}NO_PROXY=localhost,`,
      )
      expect(file(`/etc/systemd/system/${name}.service.d/slipway-proxy.conf`)).toContain('/etc/slipway/proxy.env')
      const secrets = await filesWithSecrets()
      expect(secrets.toSorted()).toEqual([APT_PROXY, loginFile, '/etc/slipway/proxy.env'].toSorted())
      expect(await shell(`stat -c '%a %U' ${secrets.join(' ')} /var/lib/slipway/egress | sort -u`)).toBe('600 root\n')
      expect(await shell('stat -c %a /var/lib/rancher/k3s/agent/etc/containerd')).toBe(name === 'k3s' ? '700\n' : '')
      expect((await preparations()).steps).toEqual([])
    })

    test('the CA is trusted before the first download, and images are pulled through the CRI', () => {
      const processes = site.world.hosts.processes()
      const first = processes.find((line) => /update-ca-certificates|apt-get .*update|apt-helper|^curl/.test(line))
      expect(first).toContain('update-ca-certificates')
      expect(processes.filter((line) => /\bctr .*pull/.test(line))).toEqual([])
    })

    test('a changed password is planned as a restart, with the same recipe digest', async () => {
      published.push(await gatherFacts(site.spec, site.lan))
      runner.write('hub-token', `${PLANTED}-second`)
      const plan = await preparations()
      expect(plan.steps).toMatchObject([
        { impact: 'restart', step: { recipeDigest: file('/var/lib/slipway/prepared').trim() } },
      ])
      const before = mutations().length
      await succeed(plan)
      expect(login(file(loginFile))).toBe(`ada:${PLANTED}-second`)
      expect(mutations().slice(before).join('\n')).toMatch(new RegExp(`restart ${name}`))
      expect((await preparations()).steps).toEqual([])
    })

    test('an unreadable password stops the step before it changes the host', async () => {
      runner.write('hub-token', '')
      const before = mutations().length
      const { outcome } = await site.run(await preparations())
      expect(() => egressFindings(site.lan)).toThrow('contains no valid password')
      expect(outcome).toMatchObject({ failed: [{ problem: { code: 'egress.password-file' } }] })
      expect(mutations()).toHaveLength(before)
      runner.write('hub-token', `${PLANTED}-second`)
    })

    test("no password, and not the host's record of them, is in a plan, facts, an event or a command line", () => {
      const { hosts } = site.world
      const text = JSON.stringify([
        published,
        hosts.processes(),
        hosts.commands().map(({ command }) => command),
        mutations(),
      ])
      for (const secret of [PLANTED, btoa(`ada:${PLANTED}`), file('/var/lib/slipway/egress').trim()])
        expect(text).not.toContain(secret)
    })

    test.each([
      ['without the section', (text: string) => text.replace(EGRESS, ''), 'prepare-host'],
      ['after a reset', (text: string) => text.replace('spec:\n', 'spec:\n  lifecycle: destroy\n'), 'reset-host'],
    ] as const)('%s, the host keeps none of them', async (_, change, kind) => {
      await succeed(await preparations())
      expect(await filesWithSecrets()).toHaveLength(3)
      const update = '#!/bin/bash\nls /usr/local/share/ca-certificates > /root/trusted\n'
      site.world.hosts.writeFile('cp-1', '/usr/local/sbin/update-ca-certificates', update, 0o755)
      site.world.hosts.writeFile('cp-1', '/root/trusted', 'not updated')
      const changed = site.changed(change)
      await succeed((await changed.plan()).plan!, only(kind), changed.hands)
      expect(await filesWithSecrets()).toEqual([])
      expect(
        [CERTIFICATE, '/var/lib/slipway/egress', `/etc/systemd/system/${name}.service.d/slipway-proxy.conf`].map(file),
      ).toEqual(['', '', ''])
      expect(file('/root/trusted')).toBe('')
    })
  },
)

test("the plan names a user's file that it replaces, and only until it is replaced", async () => {
  using runner = await egressDirectory()
  await using site = await newSite({ kubernetes: K3S, connections: runner.config().connections })
  const { hosts } = site.world
  await hosts.runAsRoot('cp-1', 'mkdir -p /etc/rancher/k3s')
  hosts.writeFile('cp-1', REGISTRIES, `password: ${PLANTED}\n`)
  const notes = (plan?: { readonly notes?: readonly string[] }) =>
    plan?.notes?.filter((note) => note.includes(REGISTRIES))
  expect(notes((await site.changed((text) => text).plan()).plan)).toEqual([])

  const changed = site.changed((text) => text.replace('spec:\n', 'spec:\n  egress: { registryLogins: [hub] }\n'))
  const { plan } = await changed.plan()
  expect(notes(plan)).toEqual([expect.stringContaining('on cp-1')])
  expect(JSON.stringify(plan)).not.toContain(PLANTED)
  await site.run(plan!, only('prepare-host'), changed.hands)
  expect(hosts.readFile('cp-1', `${REGISTRIES}.before-slipway`)).toBe(`password: ${PLANTED}\n`)
  expect((await gatherFacts(changed.hands.spec, changed.hands)).machines['cp-1']?.host?.unmanagedFiles).toBeUndefined()
})

test("K3s is downloaded with the proxy in curl's environment", async () => {
  using runner = await egressDirectory()
  await using site = await newSite({ kubernetes: K3S, more: EGRESS, connections: runner.config().connections })
  const { hosts } = site.world
  const wrapper = '#!/bin/bash\necho "$https_proxy $no_proxy" > /root/seen\n/usr/bin/curl "$@"\n'
  hosts.writeFile('cp-1', '/usr/local/bin/curl', wrapper, 0o755)
  await site.run(site.firstPlan(), only('prepare-host'))
  expect(hosts.readFile('cp-1', '/root/seen')).toContain(`${PROXY_URL} localhost,`)
})
