import { build, type Metafile } from 'esbuild'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { licenceNotices } from './licence-notices.ts'

export const ROOT = join(import.meta.dirname, '..')

/**
 * Bundles the command with its libraries into `directory`. Each lazily imported module becomes a chunk of its own.
 * @param keepsComments - Leaves the whitespace, and the comments that name each module's source.
 */
export async function bundle(directory: string, keepsComments = false): Promise<Metafile> {
  rmSync(directory, { recursive: true, force: true })
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['src/cli/main.ts'],
    outdir: directory,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    metafile: true,
    // V8 keeps each loaded chunk's source in memory, at two bytes a character if any comment has one beyond Latin-1.
    // Names stay, for stack traces.
    minifyWhitespace: !keepsComments,
    lineLimit: 200,
    logLevel: 'warning',
    // Optional native add-ons of ssh2, which falls back to JavaScript without them, and Ink's optional debugger.
    external: ['cpu-features', '*.node', '*/devtools.js'],
    // CommonJS libraries expect these three names, which an ES module lacks.
    banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
    define: {
      __dirname: 'import.meta.dirname',
      __filename: 'import.meta.filename',
      BUNDLED_SHELL_SCRIPTS: JSON.stringify(JSON.stringify(shellScripts())),
    },
  })
  writeFileSync(join(directory, 'THIRD-PARTY-NOTICES.txt'), licenceNotices(metafile, ROOT))
  return metafile
}

/** Path → text of every script that `runner/host/shell-script.ts` can load. */
function shellScripts(): Record<string, string> {
  const cwd = join(ROOT, 'runner')
  const paths = globSync('**/*.sh', { cwd }).toSorted()
  return Object.fromEntries(paths.map((path) => [path, readFileSync(join(cwd, path), 'utf8')]))
}
