// The import rules of CONTRIBUTING.md. `npm run lint` enforces them, for type-only imports too.
import { readdirSync } from 'node:fs'

const HOSTED_FORGES = readdirSync('src/forge', { withFileTypes: true })
  .filter((entry) => entry.isDirectory() && entry.name !== 'local')
  .map(({ name }) => name)
const RENDERERS = ['flux', 'argocd', 'fleet']
const BLUEPRINT = ['src/core', 'src/blueprint', 'templates', ...RENDERERS]
/** The resolver needs only the core, so the secrets check can use it. */
const RESOLVER = 'src/review/resolver'
const ADAPTER = ['src/core', 'src/ports', 'src/secrets']
const PRODUCT = ['src', 'runner', 'templates', ...RENDERERS]

/** Directory → what it may import besides itself. `node` stands for Node's built-in modules. */
const LAYERS = {
  'src/core': { imports: [], packages: ['zod', 'yaml', 're2js', '@noble/hashes', 'diff'] },
  'src/ports': { imports: ['src/core'], packages: [] },
  'src/secrets': {
    imports: ['src/core', RESOLVER],
    packages: ['age-encryption', 'yaml', 're2js', '@noble/ciphers', '@noble/hashes'],
  },
  templates: { imports: ['src/core'], packages: ['zod'] },
  ...Object.fromEntries(RENDERERS.map((name) => [name, { imports: ['src/core'], packages: [] }])),
  'src/blueprint': { imports: BLUEPRINT, packages: ['zod'] },
  'src/review': { imports: BLUEPRINT, packages: ['yaml', 're2js'] },
  'src/app': { imports: [...BLUEPRINT, ...ADAPTER, 'src/review'], packages: ['zod'] },
  'src/http': { imports: [...ADAPTER, 'src/app'], packages: ['hono', 'zod'] },
  'src/forge': {
    imports: ADAPTER,
    packages: ['node', 'zod', 'probot', '@octokit/auth-app', '@octokit/rest', '@octokit/webhooks', '@gitbeaker/rest'],
  },
  'src/notify': { imports: ADAPTER, packages: [] },
  'src/store': { imports: ['src/core', 'src/ports'], packages: ['node', 'zod', 'pg', '@types/pg', 'pg-boss'] },
  'src/entry': {
    imports: [...ADAPTER, RESOLVER, 'src/app', 'src/http', 'src/forge', 'src/notify', 'src/store'],
    packages: ['node', 'hono', '@hono/node-server', 'zod', 'undici'],
  },
  'src/cli': {
    imports: ['src', 'templates', ...RENDERERS, 'runner/index.ts', 'runner/preview.ts', 'package.json'],
    packages: [
      'node',
      'commander',
      '@clack/prompts',
      'hono',
      '@hono/node-server',
      'yaml',
      'zod',
      'ssh2',
      'ink',
      'react',
      '@types/react',
    ],
  },
  runner: {
    imports: [...BLUEPRINT, ...ADAPTER, 'src/review', 'package.json'],
    packages: ['node', 'zod', 'yaml', 'ssh2', 'socks', 'undici', '@kubernetes/client-node', 'tar-stream', 'aws4fetch'],
  },
}

/** The directories of `src/core`, from the top. */
const CORE_LAYERS = [
  ['report', 'unattended', 'kubespray', 'import'],
  ['planner', 'parser'],
  ['policy', 'derived'],
  ['distributions', 'providers'],
  ['planning', 'protocol'],
  ['gitops', 'health', 'volumes', 'rotation'],
  ['model'],
  ['catalog', 'settings'],
  ['spec'],
  ['base'],
]

/** The directories of `src/review`, from the top. */
const REVIEW_LAYERS = [
  ['rendered-release.ts'],
  ['rollout-scope.ts', 'preview-scope.ts'],
  ['review-manifests.ts', 'merge-result.ts', 'releases.ts'],
  ['warnings'],
  ['compare'],
  ['resolver'],
]

/** The directories of `src/cli`, from the top. */
const CLI_LAYERS = [
  ['main.ts'],
  ['commands', 'guessed-commands.ts'],
  ['recover', 'completion', 'status', 'service'],
  ['setup'],
  ['init', 'doctor'],
  ['secrets', 'session'],
  ['workspace'],
  ['output', 'command.ts'],
  ['call.ts'],
  ['terminal', 'installation.ts', 'resolve-path.ts', 'version.ts'],
]

/** The directories of `src/app`, from the top. */
const APP_LAYERS = [
  ['background', 'admin', 'dashboard'],
  ['events', 'runner-api'],
  ['commands', 'rollouts'],
  ['sync', 'notify', 'drift'],
  ['pull-requests', 'jobs'],
  ['rotation'],
  ['publish'],
  ['status', 'approvals'],
  ['repository', 'runners', 'deploy-keys', 'tasks'],
  ['state'],
  ['dashboard-links.ts'],
  ['app.ts', 'forge-terms.ts', 'permanent-problem.ts', 'problem-response.ts'],
]

/** The directories of `runner`, from the top. */
const RUNNER_LAYERS = [
  ['index.ts', 'preview.ts'],
  ['agent'],
  ['workflows'],
  ['distributions', 'providers'],
  ['backup', 'facts'],
  ['cluster'],
  ['host'],
  ['lan'],
  ['executor', 'clients'],
  ['state', 'config.ts'],
]

const within = (...paths) => `^(${paths.join('|')})(/|$)`
const PACKAGE = '(^|/)node_modules/'
const forbid = (name, from, to) => ({ name, severity: 'error', from, to })

const layerRules = Object.entries(LAYERS).flatMap(([directory, { imports, packages }]) => {
  const from = { path: within(directory) }
  const allowed = [within(directory, ...imports), `${PACKAGE}(${packages.join('|')})/`]
  return [
    forbid(`layer ${directory}`, from, { pathNot: allowed, dependencyTypesNot: ['core'] }),
    ...(packages.includes('node') ? [] : [forbid(`no Node in ${directory}`, from, { dependencyTypes: ['core'] })]),
  ]
})

/** Each entry of `parent` is in one of `layers`, and imports only from the layers below its own. */
function ordered(parent, layers) {
  const paths = layers.map((names) => names.map((name) => `${parent}/${name}`))
  return [
    forbid(`no layer in ${parent}`, { path: within(parent), pathNot: within(...paths.flat()) }, {}),
    ...paths.flatMap((layer, index) =>
      layer.map((path) =>
        forbid(
          `${path} imports only lower layers`,
          { path: within(path) },
          { path: within(parent), pathNot: within(path, ...paths.slice(index + 1).flat()) },
        ),
      ),
    ),
  ]
}

/** The subdirectories of `parent` implement one interface. Only the registry, `parent/index.ts`, imports them. */
function behindRegistry(parent) {
  const names = readdirSync(parent, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? entry.name : []))
  return names.map((name) =>
    forbid(
      `use the registry in ${parent}`,
      {
        path: within(...PRODUCT),
        pathNot: [`^${parent}/index\\.ts$`, `/(distributions|providers|machines)/${name}/`],
      },
      { path: within(`${parent}/${name}`) },
    ),
  )
}

/** The spec is a union over the schemas of all implementations, so those lie below it, with a registry of their own. */
function schemasBehindRegistry(kind) {
  const parent = `src/core/spec/${kind}`
  const names = readdirSync(parent).filter((name) => name !== 'index.ts')
  return names.map((name) =>
    forbid(
      `use the registry in ${parent}`,
      {
        path: within(...PRODUCT),
        pathNot: [`^${parent}/index\\.ts$`, `/(${kind}|machines)/${name.replace('.ts', '')}/`],
      },
      { path: within(`${parent}/${name}`) },
    ),
  )
}

/** The tables of forges. Each has one file per forge, which alone may import that forge's adapter. */
const FORGE_TABLES = ['src/entry/forges', 'src/cli/setup/forges', 'src/cli/doctor/forges']

const forgeRules = HOSTED_FORGES.flatMap((name) => {
  const entries = `^(${FORGE_TABLES.join('|')})/${name}\\.ts$`
  return [
    forbid(
      'use a table of forges',
      { path: within(...PRODUCT), pathNot: [within(`src/forge/${name}`), entries] },
      { path: within(`src/forge/${name}`) },
    ),
    forbid(
      'only its table imports the entry of a forge',
      { path: within(...PRODUCT), pathNot: `^(${FORGE_TABLES.join('|')})/index\\.ts$` },
      { path: entries },
    ),
  ]
})

export default {
  forbidden: [
    forbid('no cycles', {}, { circular: true }),
    ...layerRules,
    ...ordered('src/core', CORE_LAYERS),
    ...ordered('src/review', REVIEW_LAYERS),
    forbid('the resolver needs only the core', { path: within(RESOLVER) }, { path: within(...BLUEPRINT.slice(1)) }),
    ...ordered('src/cli', CLI_LAYERS),
    ...ordered('src/app', APP_LAYERS),
    ...ordered('runner', RUNNER_LAYERS),
    forbid('src directory without a rule', { path: '^src/', pathNot: within(...Object.keys(LAYERS)) }, {}),
    forbid(
      'forges are independent',
      { path: '^src/forge/([^/]+)/' },
      { path: '^src/forge/[^/]+/', pathNot: '^src/forge/$1/' },
    ),
    ...forgeRules,
    forbid(
      'no Node in hosted forges',
      { path: '^src/forge/', pathNot: '^src/forge/local/' },
      { dependencyTypes: ['core'] },
    ),
    ...['src/core/distributions', 'src/core/providers', 'runner/distributions', 'runner/providers'].flatMap(
      behindRegistry,
    ),
    ...['distributions', 'providers'].flatMap(schemasBehindRegistry),
    forbid(
      'simulators share no code with the product',
      { path: within('sim', 'lab') },
      { path: within(...PRODUCT, 'test') },
    ),
    forbid('the lab stands alone', { path: within('lab') }, { path: within('sim') }),
    forbid('only tests and benchmarks use test code', { pathNot: within('test', 'bench') }, { path: within('test') }),
  ],
  options: {
    parser: 'tsc',
    tsPreCompilationDeps: true,
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^dist/' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'node', 'default', 'types'] },
  },
}
