import { describe, expect, test } from 'vitest'
import { reportObjects } from '../../../src/core/report/manifests.ts'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import { type Files, kustomization, object, REPOSITORY_URL, repositoryOf } from '../../support/manifests.ts'
import { parse } from '../core/spec/home.ts'

const SPEC = 'clusters/home/cluster.yaml'
const [APP, OTHER, K] = ['app', 'other', 'kustomization'].map((name) => `clusters/home/apps/${name}.yaml`) as [
  string,
  string,
  string,
]
const VM = 'provider: pve, node: pve1, id: 401, address: 10.4.0.11/24, cores: 4, memory: 8GiB, disk: 40GiB'
const HOST =
  'host: 10.4.0.11, hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'
const NUC = HOST.replace('10.4.0.11', '10.4.0.12')
const METALLB = 'metallb: { addresses: [10.4.0.200-10.4.0.210] }, traefik: { address: 10.4.0.200 }'

function spec({
  kubernetes = 'distribution: kubeadm',
  cni = 'kind: flannel',
  image = 'image: debian-13',
  machine = VM,
  components = METALLB,
  charts = '',
} = {}): Files {
  const text = `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  kubernetes: { version: 1.36, ${kubernetes} }
  network: { cni: { ${cni} } }
  providers:
    pve: { kind: proxmox, connection: lab, ${image}, storage: local-zfs, bridge: vmbr0, gateway: 10.4.0.1 }
  machines: [{ name: cp-1, role: control-plane, ${machine} }]
  gitops: { engine: flux }
  components: { ${components} }
  charts: {
    ${charts} }
`
  return { [SPEC]: text }
}
const IMPORTED = {
  [SPEC]: `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  imported: { connection: home, caFingerprint: 'sha256:${'0'.repeat(64)}' }
  gitops: { engine: flux }
`,
}

async function review(base: Files, edits: Files) {
  const before: Files = { 'clusters/home/apps/welcome.yaml': object('ConfigMap', 'welcome'), ...base }
  const repository = { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] }
  // An invalid spec would silence every warning.
  expect(parse({ ...before, ...edits }[SPEC] ?? '').problems).toEqual([])
  const [one] = await reviewManifests({
    before: repositoryOf(before),
    after: repositoryOf({ ...before, ...edits }),
    repository,
  })
  return one
}
const warnings = async (base: Files, edits: Files) => (await review(base, edits))?.warnings ?? []

const service = (address: string, key = 'metallb.io/loadBalancerIPs', fields = 'type: LoadBalancer'): string =>
  object('Service', 'dns', `{ ${fields} }`, `annotations: { ${key}: '${address}' }`)
const workload = (pod: string, type = 'apps/v1 Deployment'): string =>
  object(type, 'app', `{ template: { spec: { ${pod} } } }`)
const limit = (name: string, amount = 1): string =>
  workload(`containers: [{ resources: { limits: { ${name}: ${amount} } } }]`)
const chart = (name: string, values = ''): string =>
  `${name}: { repository: 'https://charts.example.org', version: 1.0.0, values: { ${values} } }`
const release = (values: string, more = ''): string =>
  object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'app',
    `{ chart: { spec: { chart: app } }, values: { ${values} }, ${more} }`,
  )
const REMOTE = 'https://example.org/a.yaml'
const OUTSIDE = service('10.4.0.53')
const NFS = workload('volumes: [{ name: nas, nfs: { server: nas.lan, path: /media } }]')
const [NVIDIA, INTEL] = [limit('nvidia.com/gpu'), limit('gpu.intel.com/i915')]
const mount = (path: string): string => workload(`volumes: [{ name: device, hostPath: { path: '${path}' } }]`)
const pinned = (node: string): string => workload(`nodeSelector: { kubernetes.io/hostname: '${node}' }`)
const STICK = mount('/dev/serial/by-id/usb-stick')
const [WITH_GPU, WITH_STICK] = [`${VM}, passthrough: [igpu]`, `${VM}, usb: [zigbee]`]
const CILIUM = spec({ cni: 'kind: cilium, loadBalancer: { addresses: [10.4.0.200-10.4.0.210] }', components: '' })
const K3S = spec({ kubernetes: 'distribution: k3s', components: '' })
const PLUGIN = object(
  'apps/v1 DaemonSet',
  'agent',
  '{ template: { spec: { containers: [{ image: intel/agent }], volumes: [{ hostPath: { path: /var/lib/kubelet/device-plugins } }] } } }',
)

describe('an app that needs what the cluster lacks', () => {
  test.each([
    ['no-address', 'components.metallb.addresses', spec(), OUTSIDE],
    [
      'no-address',
      'components.metallb.addresses',
      spec(),
      service('fd00::1, 10.4.0.211', 'metallb.universe.tf/loadBalancerIPs'),
    ],
    [
      'no-address',
      'components.metallb.addresses',
      spec(),
      service('', 'a', 'type: LoadBalancer, loadBalancerIP: 10.4.0.199'),
    ],
    ['no-address', 'components.metallb.addresses', spec(), release('service: { loadBalancerIP: 10.4.0.53 }')],
    ['no-address', 'components.traefik.address', spec(), service('10.4.0.200')],
    ['no-address', 'endpoint', spec(), service('10.4.0.11', 'kube-vip.io/loadbalancerIPs')],
    ['no-address', 'network.cni.loadBalancer.addresses', CILIUM, service('10.4.0.53', 'lbipam.cilium.io/ips')],
    ['no-address', 'components.metallb', spec({ components: '' }), OUTSIDE],
    ['no-address', 'components.metallb', K3S, OUTSIDE],
    ['no-nfs-client', 'kubernetes.packages', spec(), NFS],
    ['no-nfs-client', 'kubernetes.packages', spec(), object('PersistentVolume', 'nas', '{ nfs: { server: nas.lan } }')],
    ['no-nfs-client', 'kubernetes.packages', spec(), release('persistence: { media: { type: nfs, server: nas.lan } }')],
    ['no-device', 'components.gpu-device-plugin', spec(), NVIDIA],
    ['no-device', 'components.gpu-device-plugin', { ...spec(), [OTHER]: PLUGIN }, NVIDIA],
    ['no-device', 'charts', spec({ machine: WITH_GPU, charts: chart('nvidia-device-plugin') }), INTEL],
    ['no-device', 'charts', spec(), limit('squat.ai/zigbee')],
    ['no-device', 'usb', spec(), STICK],
    ['no-device', 'usb', spec(), mount('/dev/ttyUSB0')],
    ['no-device', 'usb', spec(), release('persistence: { usb: { type: hostPath, hostPath: /dev/ttyACM0 } }')],
    ['no-device', 'usb', { ...spec(), [APP]: '', [K]: kustomization(['app.yaml', REMOTE]) }, STICK],
    ['no-device', 'passthrough', spec(), mount('/dev/dri')],
    ['no-device', 'passthrough', spec({ machine: WITH_STICK }), mount('/dev/dri/renderD128')],
    ['no-device', 'passthrough', { ...spec(), [OTHER]: PLUGIN }, INTEL],
    ['no-node', 'machines', spec(), pinned('w-1')],
    ['no-node', 'machines', spec({ machine: HOST }), release('nodeSelector: { kubernetes.io/hostname: w-1 }')],
  ])('gets the warning %s, which names %s (%#)', async (code, setting, base, app) => {
    const found = await review(base, { [APP]: app })
    expect(found?.warnings).toMatchObject([{ code: `manifests.${code}`, file: APP, line: 1 }])
    expect(found && reportObjects(found)).toContain(`\`${setting}\``)
    expect(found?.problems).toBeUndefined()
  })

  test.each([
    ['an address in the pool', spec(), service('10.4.0.210')],
    ["an address in Cilium's pool", CILIUM, service('10.4.0.200', 'lbipam.cilium.io/ips')],
    ["a node's address with ServiceLB", K3S, service('10.4.0.11')],
    ['a Service of another type', spec(), service('10.4.0.53', undefined, '')],
    [
      'another load balancer class',
      spec(),
      service('10.4.0.53', undefined, 'type: LoadBalancer, loadBalancerClass: a'),
    ],
    ['a variable', spec(), service('${DNS}')],
    ["the user's own pool", { ...spec(), [OTHER]: object('metallb.io/v1beta1 IPAddressPool', 'dns') }, OUTSIDE],
    ["the user's own load balancer", spec({ components: '', charts: chart('kube-vip') }), OUTSIDE],
    ['a remote base', { ...spec(), [APP]: '', [K]: kustomization(['app.yaml', REMOTE]) }, OUTSIDE],
    [
      'a patch',
      {
        ...spec(),
        [APP]: '',
        [K]: kustomization(
          ['app.yaml'],
          "patches: [{ target: { kind: Service }, patch: '[{op: remove, path: /spec/ports}]' }]",
        ),
      },
      OUTSIDE,
    ],
    ['disabled values', spec(), release('service: { enabled: false, loadBalancerIP: 10.4.0.53 }')],
    [
      'values that cannot be read',
      spec(),
      release('service: { loadBalancerIP: 10.4.0.53 }', 'valuesFrom: [{ kind: Secret, name: a }]'),
    ],
    ['an imported cluster', IMPORTED, [OUTSIDE, NFS].join('---\n')],
    ['a device in an imported cluster', IMPORTED, STICK],
    ['what the default branch already uses', { ...spec(), [OTHER]: INTEL.replace("'app'", "'old'") }, INTEL],
    ['nfs-common', spec({ kubernetes: 'distribution: kubeadm, packages: [nfs-common]' }), NFS],
    ['Longhorn, which installs it', spec({ components: 'longhorn: { replicas: 1 }' }), NFS],
    ['an existing host', spec({ machine: HOST }), NFS],
    ['a template', spec({ image: 'template: 9000' }), NFS],
    [
      'a GPU component',
      spec({
        machine: `${VM}, passthrough: [gpu], gpus: { nvidia: 1, driver: host }`,
        components: 'gpu-device-plugin: {}',
      }),
      NVIDIA,
    ],
    ['a plugin in the manifests', { ...spec({ machine: WITH_GPU }), [OTHER]: PLUGIN }, INTEL],
    ['a USB device', spec({ machine: WITH_STICK }), STICK],
    ['a PCI device, which may be a USB controller', spec({ machine: WITH_GPU }), STICK],
    ['a device that an existing host may have', spec({ machine: `${VM} }, { name: nuc, role: worker, ${NUC}` }), STICK],
    ['another path', spec(), mount('/dev/drive')],
    ['a node of the spec', spec(), pinned('cp-1')],
    ['a variable as the node', spec(), pinned('${NODE}')],
    ['a plugin in `charts`', spec({ charts: chart('generic-device-plugin') }), limit('squat.ai/zigbee')],
    ['a limit of zero', spec(), limit('nvidia.com/gpu', 0)],
    ['a name that is not a resource', spec(), limit("'a`@ada/b'")],
  ])('gets no warning with %s', async (_title, base, app) => {
    const found = await review(base, { [APP]: app })
    expect(found?.objects).not.toEqual([])
    expect(found?.warnings).toBeUndefined()
  })

  test('may get it in the same change', async () => {
    const wider = spec({ components: 'metallb: { addresses: [10.4.0.53] }' })
    expect(await warnings(spec(), { ...wider, [APP]: OUTSIDE })).toEqual([])
  })

  test('may be in `charts`, and is then checked against unchanged manifests', async () => {
    const charts = chart('jellyfin', 'resources: { limits: { gpu.intel.com/i915: 1 } }')
    const added = spec({ machine: WITH_GPU, charts })
    expect(await warnings(spec(), added)).toMatchObject([{ code: 'manifests.no-device', file: SPEC, line: 13 }])
    expect(await warnings({ ...spec(), [OTHER]: PLUGIN }, added)).toEqual([])
    expect(await warnings(added, { [APP]: service('10.4.0.201') })).toEqual([])
  })
})
