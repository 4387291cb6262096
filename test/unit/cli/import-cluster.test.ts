import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { readRunnerConfig } from '../../../runner/config.ts'
import { misreadFiles } from '../../../src/review/compare/own-files.ts'
import { parseClusterSpec } from '../../../src/blueprint/spec.ts'
import { repositoryOf } from '../../support/manifests.ts'
import { gitRepository, KUBE_TOKEN, kustomization, readOnlyKube } from '../../support/read-only-kube.ts'
import { slipway, temporaryRepository } from './console.ts'

const ORIGIN = 'ssh://git@github.com/ada/homelab'
const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'
const SOPS = `creation_rules:\n  - age: ${RECIPIENT}\n`
const FILE = 'clusters/home/cluster.yaml'

let kube: Awaited<ReturnType<typeof readOnlyKube>>
beforeAll(async () => void (kube = await readOnlyKube()))
afterAll(() => kube[Symbol.asyncDispose]())
beforeEach(() => void Object.assign(kube, { requests: [], forbidden: [] }))

const object = (apiVersion: string, kind: string, name: string, fields = {}, namespace?: string) => ({
  apiVersion,
  kind,
  metadata: { name, namespace },
  ...fields,
})
const deployment = (name: string, container: object) =>
  object('apps/v1', 'Deployment', name, { spec: { template: { spec: { containers: [container] } } } })
const bootstrap = (path = './clusters/home', source = {}) => [
  gitRepository(ORIGIN, source),
  kustomization('flux-system', path, 'flux-system'),
]

function site(objects: typeof kube.objects, files: Record<string, string> = {}) {
  kube.objects = objects
  const place = temporaryRepository('git@github.com:ada/homelab.git')
  const path = (name: string) => join(place.folder, name)
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(path(name)), { recursive: true })
    writeFileSync(path(name), text, { mode: 0o600 })
  }
  const read = (name: string) => readFileSync(path(name), 'utf8')
  const run = (...argv: string[]) =>
    slipway(place.folder, ['import', 'cluster', '--kubeconfig', kube.kubeconfig, ...argv])
  return {
    ...place,
    path,
    read,
    run,
    json: async (...argv: string[]) => (await run('--json', ...argv)).json[0],
    gitops: (file = FILE): unknown => parse(read(file)).spec.gitops,
    /** Slipway's files that the pull request check expects the engine to read. */
    async misread(cluster = 'home') {
      const file = `clusters/${cluster}/cluster.yaml`
      const repository = { sshUrl: `${ORIGIN}.git`, branch: 'main', knownHosts: [] }
      const names = place.git('ls-files', '--others', '--exclude-standard').split('\n')
      const tree = repositoryOf(Object.fromEntries(names.map((name) => [name, read(name)])))
      return (await misreadFiles(tree, parseClusterSpec(read(file), file, { repository }).spec!)).map((one) => one.file)
    },
    /** The files that `git add` would pick up, without those that were there before. */
    added: () =>
      place
        .git('ls-files', '--others', '--exclude-standard')
        .split('\n')
        .filter((name) => name !== '' && !(name in files)),
  }
}
const reasons = (...names: string[]) => ({ unsupported: names.map((reason) => ({ reason })) })
const refused = (code: string) => ({ problems: [{ code }] })

test('an imported cluster has a node list, but no machine to log in to or reboot', async () => {
  const status = { conditions: [{ type: 'Ready', status: 'True' }], nodeInfo: { kubeletVersion: 'v1.34.2' } }
  using place = site([...bootstrap(), object('v1', 'Node', 'mini', { status })])
  expect(await place.run()).toMatchObject({ status: 0 })
  const run = (line: string) => slipway(place.folder, line.split(' '))
  expect((await run('node list --json')).json).toMatchObject([
    { clusters: [{ cluster: 'home', nodes: [{ name: 'mini', status: 'Ready', version: 'v1.34.2' }] }] },
  ])
  for (const line of ['ssh mini', 'node reboot home mini'])
    expect((await run(line)).err).toContain('spec.needs-machines')
})

describe('Flux', () => {
  test('imports a bootstrapped cluster with GET requests only, and none for a Secret', async () => {
    using place = site(
      [
        ...bootstrap('./clusters/lab'),
        kustomization('apps', './apps', 'flux-system', { decryption: { secretRef: { name: 'sops-age' } } }),
        object('v1', 'Node', 'mini', { status: { nodeInfo: { kubeletVersion: 'v1.34.2', osImage: 'Talos' } } }),
        object('apps/v1', 'DaemonSet', 'cilium'),
        object('storage.k8s.io/v1', 'StorageClass', 'local-path', { reclaimPolicy: 'Delete' }),
      ],
      { 'clusters/lab/.sops.yaml': SOPS, 'clusters/lab/flux-system/gotk-sync.yaml': '' },
    )
    const result = await place.json()
    expect(result).toMatchObject({
      cluster: 'lab',
      observed: {
        version: 'v1.34.2',
        nodes: [{ name: 'mini', os: 'Talos' }],
        cni: 'Cilium',
        recipients: [RECIPIENT],
        gitops: { url: ORIGIN, branch: 'main' },
      },
      unsupported: [],
      recommendations: [expect.stringMatching(/local-path.*retainDeleted/)],
    })
    expect(kube.requests).toContain('GET /api/v1/nodes')
    expect(kube.requests.filter((line) => !line.startsWith('GET ') || line.includes('secrets'))).toEqual([])
    expect(parse(place.read('clusters/lab/cluster.yaml')).spec).toEqual({
      imported: { connection: 'lab', caFingerprint: kube.caFingerprint },
      gitops: {
        engine: 'flux',
        existing: {
          namespace: 'flux-system',
          name: 'flux-system',
          paths: ['clusters/lab'],
          decryptionSecret: 'sops-age',
        },
      },
    })
    expect(place.added()).toEqual(['.sourceignore', 'clusters/lab/cluster.yaml'])
    // The first pattern ends Flux's default exclusions, which hide the user's .sops.yaml.
    expect(place.read('.sourceignore').split('\n')).toEqual(
      expect.arrayContaining(['/clusters/lab/cluster.yaml', '**/.sops.yaml', '.github/']),
    )
    expect(place.read('clusters/lab/.sops.yaml')).toBe(SOPS)
    expect(readRunnerConfig(place.path('runner.yaml'))).toMatchObject({
      repositories: ['ada/homelab'],
      clusters: ['lab'],
      connections: { lab: { kind: 'kubeconfig', file: kube.kubeconfig, context: 'admin@lan' } },
    })
    expect(statSync(place.path('runner.yaml')).mode & 0o077).toBe(0)

    const again = await place.run()
    expect(again.out.match(/\(unchanged\)/g)).toHaveLength(2)
    expect(again.out + JSON.stringify(result) + place.read('runner.yaml')).not.toContain(KUBE_TOKEN)
    expect(await place.json('second')).toMatchObject(refused('cli.output'))
    expect(await place.misread('lab')).toEqual([])
    rmSync(place.path('.sourceignore'))
    expect(await place.misread('lab')).toEqual(['clusters/lab/cluster.yaml'])
  })

  test('the first plan only records the import', async () => {
    using place = site(bootstrap())
    await place.run()
    const { out, status } = await slipway(place.folder, ['plan', 'home', '--json'])
    expect(status).toBe(2)
    expect(JSON.parse(out).clusters[0].plan.steps).toMatchObject([{ step: { kind: 'record-import' } }])
    expect(kube.requests.filter((line) => !line.startsWith('GET '))).toEqual([])
  })

  test("leaves cluster-template's layout alone, and finds the controller's decryption Secret", async () => {
    using place = site([
      gitRepository('https://ada:ghp_private@github.com/ada/homelab.git', { ref: { name: 'refs/heads/main' } }),
      kustomization('cluster-apps', './kubernetes/apps', 'flux-system', { decryption: { provider: 'sops' } }),
      kustomization('flux-system', 'kubernetes/flux/cluster'),
      deployment('kustomize-controller', { args: ['--concurrent=10', '--sops-age-secret=sops-age'] }),
    ])
    const { out, status } = await place.run()
    expect(status).toBe(0)
    expect(out).not.toContain('ghp_private')
    expect(place.gitops()).toMatchObject({
      existing: { name: 'flux-system', paths: ['kubernetes/flux/cluster'], decryptionSecret: 'sops-age' },
    })
    expect(place.added()).toEqual([FILE])
  })

  test.each([
    ['the policy too if the root is synced', bootstrap('./'), {}, [`/${FILE}`, '/slipway.policy.yaml']],
    ['nothing below a kustomization', bootstrap(), { 'clusters/home/kustomization.yaml': '' }, []],
    ['nothing that spec.ignore excludes', bootstrap(undefined, { ignore: 'cluster.yaml' }), {}, []],
  ])('ignores %s', async (_, objects, files, lines) => {
    using place = site(objects, files)
    expect((await place.run()).status).toBe(0)
    const text = existsSync(place.path('.sourceignore')) ? place.read('.sourceignore') : ''
    expect(text.split('\n').filter((line) => line.startsWith('/'))).toEqual(lines)
  })

  test('does not bring back default exclusions that the user had already replaced', async () => {
    using place = site(bootstrap(), { '.sourceignore': 'docs/' })
    await place.run()
    expect(place.read('.sourceignore').replace(/^#.*\n/m, '')).toBe(`docs/\n/${FILE}\n`)
  })

  test('writes nothing if spec.ignore would include the cluster file again', async () => {
    using place = site(bootstrap(undefined, { ignore: '/*\n!/clusters\n' }))
    expect(await place.json()).toMatchObject(refused('import.synced-file'))
    expect(place.added()).toEqual([])
    expect(await place.json('elsewhere')).toMatchObject({ cluster: 'elsewhere' })
  })

  test.each([
    ['other-repository', bootstrap(undefined, { url: 'ssh://git@github.com/ada/other' })],
    ['other-branch', bootstrap(undefined, { ref: { branch: 'main', tag: 'v1' } })],
    ['source-kind', [kustomization('root', './', undefined, { sourceRef: { kind: 'OCIRepository', name: 'all' } })]],
  ])('follows no engine whose root has the limit %s', async (reason, objects) => {
    using place = site(objects)
    expect(await place.json()).toMatchObject(reasons(reason, 'no-root'))
    expect(place.gitops()).toBe('none')
    // That branch will get the file too.
    expect(place.added().includes('.sourceignore')).toBe(reason === 'other-branch')
  })

  test('reviews several roots, follows the chosen one and copies no variable values', async () => {
    const postBuild = { substitute: { DOMAIN: 'private.example' }, substituteFrom: [{ kind: 'Secret', name: 'vars' }] }
    using place = site([...bootstrap(), kustomization('extra', './extra', undefined, { postBuild })])
    expect(await place.json('--root', 'absent')).toMatchObject(refused('cli.option'))
    expect(await place.json('--root', 'flux-system/extra')).toMatchObject(reasons('several-roots', 'root-settings'))
    expect(place.gitops()).toEqual({
      engine: 'flux',
      existing: { namespace: 'flux-system', name: 'extra', source: 'flux-system', paths: ['extra', 'clusters/home'] },
      postBuild: { substituteFrom: postBuild.substituteFrom },
    })
  })
})

const application = (name: string, source: object, children: string[] = []) =>
  object(
    'argoproj.io/v1alpha1',
    'Application',
    name,
    {
      spec: { source: { repoURL: ORIGIN, ...source }, destination: { server: 'https://kubernetes.default.svc' } },
      status: { resources: children.map((child) => ({ kind: 'Application', namespace: 'argocd', name: child })) },
    },
    'argocd',
  )
const argocd = (version: string) => deployment('argocd-repo-server', { image: `quay.io/argoproj/argocd:${version}` })

describe('Argo CD', () => {
  test('finds the app of apps, and marks the files that it would apply', async () => {
    using place = site(
      [
        argocd('v3.1.0'),
        application('blog', { path: 'apps/blog' }),
        application('chart', { repoURL: 'https://charts.example', chart: 'db' }),
        application('root', { path: '.', targetRevision: 'HEAD', directory: { recurse: true } }, ['blog', 'chart']),
      ],
      { 'slipway.policy.yaml': 'kind: Policy\n' },
    )
    expect(await place.json()).toMatchObject({ observed: { gitops: { engine: 'argocd', name: 'root', paths: ['.'] } } })
    for (const file of [FILE, 'slipway.policy.yaml'])
      expect(place.read(file)).toContain('# +argocd:skip-file-rendering')
    expect(place.gitops()).toMatchObject({ existing: { recurse: true } })
    expect(await place.misread()).toEqual([])
  })

  test('refuses a version without the marker, until the Application excludes the file', async () => {
    using place = site([argocd('v2.14.3'), application('root', { path: 'clusters/home' })])
    expect(await place.json()).toMatchObject(refused('import.synced-file'))
    kube.objects = [
      argocd('v2.14.3'),
      application('root', { path: 'clusters/home', directory: { exclude: 'cluster.yaml' } }),
    ]
    expect(await place.json()).toMatchObject({ cluster: 'home' })
  })

  test('beside Flux, is listed, and is still kept from the cluster file', async () => {
    using place = site([...bootstrap(), application('root', { path: 'clusters/home' })])
    expect(await place.json('--engine', 'flux')).toMatchObject(reasons('several-engines'))
    expect(place.read(FILE)).toContain('+argocd:skip-file-rendering')
  })
})

describe('Fleet', () => {
  const gitRepo = (paths: string[]) =>
    object(
      'fleet.cattle.io/v1alpha1',
      'GitRepo',
      'all',
      { spec: { repo: ORIGIN, branch: 'main', paths } },
      'fleet-local',
    )

  test('expands globs, and ignores the cluster file', async () => {
    using place = site([gitRepo(['clusters/*'])], { 'clusters/home/blog.yaml': '' })
    await place.run()
    expect(place.gitops()).toMatchObject({ engine: 'fleet', existing: { name: 'all', paths: ['clusters/home'] } })
    expect(place.read('clusters/home/.fleetignore').split('\n')).toContain('cluster.yaml')
    expect(await place.misread()).toEqual([])
  })

  test("refuses to ignore a name that one of the user's manifests has, which Fleet would then delete", async () => {
    using place = site([gitRepo(['clusters/home'])], { 'clusters/home/postgres/cluster.yaml': '' })
    expect(await place.json()).toMatchObject(refused('import.synced-file'))
    expect(place.added()).toEqual([])
  })
})

test('a cluster without an engine gets none, and a hint', async () => {
  const key = 'AGE-SECRET-KEY-1QQQQ'
  using place = site([], { '.sops.yaml': `creation_rules:\n  - pgp: ABCD\n    age: ${key}\n` })
  const result = await place.json()
  expect(result).toMatchObject({
    ...reasons('sops-key-type'),
    recommendations: [expect.anything(), expect.stringContaining('engine: flux')],
  })
  expect(JSON.stringify(result)).not.toContain(key)
  expect(place.gitops()).toBe('none')
})

test('does not overwrite a file that has the name of the cluster file', async () => {
  using place = site(bootstrap(), { [FILE]: 'kind: Kustomization\n' })
  expect(await place.json()).toMatchObject(refused('cli.output'))
  expect(place.read(FILE)).toBe('kind: Kustomization\n')
  expect(await place.json('lan')).toMatchObject(reasons('file-name'))
})

test('extends runner.yaml, and leaves settings that affect other clusters to the user', async () => {
  const before = `# mine\nrepositories: [ada/other]\nclusters:\n  - old\nconnections:\n  home: { kind: tailnet, authKeyFile: key }\nallow: { steps: [] }\n`
  using place = site([], { 'runner.yaml': before })
  expect(await place.json()).toMatchObject(refused('import.connection-taken'))
  expect(place.added()).toEqual([])
  expect(await place.json('--connection', 'lan')).toMatchObject({
    runnerSettings: [expect.stringMatching(/^repositories: .*ada\/homelab/), expect.stringMatching(/record-import/)],
  })
  expect(place.read('runner.yaml')).toContain('# mine\n')
  expect(readRunnerConfig(place.path('runner.yaml'))).toMatchObject({
    repositories: ['ada/other'],
    clusters: ['old', 'home'],
    connections: { home: { kind: 'tailnet' }, lan: { cluster: 'home', repository: 'ada/homelab' } },
    allow: { steps: [] },
  })
})

test('keeps a kubeconfig in the repository out of Git', async () => {
  using place = site([])
  copyFileSync(kube.kubeconfig, place.path('admin.conf'))
  const { status } = await slipway(place.folder, ['import', 'cluster'], { environment: { KUBECONFIG: 'admin.conf' } })
  expect(status).toBe(0)
  expect(place.added()).toEqual([FILE])
})

test("does without workloads and storage classes, but not without the engine's objects", async () => {
  using place = site(bootstrap())
  kube.forbidden = ['Kustomization']
  expect(await place.json()).toMatchObject(refused('kube.forbidden'))
  kube.forbidden = ['DaemonSet', 'Deployment', 'StorageClass']
  const recommendations = expect.arrayContaining([expect.stringContaining('DaemonSet, Deployment, StorageClass')])
  expect(await place.json()).toMatchObject({ cluster: 'home', unsupported: [], recommendations })
})

describe('after the import', () => {
  const BUNDLE = 'clusters/home/gitops'
  function askForFlux(place: ReturnType<typeof site>): void {
    writeFileSync(place.path(FILE), place.read(FILE).replace(/^ {2}gitops:[^]*/m, '  gitops: { engine: flux }\n'))
  }
  const render = (place: ReturnType<typeof site>) => slipway(place.folder, ['render', '--json'])

  test("render writes no bundle where the user's engine runs, or if that cannot be checked", async () => {
    using place = site(bootstrap('./'), { [`${BUNDLE}/kustomization.yaml`]: '# mine\n' })
    await place.run()
    askForFlux(place)
    const before = place.added()
    expect((await render(place)).json[0]).toMatchObject(refused('plan.foreign-engine'))
    rmSync(place.path('runner.yaml'))
    expect((await render(place)).json[0]).toMatchObject(refused('runner.no-config'))
    expect(place.added()).toEqual(before)
    expect(place.read(`${BUNDLE}/kustomization.yaml`)).toBe('# mine\n')
  })

  test('render needs the cluster only for its first bundle', async () => {
    using place = site([])
    await place.run()
    askForFlux(place)
    expect((await render(place)).json[0]).toMatchObject({ written: true })
    expect(place.added()).toContain(`${BUNDLE}/flux-system/gotk-sync.yaml`)
    rmSync(place.path('runner.yaml'))
    expect((await render(place)).status).toBe(0)
  })

  test('refuses the name of a detached cluster until its record is moved away', async () => {
    using place = site([])
    await place.run()
    const directory = place.path('.slipway/clusters/local/home')
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    writeFileSync(join(directory, 'detached.json'), '{}', { mode: 0o600 })
    expect(await place.json()).toMatchObject({
      problems: [{ code: 'cluster.detached', remedy: expect.stringContaining(directory) }],
    })
    rmSync(directory, { recursive: true })
    expect((await place.run()).status).toBe(0)
  })

  test('keeps the file of a cluster with another CA, and says how to replace it', async () => {
    using place = site([])
    await place.run()
    const text = place.read(FILE).replace(kube.caFingerprint, `sha256:${'a'.repeat(64)}`)
    writeFileSync(place.path(FILE), text)
    expect(await place.json()).toMatchObject({
      problems: [{ code: 'cli.output', remedy: expect.stringContaining('lifecycle: destroy') }],
    })
    expect(place.read(FILE)).toBe(text)
  })

  test('a second import gives only advice that still applies', async () => {
    using place = site(bootstrap())
    await place.run()
    writeFileSync(place.path(FILE), place.read(FILE).replace('# storage:', 'storage:'))
    expect(await place.json()).toMatchObject({ recommendations: [] })
    copyFileSync(kube.kubeconfig, place.path('copy.conf'))
    expect(await place.json('--kubeconfig', 'copy.conf')).toMatchObject({
      problems: [{ code: 'import.connection-taken', remedy: expect.not.stringContaining('--connection') }],
    })
  })
})
