import { build, type BuildOptions, type Metafile } from 'esbuild'
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import manifest from '../package.json' with { type: 'json' }
import { licenceNotices } from './licence-notices.ts'

const ROOT = join(import.meta.dirname, '..')

/** How code is bundled for workerd with `nodejs_compat`. `slipway worker init` recognizes its file by the first line. */
export const WORKERD_OPTIONS = {
  absWorkingDir: ROOT,
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'es2024',
  logLevel: 'warning',
  banner: {
    js: `// Slipway Worker ${manifest.version}. Do not edit: "slipway worker init" replaces this file.
const require = process.getBuiltinModule('node:module').createRequire('/');`,
  },
} as const satisfies BuildOptions

/** Writes the Cloudflare Worker as one module, with its wrangler configuration and licence notices. */
export async function bundleWorker(directory: string): Promise<Metafile> {
  const { metafile } = await build({
    ...WORKERD_OPTIONS,
    entryPoints: ['src/entry/worker/index.ts'],
    outfile: join(directory, 'slipway.js'),
    metafile: true,
  })
  writeFileSync(join(directory, 'THIRD-PARTY-NOTICES.txt'), licenceNotices(metafile, ROOT))
  copyFileSync(join(ROOT, 'src/entry/worker/wrangler.jsonc'), join(directory, 'wrangler.jsonc'))
  return metafile
}

// `slipway worker init` runs this file in a checkout, which has no dist/.
if (import.meta.main) await bundleWorker(process.argv[2] ?? join(ROOT, 'dist/worker'))
