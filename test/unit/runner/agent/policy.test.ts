import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { backupDenials, mirrorDenials } from '../../../../src/core/policy/runner-denials.ts'
import { mirrorWarnings } from '../../../../runner/workflows/policy/mirror-policy.ts'
import { policyProblems, siteProblems } from '../../../../runner/workflows/policy/policy.ts'
import { readRunnerConfig } from '../../../../runner/config.ts'
import { type Facts, noFacts, type VmFacts } from '../../../../src/core/model/facts.ts'
import type { BuiltSpec, VirtualMachine } from '../../../../src/core/spec/cluster-spec.ts'
import { applied, homeSpec, host, k3sOf, planOf } from '../../core/plan-spec.ts'

const folder = mkdtempSync(join(tmpdir(), 'slipway-policy-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function problems(text: string, spec = homeSpec()): readonly string[] {
  const file = join(folder, 'runner.yaml')
  writeFileSync(file, text, { mode: 0o600 })
  return siteProblems(spec, 'jane/homelab', readRunnerConfig(file)).map(({ what }) => what)
}

const GIVEN = 'repositories: [jane/homelab]\nclusters: [home]\nallow: { hosts: [10.4.0.0/24] }\n'

test.each(['10.4.0.0/', '010.4.0.0/24', '10.4.0.0/33'])('the malformed CIDR %s allows no host', (cidr) => {
  expect(problems(GIVEN.replace('10.4.0.0/24', cidr)).join()).toContain('is not in `allow.hosts`')
})

test('inspects only the machines that runner.yaml allows', () => {
  expect(problems(GIVEN)).toEqual([])
  expect(problems(GIVEN.replace('home]', 'other]')).join()).toContain('"home" is not in `clusters`')
  expect(problems(GIVEN.replace('jane', 'mallory')).join()).toContain('"jane/homelab" is not in `repositories`')
  const elsewhere = homeSpec({ machines: [...homeSpec().machines, host('nas', { address: '192.168.1.5' })] })
  expect(problems(GIVEN, elsewhere).join()).toContain('nas: 192.168.1.5 is not in `allow.hosts`')
})

test('requires a tailnet connection to join a tailnet', () => {
  const tailnet = { cidr: '100.64.0.0/10', interface: 'tailscale0', connection: 'lab' }
  const plan = planOf(homeSpec({ kubernetes: k3sOf('1.36.3', { tailnet }) }))
  const denied = (connection: string) => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, `${GIVEN}connections: { lab: ${connection} }\n`, { mode: 0o600 })
    return policyProblems(plan, noFacts('home'), 'jane/homelab', readRunnerConfig(file)).filter(
      ({ what }) => what.includes('join-tailnet/') && what.includes('connection'),
    )
  }
  const proxmox = '{ kind: proxmox, url: https://10.4.0.2:8006, tokenFile: token, tls: { check: system } }'
  expect(denied(proxmox).map(({ what }) => what)[0]).toContain('there is no connection "lab" of kind tailnet')
  expect(denied('{ kind: tailnet, authKeyFile: key }')).toEqual([])
})

test('clones only allowed templates', () => {
  const { pve } = homeSpec().providers
  const plan = planOf(homeSpec({ providers: { pve: { ...pve!, template: 9000 } } }))
  const denied = (templates: string) => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, GIVEN.replace('{ hosts', `{ templates: ${templates}, hosts`), { mode: 0o600 })
    return policyProblems(plan, noFacts('home'), 'jane/homelab', readRunnerConfig(file)).filter(({ what }) =>
      what.includes('template'),
    )
  }
  expect(denied('[]')[0]?.what).toContain('create-vm/cp-1: template 9000 is not in `allow.templates`')
  expect(denied('[9000-9009]')).toEqual([])
})

test('uses only allowed VLANs', () => {
  const { pve } = homeSpec().providers
  const plan = planOf(homeSpec({ providers: { pve: { ...pve!, vlan: 99 } } }))
  const denied = (vlans: string) => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, GIVEN.replace('{ hosts', `{ vlans: ${vlans}, hosts`), { mode: 0o600 })
    return policyProblems(plan, noFacts('home'), 'jane/homelab', readRunnerConfig(file)).filter(({ what }) =>
      what.includes('VLAN'),
    )
  }
  expect(denied('[30]')[0]?.what).toContain('create-vm/cp-1: VLAN 99 is not in `allow.vlans`')
  expect(denied('[30, 99]')).toEqual([])
})

test('names the step kind that runner.yaml lacks when K3s certificates expire soon', () => {
  const spec = homeSpec({ kubernetes: k3sOf('1.36.3') })
  const made = applied(planOf(spec), noFacts('home'))
  const denied = (steps: string, until: string) => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, GIVEN.replace('{ hosts', `{ steps: ${steps}, hosts`), { mode: 0o600 })
    const aged = { ...made.machines['cp-1']!.host!, certificatesUntil: until }
    const machines = { ...made.machines, 'cp-1': { ...made.machines['cp-1'], host: aged } }
    const seen = { ...made, takenAt: '2026-11-21T12:00:00.000Z', machines }
    return policyProblems(planOf(spec, seen), seen, 'jane/homelab', readRunnerConfig(file)).map(({ what }) => what)
  }
  const before = '[init-k3s, join-k3s, await-cluster]'
  expect(denied(before, '2026-12-23')).toEqual([])
  expect(denied(before, '2026-12-22')).toEqual([
    expect.stringContaining('renew-certificates/cp-1: steps of kind renew-certificates are not in `allow.steps`'),
  ])
  expect(denied('[renew-certificates, await-cluster]', '2026-12-22')).toEqual([])
})

describe('nodes and storages', () => {
  const spec = homeSpec()
  const made = applied(planOf(spec), noFacts('home'))
  const changed = (change: Partial<VirtualMachine>): BuiltSpec => ({
    ...spec,
    machines: spec.machines.map((one) => (one.name === 'w-1' && one.kind === 'vm' ? { ...one, ...change } : one)),
  })
  const scratch = (sizeGiB: number) => changed({ extraDisks: [{ purpose: 'scratch', storage: 'nvme', sizeGiB }] })
  /** The cluster after the VM of w-1 was changed outside Slipway. */
  const seen = (change: Partial<VmFacts>): Facts => {
    const before = made.machines['w-1']!
    return { ...made, machines: { ...made.machines, 'w-1': { ...before, vm: { ...before.vm!, ...change } } } }
  }
  const denied = (wanted: BuiltSpec, facts: Facts, allow: string): readonly string[] => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, `allow: { ${allow} }\n`, { mode: 0o600 })
    return policyProblems(planOf(wanted, facts), facts, undefined, readRunnerConfig(file)).flatMap(
      ({ what }) => /([\w-]+)\/\S+ (\S+) is not in `allow.(?:nodes|storages)`/.exec(what)?.slice(1).join(' ') ?? [],
    )
  }
  const { storage } = spec.providers['pve']!
  const HERE = `nodes: [pve1, pve2], storages: [local, ${storage}, nvme]`
  const tank = { volume: 'tank:vm-411-disk-0', sizeGiB: 60 }

  test('come from the spec for new machines and their image', () => {
    expect(denied(spec, noFacts('home'), HERE)).toEqual([])
    expect(denied(scratch(10), noFacts('home'), '')).toEqual(
      expect.arrayContaining([
        'fetch-image pve1',
        'fetch-image local',
        'create-vm pve1',
        'create-vm local',
        `create-vm ${storage}`,
        'attach-disks nvme',
      ]),
    )
  })

  test('come from the facts for an existing VM, whatever the spec says', () => {
    const moved = seen({ node: 'pve9', disks: [tank, { volume: '/dev/disk/by-id/usb-0:0', sizeGiB: 900 }] })
    const without = { ...spec, machines: spec.machines.filter(({ name }) => name !== 'w-1') }
    for (const wanted of [changed({ diskGiB: 4000 }), scratch(10), without])
      expect(denied(wanted, made, HERE)).toEqual([])
    expect(denied(changed({ diskGiB: 4000 }), moved, HERE)).toEqual(['resize-vm pve9', 'resize-vm tank'])
    expect(denied(changed({ diskGiB: 60, cores: 16 }), moved, HERE)).toEqual(['resize-vm pve9'])
    expect(denied(without, moved, HERE)).toEqual(['destroy-vm pve9', 'destroy-vm tank'])
    expect(denied(spec, seen({ node: 'pve9', running: false }), HERE)).toEqual(['start-vm pve9'])
    const disks = [...made.machines['w-1']!.vm!.disks, { ...tank, purpose: 'scratch' }]
    expect(denied(scratch(100), seen({ disks }), HERE)).toEqual(['attach-disks tank'])
  })
})

const MINE = 'age1mine'
const backedUp = (recipient: string, lifecycle: 'keep' | 'destroy' = 'keep') =>
  homeSpec({
    lifecycle,
    backup: {
      etcd: {
        schedule: '0 2 * * *',
        keep: 3,
        recipients: [recipient],
        s3: { endpoint: 'https://s3.example.org/', bucket: 'home-etcd', secret: 'etcd-s3' },
      },
    },
  })

function ofBackups(allow: string, spec = backedUp(MINE), repositories = '[jane/homelab]'): readonly string[] {
  const file = join(folder, 'runner.yaml')
  writeFileSync(file, `repositories: ${repositories}\nallow: { ${allow} }\n`, { mode: 0o600 })
  return backupDenials(spec, readRunnerConfig(file)).map(({ what }) => what)
}

test('denies a bucket until runner.yaml lists it', () => {
  expect(ofBackups('').join()).toContain('https://s3.example.org/home-etcd, which is not in `allow.buckets`')
  expect(ofBackups("buckets: ['https://s3.example.org/home-etcd']")).toEqual([])
  expect(ofBackups("buckets: ['https://s3.example.org/home']")).toHaveLength(1)
  expect(ofBackups("buckets: ['https://elsewhere.example/home-etcd']")).toHaveLength(1)
  expect(ofBackups('', backedUp(MINE, 'destroy'))).toEqual([])
  // An endpoint alone is not a bucket.
  expect(() => ofBackups("buckets: ['https://s3.example.org']")).toThrow('"buckets" in allow')
})

test('requires backup recipients to be listed if the runner serves several repositories', () => {
  const bucket = "buckets: ['https://s3.example.org/home-etcd']"
  const both = '[jane/homelab, mallory/lab]'
  expect(ofBackups(bucket, backedUp('age1theirs'), both).join()).toContain(
    'age1theirs, which is not in `allow.backupRec',
  )
  const mine = `${bucket}, backupRecipients: [${MINE}]`
  expect(ofBackups(mine, backedUp(MINE), both)).toEqual([])
  expect(ofBackups(mine, backedUp('age1theirs'), both)).toHaveLength(1)
  // A non-empty list also applies with one repository.
  expect(ofBackups(mine, backedUp('age1theirs'))).toHaveLength(1)
})

describe('allow.mirrors', () => {
  const check = (allow: string, url: string) => {
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, `allow: { ${allow} }\n`, { mode: 0o600 })
    const spec = { ...homeSpec(), mirrors: { ...homeSpec().mirrors, containerImages: { 'docker.io': url } } }
    const config = readRunnerConfig(file)
    return { denied: mirrorDenials(spec, config).length, warnings: mirrorWarnings(spec, config).length }
  }

  test.each([
    ['https://mirror.lan/hub', 0],
    ['https://MIRROR.lan:443/hub/v2', 0],
    ['https://mirror.lan/hubs', 1],
    ['https://mirror.lan/hub/../other', 1],
    ['https://mirror.lan/hub/..%2Fother', 1],
    ['http://mirror.lan/hub', 1],
    ['https://mirror.lan:8443/hub', 1],
    ['https://mirror.lan.example/hub', 1],
  ])('compares %s with a listed prefix', (url, denied) => {
    expect(check('mirrors: [https://mirror.lan/hub]', url)).toEqual({ denied, warnings: 0 })
  })

  test('allows nothing when it is empty, and everything with a warning when it is absent', () => {
    expect(check('mirrors: []', 'https://mirror.lan')).toEqual({ denied: 1, warnings: 0 })
    expect(check('', 'https://mirror.lan')).toEqual({ denied: 0, warnings: 1 })
  })
})
