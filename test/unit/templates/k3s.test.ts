import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { componentsOf } from '../../../templates/components/index.ts'
import { machinesOf } from '../../../templates/machines/index.ts'
import type { BuiltSpec, Machine } from '../../../src/core/spec/cluster-spec.ts'
import { homeSpec, host, k3sOf, vm } from '../core/plan-spec.ts'
import { base, config, everything, file, spec, tailnet } from './k3s-specs.ts'

describe('settings of K3s', () => {
  test('of servers and agents', () => {
    expect(file(everything, 'cp-2', '/etc/rancher/k3s/config.yaml')).toMatchSnapshot('server')
    expect(file(everything, 'w-1', '/etc/rancher/k3s/config.yaml')).toMatchSnapshot('agent')
    expect(file(tailnet, 'desk', '/etc/rancher/k3s/config.yaml')).toMatchSnapshot('server over a tailnet')
  })

  test('join-only settings stay out of the recipe, so changing them restarts nothing', () => {
    const { k3s } = machinesOf(everything)
    expect(k3s).toEqual({
      'cp-1': {
        init: { 'cluster-init': true, 'node-taint': ['node-role.kubernetes.io/control-plane=:NoSchedule'] },
        join: { 'node-taint': ['node-role.kubernetes.io/control-plane=:NoSchedule'] },
      },
      'cp-2': {
        join: { 'node-taint': ['node-role.kubernetes.io/control-plane=:NoSchedule'] },
      },
      'cp-3': {
        join: { 'node-taint': ['node-role.kubernetes.io/control-plane=:NoSchedule'] },
      },
      'w-1': { join: {} },
    })
    expect(machinesOf(tailnet).k3s?.['desk']?.init).toEqual({})
    const without = { ...everything, machines: everything.machines.map((one): Machine => ({ ...one, taints: [] })) }
    expect(machinesOf(without).recipes).toEqual(machinesOf(everything).recipes)
    const grown = { ...everything, machines: [...everything.machines, vm('w-2', { vmid: 412, address: '10.4.0.22' })] }
    expect(machinesOf(grown).recipes['cp-1']).toEqual(machinesOf(everything).recipes['cp-1'])
  })

  test('backups enable local etcd snapshots, or install sqlite3', () => {
    const backup = { etcd: { schedule: '0 */6 * * *', keep: 28, recipients: ['age1x'] } }
    const withEtcd = { ...everything, backup }
    expect(config(withEtcd, 'cp-2')).toMatchObject({
      'etcd-snapshot-schedule-cron': '0 */6 * * *',
      'etcd-snapshot-retention': 5,
    })
    expect(machinesOf(withEtcd).recipes['w-1']).toEqual(machinesOf(everything).recipes['w-1'])
    const packages = (of: BuiltSpec, name: string) =>
      machinesOf(of)
        .recipes[name]?.packages.map((one) => one.name)
        .includes('sqlite3')
    const withSqlite = { ...tailnet, backup }
    expect(config(withSqlite, 'desk')).toEqual(config(tailnet, 'desk'))
    expect([packages(withSqlite, 'desk'), packages(withSqlite, 'laptop'), packages(tailnet, 'desk')]).toEqual([
      true,
      false,
      false,
    ])
  })

  test('no token appears in a recipe or a plan', () => {
    expect(JSON.stringify(machinesOf(everything))).not.toMatch(/"token"|\\ntoken:/)
    expect(config(everything, 'w-1')['token-file']).toBe('/etc/rancher/k3s/token')
  })
})

describe('files beside the settings', () => {
  test('the binary is verified, and a release mirror also supplies the images', () => {
    const paths = (of: BuiltSpec) => machinesOf(of).recipes['w-1']?.downloads
    expect(paths(spec())).toEqual([
      {
        path: '/usr/local/bin/k3s',
        mode: '0755',
        url: 'https://github.com/k3s-io/k3s/releases/download/v1.36.4%2Bk3s1/k3s$suffix',
        sums: 'https://github.com/k3s-io/k3s/releases/download/v1.36.4%2Bk3s1/sha256sum-$arch.txt',
        restarts: ['k3s-agent.service'],
      },
    ])
    const mirrors = { ...base.mirrors, binaries: { 'https://github.com': 'http://10.4.0.5/github.com' } }
    expect(paths(spec({}, { mirrors }))?.map(({ url }) => url)).toEqual([
      'http://10.4.0.5/github.com/k3s-io/k3s/releases/download/v1.36.4%2Bk3s1/k3s-airgap-images-$arch.tar.zst',
      'http://10.4.0.5/github.com/k3s-io/k3s/releases/download/v1.36.4%2Bk3s1/k3s$suffix',
    ])
  })

  test('units, registries and kube-vip', () => {
    expect(file(everything, 'cp-1', '/etc/systemd/system/k3s.service')).toMatchSnapshot('unit')
    expect(file(everything, 'w-1', '/etc/systemd/system/k3s-agent.service')).toContain(
      'ExecStart=/usr/local/bin/k3s agent',
    )
    expect(parse(file(everything, 'w-1', '/etc/rancher/k3s/registries.yaml') ?? '')).toEqual({
      mirrors: { 'docker.io': { endpoint: ['http://10.4.0.5:5000'] }, '*': {} },
    })
    expect(file(spec(), 'w-1', '/etc/rancher/k3s/registries.yaml')).toBeUndefined()
    const manifest = '/var/lib/rancher/k3s/server/manifests/slipway-kube-vip.yaml'
    expect(parse(file(everything, 'cp-3', manifest) ?? '')).toMatchObject({
      kind: 'DaemonSet',
      spec: {
        template: {
          spec: { containers: [{ env: expect.arrayContaining([{ name: 'address', value: '10.4.0.10' }]) }] },
        },
      },
    })
    expect(file(everything, 'w-1', manifest)).toBeUndefined()
  })

  test('on a tailnet, K3s waits for its address and restarts with Tailscale', () => {
    const unit = file(tailnet, 'laptop', '/etc/systemd/system/k3s-agent.service.d/tailnet.conf')
    expect(unit).toContain('PartOf=tailscaled.service')
    expect(unit).toContain('ip -4 -o address show dev tailscale0 | grep -qF " 100.101.1.2/"')
    expect(file(everything, 'w-1', '/etc/systemd/system/k3s-agent.service.d/tailnet.conf')).toBeUndefined()
  })

  test('a machine that joins the tailnet uses its assigned address', () => {
    const joining = spec(
      { datastore: 'sqlite', tailnet: { cidr: '100.64.0.0/10', interface: 'tailscale0', connection: 'home' } },
      {
        machines: [
          host('desk', { role: 'control-plane', address: '10.4.0.11' }),
          host('laptop', { address: '100.101.1.2' }),
        ],
        endpoint: { host: '10.4.0.11', port: 6443, keptBy: 'control-plane', certSANs: [] },
      },
    )
    expect(Object.keys(config(joining, 'desk'))).not.toContain('node-ip')
    expect(config(joining, 'desk')).toMatchObject({ 'flannel-iface': 'tailscale0', 'tls-san': ['10.4.0.11'] })
    expect(file(joining, 'desk', '/etc/systemd/system/k3s.service.d/tailnet.conf')).toContain(
      'grep -qF " $$(sed -n "s/^node-ip: //p" /etc/rancher/k3s/config.yaml.d/40-tailnet.yaml)/"',
    )
    expect(config(joining, 'laptop')).toEqual(config(tailnet, 'laptop'))
  })
})

test('bundled components are not installed twice', () => {
  expect(componentsOf(spec()).map(({ name }) => name)).toEqual(['apps'])
  expect(componentsOf(homeSpec()).map(({ name }) => name)).toContain('flannel')
})

test("Cilium's MTU fits the tailnet", () => {
  const cni = {
    kind: 'cilium',
    version: '1.20.0',
    encryption: 'none',
    routing: 'tunnel',
    gatewayApi: false,
    ingress: false,
    hubble: { relay: false, ui: false },
  } as const
  const network = { ...base.network, cni }
  const source = (of: BuiltSpec) => componentsOf(of).find(({ name }) => name === 'cilium')?.source
  expect(source({ ...tailnet, network })).toMatchObject({ values: { MTU: 1280 } })
  expect(source({ ...everything, network })).not.toHaveProperty('values.MTU')
})

describe('the snapshot schedule', () => {
  const scheduled = (weekdays: string): BuiltSpec =>
    homeSpec({
      kubernetes: k3sOf('1.36.4'),
      backup: { etcd: { schedule: `7 3 * * ${weekdays}`, keep: 7, recipients: [] } },
    })

  // K3s parses it with robfig/cron, whose days of the week are 0 to 6.
  test.each([
    ['7', '0'],
    ['3,07', '3,0'],
    ['5-7', '5,6,0'],
    ['fri-7', '5,6,0'],
    ['2-7/2', '2,4,6'],
    ['1/2', '1,3,5,0'],
    ['2/2', '2/2'],
    ['*/7', '*/7'],
    ['MON-FRI', 'MON-FRI'],
  ])('with the days %s is given to K3s as %s', (written, given) => {
    const cluster = scheduled(written)
    const settings = parse(file(cluster, 'cp-1', '/etc/rancher/k3s/config.yaml') ?? '')
    expect(settings['etcd-snapshot-schedule-cron']).toBe(`7 3 * * ${given}`)
    const oldest = machinesOf(cluster).earlierRecipes('cp-1').at(-1)
    expect(oldest?.pendingFixes.some((fix) => fix.includes('Sunday')) ?? false).toBe(written !== given)
  })
})

test('from 1.37 on, K3s leaves the Gateway API CRDs to a Cilium that needs them', () => {
  const disabled = (version: string, gatewayApi: boolean): unknown => {
    const hubble = { relay: false, ui: false }
    const cni = {
      kind: 'cilium',
      version: '1.20.0',
      encryption: 'none',
      routing: 'tunnel',
      ingress: false,
      hubble,
      gatewayApi,
    } as const
    const cluster = homeSpec({
      kubernetes: k3sOf(version, { disable: ['traefik'] }),
      network: { ...homeSpec().network, cni },
    })
    return parse(file(cluster, 'cp-1', '/etc/rancher/k3s/config.yaml') ?? '').disable
  }
  expect(disabled('1.37.1', true)).toEqual(['gateway-api-crd', 'traefik'])
  expect(disabled('1.37.1', false)).toEqual(['traefik'])
  expect(disabled('1.36.4', true)).toEqual(['traefik'])
})
