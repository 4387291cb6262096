import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { fileKeystore } from '../../../runner/state/keystore.ts'
import { siteKey } from '../../../runner/state/file-keys.ts'
import { type SimWorld, simWorld } from '../../../sim/lan-world/world.ts'
import { yamlDocument } from '../../../src/core/gitops/manifest.ts'
import { newSshKey } from '../../../src/secrets/ssh-key.ts'
import { summaryText } from '../../../src/cli/doctor/finding.ts'
import { slipway, temporaryRepository } from './console.ts'

const TOKEN = { id: 'slipway@pve!runner', secret: '11111111-2222-4333-8444-555555555555' }
/** All privileges except changing disks, and none on the image storage. */
const PRIVILEGES = {
  '/vms':
    'VM.Allocate VM.Audit VM.Config.CDROM VM.Config.CPU VM.Config.Cloudinit VM.Config.HWType VM.Config.Memory VM.Config.Network VM.Config.Options VM.PowerMgmt VM.GuestAgent.Audit'.split(
      ' ',
    ),
  '/storage/local-lvm': ['Datastore.AllocateSpace', 'Datastore.Audit'],
  '/storage/local': ['Datastore.Audit'],
  '/nodes/pve1': ['Sys.AccessNetwork'],
  '/sdn/zones/localnetwork': ['SDN.Use'],
}

describe('slipway doctor', () => {
  let world: SimWorld
  let place: ReturnType<typeof temporaryRepository>
  let lines: readonly string[]
  let status: number

  beforeAll(async () => {
    place = temporaryRepository('git@github.com:ada/homelab.git')
    const { folder } = place
    const { publicKey } = await siteKey(fileKeystore(join(folder, '.slipway')))
    const host = (name: string, last: number, sshKeys: readonly string[]) => ({
      name,
      address: `10.4.0.${last}`,
      user: 'debian',
      sshKeys,
    })
    world = await simWorld({
      speed: 100,
      seed: 7,
      bareHosts: [host('open', 31, [publicKey]), host('shut', 32, []), host('swapped', 33, [publicKey])],
      proxmox: {
        tokens: [{ ...TOKEN, privileges: PRIVILEGES }],
        storages: [
          { storage: 'local', type: 'dir', content: ['iso', 'vztmpl'], sizeGiB: 100 },
          { storage: 'local-lvm', type: 'lvmthin', content: ['images', 'rootdir'], sizeGiB: 500 },
        ],
      },
    })
    const keyOf = (name: string): string => world.hosts.knownHost(name).trim().split(' ').slice(1, 3).join(' ')
    const strangerKey = async (): Promise<string> => (await newSshKey('')).publicKey
    const machine = (name: string, last: number, key: string) => ({
      name,
      role: 'worker',
      host: `10.4.0.${last}`,
      user: 'debian',
      hostKey: key,
    })
    mkdirSync(join(folder, 'clusters/home'), { recursive: true })
    writeFileSync(
      join(folder, 'clusters/home/cluster.yaml'),
      yamlDocument({
        apiVersion: 'slipway.dev/v1alpha1',
        kind: 'Cluster',
        metadata: { name: 'home' },
        spec: {
          kubernetes: { distribution: 'kubeadm', version: '1.36.3' },
          network: { pods: '10.244.0.0/16', services: '10.96.0.0/12', cni: { kind: 'cilium' } },
          providers: {
            pve: {
              kind: 'proxmox',
              connection: 'lab',
              image: 'debian-13',
              storage: 'local-lvm',
              bridge: 'vmbr0',
              gateway: '10.4.0.1',
            },
          },
          machines: [
            {
              name: 'cp-1',
              role: 'control-plane',
              provider: 'pve',
              node: 'pve1',
              id: 401,
              address: '10.4.0.11/24',
              cores: 2,
              memory: '4GiB',
              disk: '40GiB',
            },
            machine('open', 31, keyOf('open')),
            machine('shut', 32, keyOf('shut')),
            machine('swapped', 33, await strangerKey()),
            machine('gone', 34, await strangerKey()),
          ],
          gitops: { engine: 'flux' },
        },
      }),
    )
    writeFileSync(join(folder, 'proxmox-token'), `${TOKEN.id}=${TOKEN.secret}`, { mode: 0o600 })
    writeFileSync(
      join(folder, 'runner.yaml'),
      yamlDocument({
        state: '.slipway',
        proxy: world.lan.socksUrl,
        clusters: ['home'],
        connections: {
          lab: {
            kind: 'proxmox',
            url: world.proxmox.url,
            tokenFile: 'proxmox-token',
            tls: { check: 'fingerprint', sha256: world.proxmox.fingerprint },
          },
        },
      }),
      { mode: 0o600 },
    )
    const ran = await slipway(folder, ['doctor'])
    lines = ran.out.split('\n')
    status = ran.status
  })
  afterAll(async () => {
    place[Symbol.dispose]()
    await world.close()
  })

  const about = (name: string): readonly string[] =>
    lines.flatMap((line, at) =>
      line.slice(2).startsWith(`${name}: `)
        ? [line, ...(lines[at + 1]?.startsWith('  →') === true ? [lines[at + 1]!] : [])]
        : [],
    )

  test('checks every binary, including helm when a chart is used', () => {
    expect(about('git')[0]).toMatch(/^✔ git: git version /)
    expect(about('ssh')[0]).toMatch(/^✔ ssh: OpenSSH/)
    expect(about('helm')[0]).toContain('✖ helm: a cluster uses Helm charts')
  })

  test('reports missing token privileges and unsupported storage content', () => {
    const found = about('proxmox lab').join('\n')
    expect(found).toContain('the token lacks VM.Config.Disk on /vms/401')
    expect(found).toContain('the token lacks Datastore.AllocateTemplate on /storage/local')
    expect(found).toContain('✖ proxmox lab: storage "local" does not allow imported images')
    expect(found).toContain('→ Run as root on a node: pvesm set local --content iso,vztmpl,import')
    expect(found).not.toContain('SDN.Use')
    expect(found).toContain('does not allow node pve1')
    expect(found).toContain('· proxmox lab: the clock of pve1: reading it needs Sys.Audit')
  })

  test('reports which hosts accept the login, and why the others fail', () => {
    expect(about('host open')).toEqual([
      '✔ host open: debian@10.4.0.31:22 accepts the login and has root access, and meets the requirements for a node',
    ])
    expect(about('host shut').join('\n')).toMatch(
      /✖ .*\n {2}→ Add this key to ~debian\/\.ssh\/authorized_keys on the host: ssh-ed25519 AAAA/,
    )
    expect(about('host swapped')[0]).toContain('differs from the spec: ssh-ed25519 ')
    expect(about('host gone')[0]).toContain('✖ host gone: no SSH server responds at 10.4.0.34:22')
  })

  test('ends with the number of problems and prints no secrets', () => {
    expect(status).toBe(1)
    expect(lines.at(-2)).toMatch(/^✖ \d+ problems found\.$/)
    expect(lines.join('\n')).not.toContain(TOKEN.secret)
  })

  test('reports an unexpected certificate as a finding and continues', async () => {
    const { folder } = place
    writeFileSync(
      join(folder, 'wrong.yaml'),
      yamlDocument({
        state: '.slipway',
        proxy: world.lan.socksUrl,
        connections: {
          lab: {
            kind: 'proxmox',
            url: world.proxmox.url,
            tokenFile: 'proxmox-token',
            tls: { check: 'fingerprint', sha256: Array.from({ length: 32 }, () => 'AA').join(':') },
          },
        },
      }),
      { mode: 0o600 },
    )
    const { json, status: wrong } = await slipway(folder, ['doctor', '--config', 'wrong.yaml', '--json'])
    const findings = json[0]!['findings'] as readonly {
      readonly about: string
      readonly state: string
      readonly what: string
    }[]
    expect(findings.find(({ about: name }) => name === 'proxmox')).toMatchObject({
      state: 'problem',
      what: expect.stringContaining('is not trusted'),
    })
    expect(findings.some(({ about: name }) => name === 'host open')).toBe(true)
    expect(wrong).toBe(1)
  })
})

test('does not create the state directory, which might then belong to root', async () => {
  using place = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder } = place
  await slipway(folder, ['init', 'home', '--engine', 'fleet'])
  // Helm is not needed if a runner elsewhere applies the plans.
  expect(await slipway(folder, ['doctor'])).toMatchObject({
    status: 0,
    out: expect.not.stringContaining('helm') as string,
  })
  const example = readFileSync(join(folder, 'runner.example.yaml'), 'utf8')
  writeFileSync(join(folder, 'runner.yaml'), example.replace(/^state: .*/m, 'state: kept'), { mode: 0o600 })
  expect((await slipway(folder, ['doctor'])).out).toContain('proxmox-token: no such file')
  expect(existsSync(join(folder, 'kept'))).toBe(false)
})

test('reports a missing remote with the same message as render', async () => {
  using place = temporaryRepository()
  const { folder, git } = place
  await slipway(folder, ['init', 'home'])
  const both = async () => {
    const [looked, rendered] = [await slipway(folder, ['doctor']), await slipway(folder, ['render'])]
    const [, what = '?'] = /^✖ (.*) \(git\.no-origin\)$/m.exec(rendered.err) ?? []
    const [, remedy = '?'] = /→ (.*)/.exec(rendered.err) ?? []
    expect(looked.status).toBe(1)
    expect(looked.out).toContain(`✖ remote: ${what}\n  → ${remedy}\n`)
    return remedy
  }
  expect(await both()).toContain('git remote add origin')
  git('remote', 'add', 'origin', '/srv/git/homelab.git')
  expect(await both()).toContain('git remote set-url origin')
  git('remote', 'set-url', 'origin', 'git@gh-work:ada/homelab.git')
  expect((await slipway(folder, ['doctor'])).out).toContain('! remote: the GitOps engine of home will follow')
  git('remote', 'set-url', 'origin', 'git@github.com:ada/homelab.git')
  expect((await slipway(folder, ['doctor'])).out).toContain('✔ remote: ssh://git@github.com/ada/homelab.git')
  rmSync(join(folder, '.git'), { recursive: true })
  expect(await both()).toContain('git init')
})

test.each([
  [['fine', 'not-looked-at'], '✔ No problems found.\n'],
  [['fine', 'warning'], '! 1 warning found.\n'],
  [['warning', 'problem'], '✖ 1 problem found.\n'],
] as const)('the summary of %j is %j', (states, summary) => {
  expect(summaryText(states.map((state) => ({ about: 'runner.yaml', state, what: '' })))).toBe(summary)
})
