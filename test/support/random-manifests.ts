// Small random repositories below `apps/`. Names come from short lists, so that files often refer to each other.
import * as fc from 'fast-check'
import { claim, deployment, type Files, kustomization, object, REPOSITORY_URL } from './manifests.ts'

const DIRECTORIES = ['apps', 'apps/a', 'apps/b', 'apps/a/c', 'base']
const name = fc.constantFrom('one', 'two', 'three')
const directory = fc.constantFrom(...DIRECTORIES)

const manifest = fc.oneof(
  fc.tuple(name, fc.constantFrom('1Gi', '2Gi')).map(([one, size]) => claim(one, '', size)),
  fc.tuple(name, fc.nat(2)).map(([one, replicas]) => deployment(one, replicas)),
  name.map((one) => object('Namespace', one)),
  fc.tuple(name, directory).map(([one, path]) => {
    const spec = `{ path: ${path}, prune: true, targetNamespace: ${one}, sourceRef: { kind: GitRepository, name: flux-system } }`
    return object('kustomize.toolkit.fluxcd.io/v1 Kustomization', one, spec)
  }),
  fc.constantFrom(
    object(
      'argoproj.io/v1alpha1 ApplicationSet',
      'set',
      `{ generators: [{ git: { directories: [{ path: 'apps/*' }] } }], template: { spec: { source: { repoURL: '${REPOSITORY_URL}', path: '{{path}}' } } } }`,
    ),
    'apiVersion: v1\nkind: Secret\nmetadata: { name: db }\nstringData: { password: hunter2hunter2 }\n',
    'kind: [',
    claim('${APP:-one}'),
    `${claim('loose')}status: [\n1]\n`,
    'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: vars }\ndata: { APP: two }\n',
  ),
  directory.chain((path) =>
    fc.constantFrom(
      object(
        'kustomize.toolkit.fluxcd.io/v1 Kustomization',
        'variables',
        `{ path: ${path}, sourceRef: { kind: GitRepository, name: flux-system }, postBuild: { substituteFrom: [{ kind: ConfigMap, name: vars }] } }`,
      ),
      object(
        'helm.toolkit.fluxcd.io/v2 HelmRelease',
        'release',
        `{ chart: { spec: { chart: ${path}, sourceRef: { kind: GitRepository, name: flux-system } } }, valuesFrom: [{ kind: ConfigMap, name: vars }] }`,
      ),
      object(
        'argoproj.io/v1alpha1 ApplicationSet',
        'files',
        `{ generators: [{ git: { files: [{ path: '*/values.yaml' }] } }], template: { metadata: { name: '{{name}}' }, spec: { source: { repoURL: '${REPOSITORY_URL}', path: '{{path}}', helm: { valueFiles: [/${path}/values.yaml] } } } } }`,
      ),
    ),
  ),
)

const entries = fc.shuffledSubarray(['x.yaml', 'y.yaml', 'a', 'b', 'c', '../base', '../../base'], { minLength: 2 })
const settings = fc.subarray([
  'namespace: one',
  'namePrefix: p-',
  'patches: [{ path: y.yaml }]',
  'components: [c]',
  'transformers: [b]',
  'secretGenerator: [{ name: env, envs: [values.env] }]',
  'configMapGenerator: [{ name: vars, files: [values.yaml], literals: [APP=three] }]',
  'helmCharts: [{ name: db, valuesFile: values.yaml }]',
])
const CONTENTS = {
  'kustomization.yaml': fc
    .tuple(entries, settings)
    .map(([resources, rest]) => kustomization(resources, rest.join('\n'))),
  'x.yaml': manifest,
  'y.yaml': manifest,
  'values.env': fc.constantFrom('PASSWORD=hunter2hunter2\n', '# empty\n'),
  'values.yaml': fc.tuple(name, fc.boolean()).map(([one, on]) => `name: ${one}\npersistence: { enabled: ${on} }\n`),
  'Chart.yaml': name.map((one) => `name: ${one}\ndependencies: [{ name: persistence }]\n`),
  'templates/pvc.yaml': fc.constantFrom(`{{ if .Values.persistence.enabled }}\n${claim()}{{ end }}\n`, claim()),
  '.sourceignore': fc.constantFrom('x.yaml\n', 'c/\n'),
}

const file = fc
  .tuple(directory, fc.constantFrom(...Object.entries(CONTENTS)))
  .chain(([parent, [base, content]]) => content.map((text) => [`${parent}/${base}`, text] as const))

export const randomRepository = fc
  .array(file, { minLength: 10, maxLength: 30 })
  .map((all): Files => Object.fromEntries(all))

/** `null` deletes a file. */
export type Change = Readonly<Record<string, string | null>>

export const randomChange = fc
  .array(fc.tuple(file, fc.nat(2)), { minLength: 1, maxLength: 3 })
  .map((edits): Change => Object.fromEntries(edits.map(([[path, text], roll]) => [path, roll === 0 ? null : text])))

export function applyChange(files: Files, change: Change): Files {
  const all = Object.entries({ ...files, ...change })
  return Object.fromEntries(all.flatMap(([path, text]) => (text === null ? [] : [[path, text]])))
}
