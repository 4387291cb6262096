import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { additionalRules, nftables } from '../../../runner/host/firewall/nftables.ts'
import { blueprint } from '../../../src/blueprint/blueprint.ts'
import type { BuiltSpec } from '../../../src/core/spec/cluster-spec.ts'
import { homeSpec, host, k3sOf } from '../../unit/core/plan-spec.ts'
import { specWith } from '../../unit/core/spec/home.ts'
import { program } from '../programs/program.ts'

const nft = program('nft')
const ACCESS = 'access: { sshFrom: [10.0.0.0/8, 10.20.0.0/24, 192.168.1.7/32] }'
const CNIS = [
  'kind: flannel, interface: eth1',
  'kind: flannel, backend: wireguard',
  'kind: flannel, backend: host-gw',
  'kind: cilium, encryption: wireguard',
  'kind: calico, encapsulation: IPIP',
]
const DISTRIBUTIONS = ['distribution: kubeadm', 'distribution: k3s, embeddedRegistry: true']

const withSettings = (distribution: string, cni: string) => () =>
  specWith(
    `${ACCESS}\nkubernetes: { ${distribution}, version: 1.36 }\nnetwork: { pods: 10.244.0.0/16, services: 10.96.0.0/16, cni: { ${cni} } }`,
  )

const overTailnet = () =>
  homeSpec({
    kubernetes: k3sOf('1.36.3', {
      firewall: 'managed',
      tailnet: { cidr: '100.64.0.0/10', interface: 'tailscale0', connection: 'ts' },
    }),
    machines: [host('cp-1', { role: 'control-plane', address: '100.101.1.1' }), host('w-1')],
  })

test.each<readonly [string, () => BuiltSpec]>([
  ...DISTRIBUTIONS.flatMap((distribution) =>
    CNIS.map((cni) => [`${distribution}, ${cni}`, withSettings(distribution, cni)] as const),
  ),
  ['a tailnet', overTailnet],
])('nft accepts the rules for %s', (_, spec) => {
  const { recipes } = blueprint(spec())
  for (const { firewall } of [recipes['cp-1']!, recipes['w-1']!]) {
    if (firewall.kind !== 'managed') throw new Error('the firewall is not managed')
    const input = nftables(firewall.rules) + additionalRules(firewall.rules.filter((rule) => 'from' in rule))
    // `-c` only checks. Node's standard input is a socket, which nft cannot open, so it goes through a pipe.
    const result = spawnSync('sh', ['-c', 'cat | "$0" -c -f -', nft], { input, encoding: 'utf8' })
    expect([result.status, result.stderr]).toEqual([0, ''])
  }
})
