import { documents, directoriesUnder, readDirectory, type Data, type ParsedComponent } from './read.ts'

/** What the root applies directly exists before every Kustomization, so it counts as a dependency of each. */
export function readFluxBundle(files: ReadonlyMap<string, string>, root: string): readonly ParsedComponent[] {
  const listed = documents(files, `${root}/kustomization.yaml`)[0]!['resources'] as string[]
  const first = listed
    .filter((path) => path.startsWith('objects/'))
    .map((path): ParsedComponent => {
      const { name, from, version } = readDirectory(files, `${root}/${path}`)
      return { name, what: 'manifests', from, version, values: null, namespace: '', waitsFor: [], owner: 'engine' }
    })
  const engine = listed
    .filter((path) => path.startsWith('components/'))
    .map((path) => component(files, documents(files, `${root}/${path}`), 'engine'))
    .map((said): ParsedComponent => ({ ...said, waitsFor: [...first.map(({ name }) => name), ...said.waitsFor] }))
  const runner = directoriesUnder(files, `${root}/runner`).map((name): ParsedComponent => {
    if (files.has(`${root}/runner/${name}/release.yaml`))
      return component(files, documents(files, `${root}/runner/${name}/release.yaml`), 'runner')
    const { from, version } = readDirectory(files, `${root}/runner/${name}`)
    return { name, what: 'manifests', from, version, values: null, namespace: '', waitsFor: [], owner: 'runner' }
  })
  return [...runner, ...first, ...engine]
}

function component(
  files: ReadonlyMap<string, string>,
  docs: readonly Data[],
  owner: 'engine' | 'runner',
): ParsedComponent {
  const outer = docs.find((doc) => doc['kind'] === 'Kustomization')
  const directory = (outer?.['spec'].path as string | undefined)?.replace(/^\.\//, '')
  const inner = files.has(`${directory}/release.yaml`) ? documents(files, `${directory}/release.yaml`) : docs
  const release = inner.find((doc) => doc['kind'] === 'HelmRelease')
  if (release !== undefined) {
    const { chart, version, sourceRef } = release['spec'].chart.spec
    const repository = inner.find((doc) => doc['kind'] === 'HelmRepository' && doc['metadata'].name === sourceRef.name)!
    return {
      name: release['metadata'].name,
      what: 'chart',
      from: `${repository['spec'].url} ${chart}`,
      version,
      values: release['spec'].values,
      namespace: release['spec'].targetNamespace,
      waitsFor: waits(outer ?? release),
      owner,
    }
  }
  const kustomization = outer!
  const path = directory!
  const base = {
    name: kustomization['metadata'].name,
    values: null,
    waitsFor: waits(kustomization),
    owner,
    namespace: '',
  }
  if (!files.has(`${path}/kustomization.yaml`))
    return {
      ...base,
      what: 'directory',
      from: path,
      version: kustomization['metadata'].annotations['slipway.dev/version'],
    }
  return {
    ...base,
    what: 'manifests',
    from: readDirectory(files, path).from,
    version: readDirectory(files, path).version,
  }
}

const waits = (object: Data): readonly string[] =>
  ((object['spec'].dependsOn ?? []) as { name: string }[]).map(({ name }) => name)
