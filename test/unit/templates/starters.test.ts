import { describe, expect, test } from 'vitest'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { parseConfigFile } from '../../../src/secrets/sops/index.ts'
import { STARTER, starterCluster } from '../../../templates/starters/cluster.ts'
import { starterIgnore, starterSops } from '../../../templates/starters/repository.ts'

const REPOSITORY = {
  sshUrl: 'ssh://git@git.example.org/me/lab.git',
  branch: 'main',
  knownHosts: ['git.example.org ssh-ed25519 AAAA'],
}
const read = (text: string, name: string) =>
  parseClusterSpec(text, `clusters/${name}/cluster.yaml`, { repository: REPOSITORY })

describe('the starter cluster', () => {
  test.each(['flux', 'argocd', 'fleet'] as const)('is valid as generated, with %s', (engine) => {
    const { spec, problems } = read(starterCluster({ ...STARTER, engine }), 'home')
    expect(problems).toEqual([])
    expect(spec).toMatchObject({ upgrades: { osPackages: 'security' }, providers: { pve: { pool: 'slipway' } } })
    expect(spec?.machines.map(({ name, address }) => [name, address])).toEqual([
      ['cp-1', '10.4.0.11'],
      ['w-1', '10.4.0.12'],
      ['w-2', '10.4.0.13'],
    ])
  })

  test('uses the given answers', () => {
    const text = starterCluster({
      pool: 'slipway',
      name: 'lab',
      connection: 'attic',
      node: 'px',
      storage: 'tank',
      imageStorage: 'local',
      bridge: 'vmbr7',
      gateway: '192.168.9.254',
      firstAddress: '192.168.9.20/25',
      firstId: 1200,
      engine: 'flux',
    })
    // 192.168.9.254 is outside 192.168.9.0/25: the parser reports it for every entry.
    expect(read(text, 'lab').problems.map(({ code }) => code)).toEqual(['spec.gateway-outside', 'spec.gateway-outside'])
    expect(read(text.replaceAll('/25', '/24'), 'lab').spec).toMatchObject({
      name: 'lab',
      providers: { pve: { connection: 'attic', storage: 'tank', bridge: 'vmbr7', gateway: '192.168.9.254' } },
      machines: [{ vmid: 1200, node: 'px' }, { vmid: 1201 }, { vmid: 1202 }],
    })
  })
})

describe('.sops.yaml', () => {
  test('encrypts the data of manifests to all recipients', () => {
    const others = ['q', 'z'].map((letter) => `age1${letter.repeat(58)}`)
    const { config } = parseConfigFile('.sops.yaml', starterSops('home', others))
    expect(config.rules).toHaveLength(1)
    const [rule] = config.rules ?? []
    expect(rule?.matches('clusters/home/apps/db.sops.yaml')).toBe(true)
    expect(rule?.matches('clusters/other/apps/db.sops.yaml')).toBe(false)
    expect(rule?.keyGroups).toEqual([others])
  })

  test('rejects an identity', () => {
    expect(() => starterSops('home', [`AGE-SECRET-KEY-1${'Q'.repeat(58)}`])).toThrow(RangeError)
  })
})

test('keys and kubeconfigs are ignored', () => {
  expect(starterIgnore().split('\n')).toEqual(expect.arrayContaining(['*.agekey', 'kubeconfig', '.slipway/']))
})
