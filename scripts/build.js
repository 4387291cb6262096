// Builds dist/. npm also runs this where the build tools are missing, so it is plain JavaScript that checks first.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..')

// npx and npm link run "prepare" too, but they start the checkout, which never uses dist/.
if (['exec', 'link'].includes(process.env.npm_command)) process.exit(0)

if (!existsSync(join(root, 'node_modules/esbuild')))
  fail(
    'its devDependencies are not installed. npm omits them with --omit=dev and in "npm install -g git+URL".\n' +
      'Build a tarball instead: run "npm pack git+URL" (in a checkout: "npm ci --include=dev && npm pack"), ' +
      'then "npm install -g ./slipway-cli-*.tgz".',
  )
if (Number.parseInt(process.versions.node, 10) < 24)
  fail(`the build needs Node 24 or newer, but this is ${process.version}. Upgrade Node.`)

const { bundle } = await import('./bundle.ts')
const { bundleWorker } = await import('./bundle-worker.ts')
const { sbom } = await import('./sbom.ts')
const bundles = [await bundle(join(root, 'dist')), await bundleWorker(join(root, 'dist/worker'))]
writeFileSync(join(root, 'dist/sbom.cdx.json'), sbom(bundles, root))

function fail(reason) {
  process.stderr.write(`Cannot build Slipway: ${reason}\n`)
  process.exit(1)
}
