import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type Document, parseAllDocuments } from 'yaml'
import { policyProblems } from '../../../runner/workflows/policy/policy.ts'
import { readRunnerConfig } from '../../../runner/config.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import type { Plan } from '../../../src/core/model/plan.ts'
import { parsePolicy } from '../../../src/core/policy/policy.ts'
import { parseConfigFile } from '../../../src/secrets/sops/index.ts'
import { slipway, temporaryRepository } from './console.ts'

const ORIGIN = 'git@github.com:ada/homelab.git'
const CLUSTER = 'clusters/home/cluster.yaml'

/** A repository as `slipway init` leaves it. */
async function started(...more: readonly string[]) {
  const repository = temporaryRepository(ORIGIN)
  await slipway(repository.folder, ['init', 'home', ...more])
  return repository
}
const change = (folder: string, path: string, from: string | RegExp, to: string): void => {
  const text = readFileSync(join(folder, path), 'utf8')
  const changed = text.replace(from, to)
  expect(changed).not.toBe(text)
  writeFileSync(join(folder, path), changed)
}

test('does not print a token that was entered in place of its file name', async () => {
  using repository = await started()
  const { folder } = repository
  const secret = '11111111-2222-3333-4444-555555555555'
  const text = readFileSync(join(folder, 'runner.example.yaml'), 'utf8')
  const config = text.replace(/tokenFile: \S+/, `tokenFile: 'root@pam!slipway=${secret}'`)
  writeFileSync(join(folder, 'runner.yaml'), config, { mode: 0o600 })
  for (const argv of [['status'], ['status', '--json'], ['doctor']]) {
    const { out, err } = await slipway(folder, argv)
    expect(out + err).toContain('root@pam!slipway=[token]')
    expect(out + err).not.toContain(secret)
  }
})

test('writes the schemas that the files reference, and overwrites only its own', async () => {
  using repository = await started()
  const { folder } = repository
  const named = (path: string): string => {
    const [, schema = ''] =
      /^# yaml-language-server: \$schema=(\S+)\n/.exec(readFileSync(join(folder, path), 'utf8')) ?? []
    return readFileSync(join(folder, dirname(path), schema), 'utf8')
  }
  const written = named(CLUSTER)
  expect(JSON.parse(written)).toMatchObject({ title: 'Slipway cluster' })
  expect(JSON.parse(named('slipway.policy.yaml'))).toMatchObject({ title: 'Slipway policy' })
  change(folder, 'schema/cluster.schema.json', '"lifecycle"', '"older"')
  expect((await slipway(folder, ['schema', '--json'])).json[0]).toMatchObject({
    files: [{ changed: true }, { changed: false }],
  })
  expect(named(CLUSTER)).toBe(written)
  writeFileSync(join(folder, 'schema/policy.schema.json'), '{}')
  expect(await slipway(folder, ['schema'])).toMatchObject({ status: 1, err: expect.stringContaining('cli.schema') })
  expect(named('slipway.policy.yaml')).toBe('{}')
})

test('render repairs generated files that have merge conflicts', async () => {
  using repository = await started()
  const { folder, git } = repository
  const commit = async (branch: string, key: string): Promise<void> => {
    git('checkout', '-qB', branch, ...(branch === 'main' ? [] : ['main']))
    await slipway(folder, ['config', 'set', 'home', key, '{}'])
    await slipway(folder, ['render'])
    git('add', '.')
    git('commit', '-m', key)
  }
  await commit('main', 'components')
  await commit('one', 'components.local-path')
  await commit('two', 'components.cert-manager')
  expect(() => git('merge', 'one')).toThrow('Command failed')
  expect(git('diff', '--name-only', '--diff-filter=U')).toContain('gitops/')
  change(folder, CLUSTER, /^[<=>]{7}.*\n/gm, '')
  expect(await slipway(folder, ['render', 'home'])).toMatchObject({ status: 0 })
  expect(() => git('grep', '<<<<<<<')).toThrow('Command failed')
  expect(readFileSync(join(folder, 'clusters/home/gitops/kustomization.yaml'), 'utf8')).toMatch(
    /^(?=.*local-path)(?=.*cert-manager)/s,
  )
})

describe('init', () => {
  test('writes a repository that validates, plans and renders as it is', async () => {
    using repository = temporaryRepository(ORIGIN)
    const { folder } = repository
    const { status, out } = await slipway(folder, ['init', 'lab-2', '--engine', 'argocd', '--first-id', '900'])
    expect(status).toBe(0)
    expect(out).toContain('Next: edit clusters/lab-2/cluster.yaml, then run slipway validate')
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
    expect(await slipway(folder, ['plan'])).toMatchObject({ status: 2 })
    expect(await slipway(folder, ['render'])).toMatchObject({ status: 0 })
    expect(existsSync(join(folder, 'clusters/lab-2/gitops'))).toBe(true)
    expect(parsePolicy(readFileSync(join(folder, 'slipway.policy.yaml'), 'utf8'), 'p').problems).toEqual([])
    chmodSync(join(folder, 'runner.example.yaml'), 0o600)
    const runner = readRunnerConfig(join(folder, 'runner.example.yaml'))
    expect(runner.clusters).toEqual(['lab-2'])
    expect(runner.allow.vmids).toEqual(['900-909'])
    const { json } = await slipway(folder, ['plan', '--json'])
    const [made] = json[0]!['clusters'] as { readonly plan: Plan }[]
    expect(policyProblems(made!.plan, noFacts(made!.plan.cluster), undefined, runner)).toEqual([])
  })

  test('creates a spec for existing hosts, with host keys from known_hosts', async () => {
    using repository = temporaryRepository(ORIGIN)
    const { folder } = repository
    const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'
    writeFileSync(join(folder, 'known'), `192.168.1.20 ssh-rsa AAAAB3\n192.168.1.20,mini ${key}\ngithub.com ${key}\n`)
    const command = ['--known-hosts', 'known', 'init', 'mini', '--distribution', 'k3s', '--host', 'ada@192.168.1.20']
    const unknown = await slipway(folder, [...command, '192.168.1.21'])
    expect(unknown.err).toContain('the SSH host key of 192.168.1.21 is not in')
    expect(existsSync(join(folder, 'clusters'))).toBe(false)
    expect(await slipway(folder, command)).toMatchObject({ status: 0, err: '' })
    const text = readFileSync(join(folder, 'clusters/mini/cluster.yaml'), 'utf8')
    expect(text).toContain(`host: 192.168.1.20\n      user: ada`)
    expect(text).toContain(`hostKey: ${key}\n`)
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
    chmodSync(join(folder, 'runner.example.yaml'), 0o600)
    const runner = readRunnerConfig(join(folder, 'runner.example.yaml'))
    const { json } = await slipway(folder, ['plan', '--json'])
    const [made] = json[0]!['clusters'] as { readonly plan: Plan }[]
    expect(made!.plan.steps.map(({ id }) => id)).toContain('init-k3s/cp-1')
    expect(policyProblems(made!.plan, noFacts(made!.plan.cluster), undefined, runner)).toEqual([])
  })

  test('derives the gateway from the first address', async () => {
    using repository = temporaryRepository(ORIGIN)
    const { folder } = repository
    expect(await slipway(folder, ['init', '--first-address', '192.168.1.40/24'])).toMatchObject({ status: 0 })
    expect(readFileSync(join(folder, CLUSTER), 'utf8')).toContain('gateway: 192.168.1.1\n')
    expect((await slipway(folder, ['init', '--first-address', '192.168.1.400/24'])).err).toContain('"192.168.1.400/24"')
  })

  test('suggests the next command with the same prefix and options', async () => {
    using repository = temporaryRepository(ORIGIN)
    const environment = { npm_command: 'exec' }
    const { out } = await slipway('/', ['-C', repository.folder, 'init'], { environment })
    expect(out).toContain(`then run npx slipway -C ${repository.folder} validate`)
    const { err } = await slipway('/', ['-C', `${repository.folder}/none`, 'validate'])
    expect(err).toContain(`directory ${repository.folder}/none does not exist`)
  })

  test('never overwrites a file, and reports the unchanged ones', async () => {
    using repository = temporaryRepository(ORIGIN)
    const { folder } = repository
    const mine: Record<string, string> = {
      [CLUSTER]: 'mine\n',
      'slipway.policy.yaml': 'mine too\n',
      '.sops.yaml': 'creation_rules: []\n',
      'clusters/home/apps/mine.yaml': 'a: 1\n',
    }
    for (const [path, text] of Object.entries(mine)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text)
    }
    writeFileSync(join(folder, '.gitignore'), 'node_modules\n.slipway/')
    const { json } = await slipway(folder, ['init', '--json'])
    const files = json[0]?.['files'] as readonly { readonly path: string; readonly outcome: string }[]
    expect(Object.fromEntries(files.map(({ path, outcome }) => [path, outcome]))).toEqual({
      '.gitignore': 'extended',
      [CLUSTER]: 'kept',
      'slipway.policy.yaml': 'kept',
      '.sops.yaml': 'kept',
      'runner.example.yaml': 'written',
      'schema/cluster.schema.json': 'written',
      'schema/policy.schema.json': 'written',
    })
    for (const [path, text] of Object.entries(mine)) expect(readFileSync(join(folder, path), 'utf8')).toBe(text)
    expect(readdirSync(join(folder, 'clusters/home/apps'))).toEqual(['mine.yaml'])
    const ignored = readFileSync(join(folder, '.gitignore'), 'utf8')
    expect(ignored.startsWith('node_modules\n.slipway/\n')).toBe(true)
    expect(ignored.split('\n').filter((line) => line === '.slipway/')).toHaveLength(1)
  })

  test('gives a second cluster unused ids and addresses, and the same recipients', async () => {
    using repository = await started('--engine', 'fleet')
    const { folder } = repository
    const { status, out } = await slipway(folder, ['init', 'lab'])
    expect(status).toBe(0)
    const text = readFileSync(join(folder, 'clusters/lab/cluster.yaml'), 'utf8')
    expect(text).toContain('id: 404\n')
    expect(text).toContain('address: 10.4.0.14/24\n')
    const recipient = /age1[a-z0-9]+/.exec(readFileSync(join(folder, CLUSTER), 'utf8'))![0]
    expect(text).toContain(`backup: { etcd: { recipients: [${recipient}] } }`)
    const { config } = parseConfigFile('.sops.yaml', readFileSync(join(folder, '.sops.yaml'), 'utf8'))
    expect(config.rules?.map(({ pathRegex, keyGroups }) => [pathRegex, keyGroups])).toEqual(
      ['home', 'lab'].map((name) => [String.raw`^clusters/${name}/.*\.sops\.ya?ml$`, [[recipient]]]),
    )
    expect(out).toContain("clusters: [lab], vmids: ['404-413'], hosts: [10.4.0.14, 10.4.0.15, 10.4.0.16, 10.4.0.17,")
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
    const refused = await slipway(folder, ['init', 'third', '--first-id', '403'])
    expect(refused).toMatchObject({ status: 1, out: expect.stringContaining('VM ID 403 of') as string })
    expect(existsSync(join(folder, 'clusters/third'))).toBe(false)
  })

  test('reports what a second cluster lacks if no recipient is known', async () => {
    using repository = await started()
    const { folder } = repository
    change(folder, CLUSTER, /^ {2}backup: .*\n/m, '')
    const { out } = await slipway(folder, ['init', 'lab'])
    expect(out).toContain('lab has no backup')
    expect(out).toContain(String.raw`  - path_regex: ^clusters/lab/.*\.sops\.ya?ml$`)
    expect(readFileSync(join(folder, '.sops.yaml'), 'utf8')).not.toContain('lab')
  })

  test('keeps the recovery key out of Git and the output, and readable only by its owner', async () => {
    using repository = temporaryRepository(ORIGIN)
    const { folder, git } = repository
    const { out, err } = await slipway(folder, ['init'])
    const file = '.slipway/recovery.agekey'
    const identity = readFileSync(join(folder, file), 'utf8')
    const secret = /^AGE-SECRET-KEY-1\S+$/m.exec(identity)![0]
    expect(out + err).not.toContain(secret)
    expect(statSync(join(folder, file)).mode & 0o777).toBe(0o600)
    const recipient = /age1[a-z0-9]+/.exec(identity)![0]
    expect(readFileSync(join(folder, '.sops.yaml'), 'utf8')).toContain(recipient)
    git('add', '--all')
    expect(git('ls-files').split('\n')).not.toContain(file)
    expect(git('grep', '--cached', '-c', 'age1', '--', '.sops.yaml')).toContain('.sops.yaml')
  })

  test('rejects a private key as recipient without echoing it', async () => {
    using repository = temporaryRepository(ORIGIN)
    const secret = 'AGE-SECRET-KEY-1QQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQ'
    const { status, out, err } = await slipway(repository.folder, ['init', '--recovery', secret])
    expect(status).toBe(1)
    expect(out + err).not.toContain(secret)
    expect(readdirSync(repository.folder)).toEqual(['.git'])
  })
})

describe('validate', () => {
  test('reports all problems of all files at once, with their locations', async () => {
    using repository = await started()
    const { folder } = repository
    change(folder, CLUSTER, 'bridge: vmbr0', 'brigde: vmbr0')
    change(folder, CLUSTER, 'cores: 2', 'cores: 0')
    change(folder, 'slipway.policy.yaml', 'onMerge: reboot', 'onMerge: sometimes')
    const { status, out } = await slipway(folder, ['validate'])
    expect(status).toBe(1)
    expect(out).toMatch(/✖ clusters\/home\/cluster\.yaml\n/)
    expect(out).toContain('did you mean "bridge"?')
    expect(out).toMatch(/\n {2}\d+:\d+ +.*cores/)
    expect(out).toContain('✖ slipway.policy.yaml')
    expect(out).toMatch(/\d problems\. Nothing was changed\.\n$/)
    const { json } = await slipway(folder, ['validate', '--json'])
    const [cluster] = json[0]!['clusters'] as { readonly problems: readonly Record<string, unknown>[] }[]
    expect(cluster?.problems[0]).toMatchObject({ file: CLUSTER, line: expect.any(Number), column: expect.any(Number) })
  })

  test('suggests how to fill an empty file', async () => {
    using repository = await started()
    const { folder } = repository
    for (const path of [CLUSTER, 'runner.yaml']) writeFileSync(join(folder, path), '', { mode: 0o600 })
    expect((await slipway(folder, ['validate'])).out).toContain('Delete it, then run: slipway init home')
    rmSync(join(folder, CLUSTER))
    await slipway(folder, ['init', 'home'])
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
    expect((await slipway(folder, ['plan'])).err).toContain('Replace it with a copy of runner.example.yaml')
  })

  test('uses the singular for one machine', async () => {
    using repository = await started()
    change(repository.folder, CLUSTER, /^ {4}- name: w-[^]*(?=^ {2}gitops:)/m, '')
    expect((await slipway(repository.folder, ['validate'])).out).toContain('✔ home: 1 machine, ')
  })

  test('detects clusters whose machines collide', async () => {
    using repository = await started()
    const { folder } = repository
    await slipway(folder, ['init', 'lab'])
    const lab = 'clusters/lab/cluster.yaml'
    change(folder, lab, 'id: 405..', 'id: 402..')
    const { out, status } = await slipway(folder, ['validate'])
    expect(status).toBe(1)
    expect(out).toContain(`✖ ${lab}`)
    const taken = 'VM ID 402 of "w-1" conflicts with VM ID 402 of "w-1" in cluster "home"'
    expect(out).toContain(taken)
    for (const argv of [['plan'], ['plan', 'lab'], ['validate', 'lab'], ['apply', 'lab']])
      expect(await slipway(folder, argv)).toMatchObject({ status: 1, out: expect.stringContaining(taken) as string })
    expect(await slipway(folder, ['doctor'])).toMatchObject({
      out: expect.stringMatching(/cluster lab: the spec has 2 problems/) as string,
    })
    // VM ids on another Proxmox connection do not collide.
    change(folder, lab, 'connection: lab', 'connection: attic')
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
  })

  test('reports a collision on the newer cluster only', async () => {
    using repository = await started()
    const { folder, git } = repository
    git('add', '--all')
    git('commit', '--quiet', '--message', 'home')
    await slipway(folder, ['init', 'attic'])
    const attic = 'clusters/attic/cluster.yaml'
    change(folder, attic, 'id: 405..', 'id: 402..')
    const taken = 'of "w-1" in cluster "home"'
    const told = async (): Promise<void> => {
      expect(await slipway(folder, ['validate', 'home'])).toMatchObject({ status: 0 })
      expect((await slipway(folder, ['validate', 'attic'])).out).toContain(taken)
      expect((await slipway(folder, ['validate'])).out).toContain(taken)
    }
    await told()
    git('add', '--all')
    git('commit', '--quiet', '--message', 'attic')
    await told()
    change(folder, attic, 'spec:\n', 'spec:\n  lifecycle: destroy\n')
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0 })
  })

  test('reads a commit instead of the disk when asked', async () => {
    using repository = await started()
    const { folder, git } = repository
    git('add', '--all')
    git('commit', '--quiet', '--message', 'good')
    change(folder, CLUSTER, 'cores: 2', 'cores: 0')
    expect(await slipway(folder, ['validate'])).toMatchObject({ status: 1 })
    expect(await slipway(folder, ['validate', '--at', 'HEAD'])).toMatchObject({ status: 0 })
    expect((await slipway(folder, ['validate', '--at', 'nowhere'])).err).toContain('git.commit')
    expect((await slipway(folder, ['validate', '--at', '--output=x'])).status).toBe(1)
  })

  test('works from a subdirectory and with -C', async () => {
    using repository = await started()
    expect(await slipway(join(repository.folder, 'clusters/home'), ['validate'])).toMatchObject({ status: 0 })
    expect(await slipway('/', ['validate', '-C', repository.folder])).toMatchObject({ status: 0 })
    expect(await slipway('/', ['-C', repository.folder, 'validate', 'clusters/home/cluster.yaml'])).toMatchObject({
      status: 0,
    })
  })

  test('lists the available clusters, or suggests init if there are none', async () => {
    using repository = await started()
    expect((await slipway(repository.folder, ['validate', 'hone'])).err).toContain('→ Available clusters: home.')
    const elsewhere = await slipway(repository.folder, ['validate', 'examples/lab/clusters/lab/cluster.yaml'])
    expect(elsewhere.err).toContain('examples/lab/clusters/lab/cluster.yaml is not a cluster in ')
    using empty = temporaryRepository()
    expect((await slipway(empty.folder, ['validate'])).err).toContain('→ Create one with: slipway init')
  })

  test('reads .yml files and rejects a pair of both', async () => {
    using repository = await started()
    const { folder } = repository
    const path = (file: string): string => join(folder, file)
    renameSync(path(CLUSTER), path('clusters/home/cluster.yml'))
    renameSync(path('slipway.policy.yaml'), path('slipway.policy.yml'))
    await slipway(folder, ['init', 'home'])
    expect(JSON.parse((await slipway(folder, ['validate', '--json'])).out)).toMatchObject({
      clusters: [{ file: 'clusters/home/cluster.yml', problems: [] }],
      policy: { file: 'slipway.policy.yml', problems: [] },
    })
    for (const file of [CLUSTER, 'slipway.policy.yaml']) writeFileSync(path(file), '')
    expect(JSON.parse((await slipway(folder, ['validate', '--json'])).out)).toMatchObject({
      clusters: [{ problems: [{ code: 'file.duplicate' }] }],
      policy: { problems: [{ code: 'file.duplicate' }] },
    })
  })

  test.each([
    [['runner.yml'], 'spec.wrong-type'],
    [['runner.yml', 'runner.yaml'], 'file.duplicate'],
    [['Runner.yaml'], 'runner.file-name'],
  ])('does not plan past an invalid %s', async (files, code) => {
    using repository = await started()
    for (const file of files) writeFileSync(join(repository.folder, file), 'allow: 1', { mode: 0o600 })
    expect(await slipway(repository.folder, ['plan', '--json'])).toMatchObject({
      status: 1,
      out: expect.stringContaining(`"${code}"`) as string,
    })
  })

  test('reports a misnamed cluster file', async () => {
    using repository = await started()
    const { folder } = repository
    await slipway(folder, ['init', 'lab'])
    renameSync(join(folder, CLUSTER), join(folder, 'clusters/home/clusters.yaml'))
    const { status, out } = await slipway(folder, ['validate'])
    expect(status).toBe(1)
    expect(out).toContain('spec.file-name')
    expect(out).toContain('→ Move its content to clusters/home/cluster.yaml.')
    expect(out).toContain('1 problem.')
    expect(await slipway(folder, ['plan', 'home'])).toMatchObject({
      status: 1,
      out: expect.stringContaining('clusters.yaml') as string,
    })
    expect(await slipway(folder, ['validate', 'lab'])).toMatchObject({ status: 0 })
  })

  test('does not follow symbolic links out of the repository', async () => {
    using repository = await started()
    const { folder } = repository
    mkdirSync(join(folder, 'clusters/other'))
    symlinkSync(join(folder, CLUSTER), join(folder, 'clusters/other/cluster.yaml'))
    expect((await slipway(folder, ['validate', 'other'])).err).toContain('cli.no-cluster')
  })
})

describe('plan', () => {
  test('notes that no machine was inspected, and suggests the next command', async () => {
    using repository = await started()
    const { status, out, err } = await slipway(repository.folder, ['plan', '--steps'])
    expect(status).toBe(2)
    expect(err).toContain('no runner.yaml found, so no machines were inspected')
    expect(out).toContain('home: a new cluster of 3 machines, nothing is destroyed (no machines were inspected)')
    expect(out).toContain('init-control-plane')
    expect(out).toContain('Next: ')
    repository.git('add', '--all')
    repository.git('commit', '--quiet', '--message', 'first')
    const committed = await slipway(repository.folder, ['plan'])
    expect(committed.out).toContain('home: not inspected, so what would change is unknown')
    expect(committed.out + committed.err).not.toMatch(/new cluster|nothing is destroyed/)
  })

  test('is deterministic, also across a commit', async () => {
    using repository = await started()
    const { folder, git } = repository
    const first = await slipway(folder, ['plan', '--json'])
    git('add', '--all')
    git('commit', '--quiet', '--message', 'first')
    expect((await slipway(folder, ['plan', '--json'])).out).toBe(first.out)
    expect((await slipway(folder, ['plan', '--json', '--at', 'HEAD'])).out).toBe(first.out)
  })

  test("the example runner.yaml allows the tutorial's pool, and apply is not suggested for a denied plan", async () => {
    using repository = await started()
    const { folder } = repository
    const runner = readFileSync(join(folder, 'runner.example.yaml'), 'utf8')
    writeFileSync(join(folder, 'runner.yaml'), runner, { mode: 0o600 })
    writeFileSync(join(folder, 'facts.json'), JSON.stringify(noFacts('home')))
    const allowed = await slipway(folder, ['plan', '--facts', 'facts.json'])
    expect(allowed.out).not.toContain('would refuse')
    expect(allowed.out).toContain('Next: slipway apply home')
    const live = await slipway(folder, ['plan'])
    expect(live.out).toMatch(/reading \S+proxmox-token: no such file/)
    change(folder, 'runner.yaml', 'pools: [slipway]', 'pools: [other]')
    const { status, out } = await slipway(folder, ['plan', '--facts', 'facts.json'])
    expect(status).toBe(2)
    expect(out).toContain('slipway is not in `allow.pools`')
    expect(out).toContain('Next: allow this in runner.yaml')
    expect(out).not.toContain('apply home')
  })

  test('rejects a runner.yaml that Git tracks, and init ignores the file', async () => {
    using repository = await started()
    const { folder, git } = repository
    const helm = `tools: { helm: ${join(folder, 'helm')} }\n`
    writeFileSync(join(folder, 'runner.yaml'), helm, { mode: 0o600 })
    writeFileSync(join(folder, 'helm'), '#!/bin/sh\ntouch started\n', { mode: 0o755 })
    git('add', '--all')
    expect(git('ls-files', 'runner.yaml')).toBe('')
    expect((await slipway(folder, ['plan'])).err).not.toContain('runner.config-in-git')
    git('add', '--force', 'runner.yaml')
    expect((await slipway(folder, ['plan'])).err).toContain('copy it outside the repository')
    expect((await slipway(folder, ['doctor'])).out).toContain('✖ runner.yaml: runner.yaml is tracked by Git')
    expect(existsSync(join(folder, 'started'))).toBe(false)
    expect((await slipway(folder, ['plan', '--config', 'runner.yaml'])).err).not.toContain('runner.config-in-git')
  })

  test('exits with an error status for problems, not the status for changes', async () => {
    using repository = await started()
    change(repository.folder, CLUSTER, 'cores: 2', 'cores: 0')
    expect(await slipway(repository.folder, ['plan'])).toMatchObject({ status: 1 })
    expect((await slipway(repository.folder, ['plan', '--facts', 'live'])).status).toBe(1)
    writeFileSync(join(repository.folder, 'f.json'), '{}')
    change(repository.folder, CLUSTER, 'cores: 0', 'cores: 2')
    const facts = await slipway(repository.folder, ['plan', '--facts', 'f.json'])
    expect(facts.out).toContain('facts.file')
    expect(facts.out).toContain("the cluster's `facts.document`")
    expect((await slipway(repository.folder, ['plan', '--facts', 'live'])).err).toContain('runner.no-config')
  })
})

describe('render', () => {
  test('removes a kept chart only once the default branch protects its Application', async () => {
    using repository = await started('--engine', 'argocd')
    const { folder, git } = repository
    const application = 'clusters/home/gitops/components/snapshots.yaml'
    const without = readFileSync(join(folder, CLUSTER), 'utf8')
    const commit = (): void => void (git('add', '.'), git('commit', '-m', 'Change'))
    await slipway(folder, ['config', 'set', 'home', 'components.snapshots', '{}'])
    await slipway(folder, ['render'])
    const [spec, marked] = [CLUSTER, application].map((path) => readFileSync(join(folder, path), 'utf8'))
    change(folder, application, /^.*Prune=false.*\n/m, '')
    commit()
    // A mark that is only on disk has not reached the engine.
    writeFileSync(join(folder, application), marked!)
    writeFileSync(join(folder, CLUSTER), without)
    expect(await slipway(folder, ['render', '--json'])).toMatchObject({
      status: 1,
      out: expect.stringContaining('bundle.unprotected-removal'),
    })
    expect(existsSync(join(folder, application))).toBe(true)
    writeFileSync(join(folder, CLUSTER), spec!)
    commit()
    writeFileSync(join(folder, CLUSTER), without)
    expect(await slipway(folder, ['render'])).toMatchObject({ status: 0 })
    expect(existsSync(join(folder, application))).toBe(false)
  })

  test('refuses a directory that flux bootstrap manages, as does init', async () => {
    using repository = await started()
    const { folder } = repository
    for (const name of ['home', 'old']) {
      mkdirSync(join(folder, `clusters/${name}/flux-system`), { recursive: true })
      writeFileSync(join(folder, `clusters/${name}/flux-system/gotk-sync.yaml`), 'kind: GitRepository\n')
    }
    for (const command of ['render home --json', 'init old --json'])
      expect(await slipway(folder, command.split(' '))).toMatchObject({
        status: 1,
        out: expect.stringContaining('repository.flux-bootstrap'),
      })
    expect(existsSync(join(folder, 'clusters/home/gitops'))).toBe(false)
    expect(readdirSync(join(folder, 'clusters/old'))).toEqual(['flux-system'])
  })

  test('is idempotent, detects outdated and obsolete files, and touches nothing else', async () => {
    using repository = await started()
    const { folder } = repository
    expect(await slipway(folder, ['render', '--check'])).toMatchObject({ status: 2 })
    expect(existsSync(join(folder, 'clusters/home/gitops'))).toBe(false)
    expect(await slipway(folder, ['render'])).toMatchObject({ status: 0 })
    expect(await slipway(folder, ['render', '--check'])).toMatchObject({ status: 0 })
    const kustomization = join(folder, 'clusters/home/gitops/kustomization.yaml')
    const right = readFileSync(kustomization, 'utf8')
    writeFileSync(kustomization, 'stale: true\n')
    writeFileSync(join(folder, 'clusters/home/gitops/left-over.yaml'), 'a: 1\n')
    writeFileSync(join(folder, 'clusters/home/apps/mine.yaml'), 'a: 1\n')
    const check = await slipway(folder, ['render', '--check'])
    expect(check.status).toBe(2)
    expect(check.out).toContain('  ~ clusters/home/gitops/kustomization.yaml')
    expect(check.out).toContain('  - clusters/home/gitops/left-over.yaml')
    await slipway(folder, ['render'])
    expect(readFileSync(kustomization, 'utf8')).toBe(right)
    expect(existsSync(join(folder, 'clusters/home/gitops/left-over.yaml'))).toBe(false)
    expect(existsSync(join(folder, 'clusters/home/apps/mine.yaml'))).toBe(true)
  })

  test('does not write through a symbolic link', async () => {
    using repository = await started()
    const { folder } = repository
    writeFileSync(join(folder, 'mine'), 'mine')
    mkdirSync(join(folder, 'clusters/home/gitops'))
    const link = join(folder, 'clusters/home/gitops/kustomization.yaml')
    symlinkSync('../../../mine', link)
    const { status, err } = await slipway(folder, ['render'])
    expect(status).toBe(1)
    expect(err).toContain(`rm ${link}`)
    expect(readFileSync(join(folder, 'mine'), 'utf8')).toBe('mine')
    expect(readdirSync(join(folder, 'clusters/home/gitops'))).toEqual(['kustomization.yaml'])
    renameSync(join(folder, 'clusters/home/gitops'), join(folder, 'elsewhere'))
    symlinkSync('../../elsewhere', join(folder, 'clusters/home/gitops'))
    expect((await slipway(folder, ['render'])).err).toContain('git.link')
    expect(readdirSync(join(folder, 'elsewhere'))).toHaveLength(1)
  })

  test('writes starter apps only with the first bundle, so they never replace running ones', async () => {
    using repository = await started()
    const { folder } = repository
    const apps = join(folder, 'clusters/home/apps')
    rmSync(apps, { recursive: true })
    expect((await slipway(folder, ['render'])).out).not.toContain('is empty')
    expect(readdirSync(apps)).toEqual(['kustomization.yaml', 'welcome.yaml'])
    rmSync(apps, { recursive: true })
    expect((await slipway(folder, ['render'])).out).toContain('! `clusters/home/apps` is empty')
    await slipway(folder, ['init'])
    expect(existsSync(apps)).toBe(false)
  })

  test('keeps the CNI version of the bundle when the file stops naming one', async () => {
    using repository = await started()
    const { folder } = repository
    change(folder, CLUSTER, 'kind: flannel', 'kind: flannel, version: 0.28.11')
    expect(await slipway(folder, ['render'])).toMatchObject({ status: 0 })
    change(folder, CLUSTER, ', version: 0.28.11', '')
    expect(await slipway(folder, ['render', '--check'])).toMatchObject({ status: 0 })
  })

  test('prints without writing', async () => {
    using repository = await started()
    const { out, status } = await slipway(repository.folder, ['render', '--stdout'])
    expect(status).toBe(0)
    expect(out).toContain('# clusters/home/gitops/')
    const documents = parseAllDocuments(out) as readonly Document[]
    expect(documents.flatMap(({ errors }) => errors)).toEqual([])
    expect(documents.every((document) => document.has('kind'))).toBe(true)
    expect(out).toContain('ssh://git@github.com/ada/homelab.git')
    expect(existsSync(join(repository.folder, 'clusters/home/gitops'))).toBe(false)
  })

  test('requires a remote', async () => {
    using repository = temporaryRepository()
    await slipway(repository.folder, ['init'])
    const { status, err } = await slipway(repository.folder, ['render'])
    expect(status).toBe(1)
    expect(err).toContain('git.no-origin')
    expect(err).toContain('→ Add it: git remote add origin')
  })

  test.each([
    ['gh-work:ada/homelab.git', 'gh-work:ada/homelab.git'],
    ['/srv/git/homelab.git', '/srv/git/homelab.git'],
    ['file:///srv/git/homelab.git', 'file:///srv/git/homelab.git'],
    ['https://ada:s3cret/@git.example?token=s3cret', 'https://git.example'],
  ])('names the unsupported remote %s', async (origin, shown) => {
    using repository = temporaryRepository(origin)
    await slipway(repository.folder, ['init'])
    const { status, err } = await slipway(repository.folder, ['render'])
    expect(status).toBe(1)
    expect(err).toContain(`"${shown}"`)
    expect(err).toContain(
      '→ Set it to the URL on GitHub, GitLab or Gitea: git remote set-url origin git@github.com:OWNER/NAME.git',
    )
    expect(err).not.toContain('s3cret')
  })

  test('warns when it falls back to the current branch', async () => {
    using repository = await started()
    const { folder, git } = repository
    git('symbolic-ref', 'HEAD', 'refs/heads/cluster')
    for (const command of ['plan', 'render'])
      expect((await slipway(folder, [command])).err).toContain('will follow the current branch, "cluster"')
    git('commit', '--quiet', '--allow-empty', '--message', 'first')
    git('update-ref', 'refs/remotes/origin/trunk', 'HEAD')
    git('symbolic-ref', 'refs/remotes/origin/HEAD', 'refs/remotes/origin/trunk')
    expect(await slipway(folder, ['render'])).toMatchObject({ status: 0, err: '' })
  })

  test.each(['gh-work', 'github.com-work'])('warns about the SSH alias %s', async (alias) => {
    using repository = temporaryRepository(`git@${alias}:ada/homelab.git`)
    const { folder, git } = repository
    await slipway(folder, ['init'])
    const { status, err } = await slipway(folder, ['render', '--check'])
    expect(status).toBe(2)
    expect(err).toContain(`! the GitOps engine of home will follow ssh://git@${alias}/ada/homelab.git`)
    expect(err).toContain(
      'git remote set-url origin git@github.com:OWNER/NAME.git, or set gitops.repository in the spec',
    )
    for (const host of ['git.lan', '10.0.0.5', 'localhost']) {
      git('remote', 'set-url', 'origin', `git@${host}:ada/homelab.git`)
      expect(await slipway(folder, ['render', '--check'])).toMatchObject({ status: 2, err: '' })
    }
    git('remote', 'set-url', 'origin', 'ssh://git@[fd00::5]/ada/homelab.git')
    expect(await slipway(folder, ['render', '--check'])).toMatchObject({ status: 2, err: '' })
  })
})

describe('the command line', () => {
  test('exits with 1 and a hint on invalid usage, and with 0 for help', async () => {
    using repository = temporaryRepository()
    const wrong = await slipway(repository.folder, ['vaildate'])
    expect(wrong.status).toBe(1)
    expect(wrong.err).toContain('validate')
    expect(await slipway(repository.folder, ['plan', '--nonsense'])).toMatchObject({ status: 1 })
    const help = await slipway(repository.folder, ['--help'])
    expect(help.status).toBe(0)
    expect(help.out).toContain('kubeconfig')
  })

  test('lists every command under one of four headings', async () => {
    const { out } = await slipway('/', ['--help'])
    expect(out.match(/^[A-Z][a-z ]+:$/gm)).toEqual(['Options:', 'First steps:', 'Daily use:', 'Recovery:', 'Hosting:'])
    expect(out).toMatch(/Recovery:\n {2}backup /)
  })

  test('supports --version and help for subcommands', async () => {
    using repository = temporaryRepository()
    const { folder } = repository
    const version = await slipway(folder, ['version'])
    expect(await slipway(folder, ['--version'])).toEqual(version)
    expect(await slipway(folder, ['-V'])).toEqual(version)
    const help = await slipway(folder, ['runner', 'enroll', '--help'])
    expect(help.out).toContain('Usage: slipway runner enroll ')
    expect(await slipway(folder, ['help', 'runner', 'enroll'])).toEqual(help)
    expect((await slipway(folder, ['help', 'secrets', 'set'])).out).toContain('Usage: slipway secrets set ')
    expect((await slipway(folder, ['help', 'plan'])).out).toContain('Usage: slipway plan ')
  })

  test('prints problems as JSON with --json', async () => {
    using repository = temporaryRepository()
    const { json, err } = await slipway(repository.folder, ['plan', '--json'])
    expect(json).toEqual([{ problems: [expect.objectContaining({ code: 'cli.no-cluster' })] }])
    expect(err).toBe('')
  })

  test.each([
    [['apply'], "missing required argument 'cluster'"],
    [['vaildate'], "unknown command 'vaildate'"],
    [['plan', '--nonsense'], "unknown option '--nonsense'"],
    [['secrets'], 'no command given'],
  ])('prints invalid usage as JSON with --json: %j', async (argv, what) => {
    const { json, status } = await slipway('/', ['--json', ...argv])
    expect(status).toBe(1)
    expect(json).toEqual([
      { problems: [expect.objectContaining({ code: 'cli.usage', what: expect.stringContaining(what) as string })] },
    ])
    expect((await slipway('/', ['--json', ...argv, '--help'])).json).toEqual([])
  })

  test('reports all problems in runner.yaml at once, with their locations', async () => {
    using repository = await started()
    const { folder } = repository
    const file = join(folder, 'runner.yaml')
    writeFileSync(file, 'cluster: [home]\nallow: { vmids: true }\n', { mode: 0o600 })
    const { status, err } = await slipway(folder, ['plan'])
    expect(status).toBe(1)
    expect(err).toBe(`✖ unknown field "cluster"; did you mean "clusters"? (spec.unknown-field)
  at ${file}:1:1
  → Rename it to "clusters".
✖ "vmids" in allow is true, but must be a list (spec.wrong-type)
  at ${file}:2:17
  → Write "vmids" as a list: [a, b], or one "- " line per item.
`)
    const { json } = await slipway(folder, ['plan', '--json'])
    expect(json).toMatchObject([
      {
        problems: [
          { line: 1, column: 1 },
          { line: 2, column: 17 },
        ],
      },
    ])
  })

  test.each(['kubeconfig', 'backup now', 'updates resume', 'verify'])(
    '%s reports that the cluster was never built',
    async (command) => {
      using repository = await started()
      const { folder } = repository
      writeFileSync(join(folder, 'runner.yaml'), readFileSync(join(folder, 'runner.example.yaml')), { mode: 0o600 })
      const { status, err } = await slipway(folder, [...command.split(' '), 'home'])
      expect(status).toBe(1)
      expect(err).toContain('no kubeconfig for "home"')
    },
  )

  test('reports a missing runner.yaml', async () => {
    using repository = await started()
    for (const argv of [
      ['status'],
      ['logs'],
      ['kubeconfig', 'home'],
      ['runner', 'start'],
      ['apply', 'home', '--yes'],
    ]) {
      const { status, err } = await slipway(repository.folder, argv)
      expect([argv, status, err.includes('runner.no-config')]).toEqual([argv, 1, true])
    }
  })
})

test('a value that upstream rejects stops the first render, and is a warning once the cluster has a bundle', async () => {
  using repository = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder } = repository
  await slipway(folder, ['init', 'home'])
  await slipway(folder, ['render'])
  const file = join(folder, 'clusters/home/cluster.yaml')
  const pool = '  components: { metallb: { addresses: [10.4.0.200-10.4.0.209, 10.4.0.205] } }\n'
  writeFileSync(file, readFileSync(file, 'utf8').replace('\nspec:\n', `\nspec:\n${pool}`))
  expect(await slipway(folder, ['validate'])).toMatchObject({ status: 0, err: expect.stringContaining('overlaps') })
  rmSync(join(folder, 'clusters/home/gitops'), { recursive: true })
  for (const command of ['render', 'validate'])
    expect(await slipway(folder, [command])).toMatchObject({
      status: 1,
      out: expect.stringContaining('compat.upstream'),
    })
})
