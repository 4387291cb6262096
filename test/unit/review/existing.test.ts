import { describe, expect, test } from 'vitest'
import { reviewManifests } from '../../../src/review/review-manifests.ts'
import {
  bootstrapped,
  claim,
  deployment,
  type Files,
  fluxSync,
  gitRepository,
  importedSpec,
  kustomization,
  object,
  REPOSITORY_URL,
  repositoryOf,
} from '../../support/manifests.ts'

const SPEC = 'clusters/home/cluster.yaml'
const SYNC = 'clusters/home/flux-system/gotk-sync.yaml'
const PVC = 'apps/photos/pvc.yaml'
const IMPORT = { [SPEC]: importedSpec(), '.sourceignore': `/${SPEC}\n.sops.yaml\n` }
const FLUX = { ...bootstrapped(), ...IMPORT }

type Edits = Readonly<Record<string, string | null>>

async function review(files: Files, edits: Edits) {
  const after = Object.entries({ ...files, ...edits }).filter((entry): entry is [string, string] => entry[1] !== null)
  const [found] = await reviewManifests({
    before: repositoryOf(files),
    after: repositoryOf(Object.fromEntries(after)),
    repository: { sshUrl: REPOSITORY_URL, branch: 'main', knownHosts: [] },
  })
  return {
    losses: found?.losses.map(({ certain, name }) => `${certain ? '' : 'maybe '}${name}`) ?? [],
    objects: found?.objects.map(({ change, name }) => `${change} ${name}`) ?? [],
    misread: found?.problems?.map(({ file }) => file) ?? [],
    notes: found?.notes ?? [],
  }
}

const NOTHING = { losses: [], objects: [], misread: [], notes: [] }
const root = (path: string, more = '', source = gitRepository('flux-system')): string =>
  `${source}---\n${fluxSync('flux-system', path, more)}`

describe('the layout of flux bootstrap', () => {
  test('importing it changes nothing, even with a directory named apps beside the cluster file', async () => {
    const files = { ...bootstrapped(), 'clusters/home/apps/pvc.yaml': claim('music') }
    expect(await review(files, IMPORT)).toEqual(NOTHING)
    expect(await review(files, { ...IMPORT, [PVC]: null })).toMatchObject({ losses: ['default/photos'] })
  })

  test('a harmless change is listed and needs no approval', async () => {
    const found = await review(FLUX, { 'apps/photos/web.yaml': deployment('web', 2) })
    expect(found).toEqual({ ...NOTHING, objects: ['changed default/web'] })
  })

  test('removing a nested Kustomization, or the root, deletes what it applied', async () => {
    expect((await review(FLUX, { 'clusters/home/apps.yaml': null })).losses).toEqual([
      'flux-system/apps',
      'default/photos',
    ])
    expect((await review(FLUX, { [SYNC]: '' })).losses).toEqual(['flux-system/flux-system'])
  })

  test.each<[string, string | null]>([
    ['another path', importedSpec('flux', 'paths: [docs]')],
    ['another root', importedSpec().replace('name: flux-system', 'name: other')],
    ['another engine', importedSpec('argocd')],
    ['no engine', importedSpec().replace(/gitops: .*/, 'gitops: none')],
    ['a destroyed cluster', `${importedSpec()}  lifecycle: destroy\n`],
    ['invalid YAML', '{'],
    ['no file', null],
  ])('a cluster file with %s does not turn off the review of its own change', async (_, spec) => {
    const { losses } = await review({ ...FLUX, 'docs/index.md': '' }, { [SPEC]: spec, [PVC]: null })
    expect(losses).toEqual(['default/photos'])
  })

  test('an invalid cluster file on the default branch still names the tree', async () => {
    const files = { ...FLUX, [SPEC]: `${importedSpec()}  unknown: 1\n` }
    expect((await review(files, { [PVC]: null })).losses).toEqual(['default/photos'])
  })

  test('a path without files is reported', async () => {
    const { notes } = await review({ ...FLUX, [SPEC]: importedSpec('flux', 'paths: [typo]') }, { [PVC]: null })
    expect(notes).toEqual([expect.stringContaining(PVC), expect.stringContaining('`typo`')])
  })

  test('a root that changes its own path is followed there', async () => {
    const moved = { [SYNC]: root('./next'), 'next/sync.yaml': root('./next') }
    expect((await review(FLUX, moved)).losses).toEqual(['flux-system/apps', 'default/photos'])
    const copied = { ...moved, 'next/apps.yaml': fluxSync('apps', './apps') }
    expect((await review(FLUX, copied)).losses).toEqual([])
    // Flux syncs the old path once more.
    expect((await review(FLUX, { ...copied, 'clusters/home/apps.yaml': null })).losses).toContain('default/photos')
  })

  test.each([
    ['branch: main', 'branch: next', ['maybe clusters/home']],
    [REPOSITORY_URL, 'https://github.com/ada/homelab', []],
    [REPOSITORY_URL, 'https://github.com/ada/other', ['maybe clusters/home']],
  ])("changing %s to %s in the root's source", async (from, to, losses) => {
    expect((await review(FLUX, { [SYNC]: root('./clusters/home').replace(from, to) })).losses).toEqual(losses)
  })

  test("the root's own patches and variables apply", async () => {
    const settings = (name: string): string => root('./clusters/home', `postBuild: { substitute: { NAME: ${name} } }`)
    const files = { ...FLUX, [SYNC]: settings('a'), 'clusters/home/pvc.yaml': claim('${NAME}') }
    expect((await review(files, { [SYNC]: settings('b') })).losses).toEqual(['default/a'])
  })

  test('a root that does not prune deletes nothing, until it does', async () => {
    const files = { ...FLUX, [SYNC]: root('./clusters/home').replace('prune: true', 'prune: false') }
    const removal = { 'clusters/home/apps.yaml': null }
    expect((await review(files, removal)).losses).toEqual([])
    expect((await review(files, { ...removal, [SYNC]: root('./clusters/home') })).losses).toContain('default/photos')
  })

  test.each<[string, Files, readonly string[]]>([
    ['is not in Git', {}, ['default/photos']],
    [
      'is found later',
      { 'clusters/home/sources.yaml': fluxSync('sources', './sources'), 'sources/own.yaml': gitRepository('own') },
      ['default/photos'],
    ],
    ['is another repository', { 'clusters/home/own.yaml': gitRepository('own').replace('homelab', 'other') }, []],
  ])('a Kustomization whose source %s', async (_, sources, losses) => {
    const apps = fluxSync('apps', './apps').replace('GitRepository, name: flux-system', 'GitRepository, name: own')
    expect((await review({ ...FLUX, ...sources, 'clusters/home/apps.yaml': apps }, { [PVC]: null })).losses).toEqual(
      losses,
    )
  })
})

test("a new path in the Flux Operator's instance needs approval", async () => {
  const instance = (path: string): string =>
    object('fluxcd.controlplane.io/v1 FluxInstance', 'flux', `{ sync: { url: '${REPOSITORY_URL}', path: ${path} } }`)
  const files = { ...FLUX, [SYNC]: instance('clusters/home') }
  expect((await review(files, { [SYNC]: instance('./clusters/home/') })).losses).toEqual([])
  expect((await review(files, { [SYNC]: instance('next') })).losses).toEqual(['maybe clusters/home'])
})

test.each([
  ['flux', []],
  ['argocd', []],
  ['fleet', ['default/photos']],
])('renaming the directory of a %s root that is not in Git', async (engine, losses) => {
  const files = { [SPEC]: importedSpec(engine, 'paths: [old]'), 'old/pvc.yaml': claim() }
  const edits = { [SPEC]: importedSpec(engine, 'paths: [new]'), 'old/pvc.yaml': null, 'new/pvc.yaml': claim() }
  expect((await review(files, edits)).losses).toEqual(losses)
})

test.each([
  ['argocd', 'paths: [other, apps/photos]', ['default/photos']],
  ['argocd', 'paths: [apps]', []],
  ['argocd', 'paths: [apps], recurse: true', ['default/photos']],
  ['fleet', 'paths: [apps]', ['default/photos']],
])('a claim is removed below the %s root with %s', async (engine, fields, losses) => {
  const files = { [SPEC]: importedSpec(engine, fields), [PVC]: claim(), 'apps/photos/web.yaml': deployment() }
  expect((await review(files, { [PVC]: null })).losses).toEqual(losses)
})

describe("Slipway's own files in the engine's tree", () => {
  const ignoring = (rules: string): string =>
    root('./clusters/home', '', gitRepository('flux-system', `ignore: "${rules}"`))
  test.each<[string, Edits, readonly string[]]>([
    ['nothing excludes the cluster file', { '.sourceignore': null }, [SPEC]],
    [
      'a kustomization leaves it out',
      { '.sourceignore': null, 'clusters/home/kustomization.yaml': kustomization(['apps.yaml', 'flux-system']) },
      [],
    ],
    ['the GitRepository ignores it', { '.sourceignore': null, [SYNC]: ignoring('cluster.yaml') }, []],
    ['the GitRepository includes it again', { [SYNC]: ignoring(String.raw`/*\n!/clusters\n!/apps`) }, [SPEC]],
    [
      'the first ignore rule ends the default exclusion of .sops.yaml',
      { '.sourceignore': `/${SPEC}\n`, 'clusters/home/.sops.yaml': 'creation_rules: []\n' },
      ['clusters/home/.sops.yaml'],
    ],
  ])('Flux: %s', async (_, edits, misread) => {
    expect(await review(FLUX, edits)).toMatchObject({ losses: [], misread })
  })

  test.each([
    ['argocd', { [SPEC]: `# +argocd:skip-file-rendering\n${importedSpec('argocd')}` }],
    ['fleet', { 'clusters/home/.fleetignore': 'cluster.yaml\n' }],
  ])('%s reads the cluster file unless it is excluded', async (engine, exclusion) => {
    const [files, edits] = [{ 'clusters/home/pvc.yaml': claim() }, { [SPEC]: importedSpec(engine) }]
    expect((await review(files, edits)).misread).toEqual([SPEC])
    expect(await review(files, { ...edits, ...exclusion })).toEqual(NOTHING)
  })

  test("a root at the repository's root reads a new policy", async () => {
    const files = { ...IMPORT, [SPEC]: importedSpec('flux', 'paths: [.]'), [PVC]: claim() }
    expect((await review(files, { 'slipway.policy.yaml': 'kind: Policy\n' })).misread).toEqual(['slipway.policy.yaml'])
  })
})

describe.each([
  ['services/budget', 'services/music'],
  ['budget/chart', 'music/chart'],
])('the root Applications of %s and %s, which are not in Git', (...paths) => {
  const values = (isEnabled: boolean): string => `generic: { persistence: { enabled: ${isEnabled} } }`
  const files: Record<string, string> = { [SPEC]: importedSpec('argocd', `paths: [${paths.join()}]`) }
  for (const path of paths) {
    files[`${path}/Chart.yaml`] =
      'name: app\ndependencies: [{ name: generic, repository: "https://charts.example.org" }]'
    files[`${path}/values.yaml`] = values(true)
    files[`${path}/templates/pvc.yaml`] = claim('data')
  }

  test.each(paths)('do not hide the losses of %s', async (path) => {
    expect((await review(files, { [`${path}/values.yaml`]: values(false) })).losses).toEqual([
      expect.stringContaining(path.includes('budget') ? 'budget' : 'music'),
    ])
    expect((await review(files, { [`${path}/templates/pvc.yaml`]: null })).losses).toEqual(['default/data'])
  })
})

describe.each(['flux', 'argocd', 'fleet'])('two %s roots that are not in Git', (engine) => {
  const inBoth = (own: Files): Files => ({
    [SPEC]: importedSpec(engine, 'paths: [budget, music]'),
    ...Object.fromEntries(
      ['budget', 'music'].flatMap((path) =>
        Object.entries({ 'web.yaml': deployment(), ...own }).map(([file, text]) => [`${path}/${file}`, text]),
      ),
    ),
  })

  test.each([
    ['budget', ''],
    ['music', ''],
    ['budget', 'namespace: overridden'],
    ['music', 'namespace: overridden'],
  ])('do not hide the removal from %s of a claim that both have, with "%s"', async (path, namespace) => {
    const { losses } = await review(inBoth({ 'pvc.yaml': claim('data', namespace) }), { [`${path}/pvc.yaml`]: null })
    expect(losses).toContainEqual(expect.stringMatching(/\/data$/))
  })

  test('may prune a claim that moves from one to the other', async () => {
    const text = claim('data', 'namespace: a')
    const edits = { 'budget/pvc.yaml': null, 'music/pvc.yaml': text }
    expect((await review({ ...inBoth({}), 'budget/pvc.yaml': text }, edits)).losses).toEqual(['maybe a/data'])
  })

  test('do not hide the removal of a remote base that both have', async () => {
    const files = inBoth({ 'kustomization.yaml': kustomization(['https://example.org/db.yaml']) })
    expect((await review(files, { 'budget/kustomization.yaml': kustomization([]) })).losses).toHaveLength(1)
  })

  test('need no approval for a harmless change', async () => {
    const files = inBoth({ 'pvc.yaml': claim('data', 'namespace: a') })
    expect((await review(files, { 'music/web.yaml': deployment('web', 2) })).losses).toEqual([])
  })
})

test('a release takes its values from the ConfigMap of its own Flux root', async () => {
  const values = (isEnabled: boolean): string =>
    `${object('ConfigMap', 'values')}data: { values.yaml: 'persistence: { enabled: ${isEnabled} }' }`
  const release = object(
    'helm.toolkit.fluxcd.io/v2 HelmRelease',
    'app',
    '{ valuesFrom: [{ kind: ConfigMap, name: values }] }',
  )
  const files = {
    [SPEC]: importedSpec('flux', 'paths: [budget, music]'),
    'budget/release.yaml': release,
    'budget/values.yaml': values(true),
    'music/release.yaml': release,
    'music/values.yaml': values(true),
  }
  expect((await review(files, { 'budget/values.yaml': values(false) })).losses).toEqual([
    expect.stringContaining('budget'),
  ])
})
