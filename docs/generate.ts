import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { generatedPages } from './pages.ts'

/** `npm run docs`: writes all generated files. A test fails if one is out of date. */
const root = join(import.meta.dirname, '..')
for (const [path, text] of generatedPages()) {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
  console.log(path)
}
