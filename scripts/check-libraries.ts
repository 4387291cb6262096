// Libraries are bundled, so they are devDependencies, which knip ignores in production mode. This check covers them:
// "inlinedDependencies" in package.json must name exactly the libraries that the product imports at run time.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import manifest from '../package.json' with { type: 'json' }
import { bundle } from './bundle.ts'

const directory = mkdtempSync(join(tmpdir(), 'slipway-libraries-'))
const { inputs } = await bundle(directory).finally(() => rmSync(directory, { recursive: true, force: true }))

const imported = new Set(
  Object.entries(inputs)
    .filter(([path]) => !path.includes('node_modules/'))
    .flatMap(([, { imports }]) => imports)
    .flatMap(({ path }) => /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []),
)
const declared = new Set(manifest.inlinedDependencies)
const problems = [
  ...[...declared]
    .filter((name) => !imported.has(name))
    .map((name) => `${name} is in "inlinedDependencies", but the product does not import it. Use it or remove it.`),
  ...[...imported]
    .filter((name) => !declared.has(name))
    .map((name) => `The product imports ${name}. Add it to "inlinedDependencies".`),
  ...('dependencies' in manifest
    ? ['Users would install "dependencies" beside the bundle. Move them to "devDependencies".']
    : []),
]
for (const problem of problems) console.error(`package.json: ${problem}`)
if (problems.length > 0) process.exitCode = 1
