import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * The code blocks of a how-to guide.
 * @param language - The language of the code fence, e.g. `sh`.
 */
export function codeBlocks(page: string, language: string): readonly string[] {
  const text = readFileSync(join(import.meta.dirname, '../../docs/how-to', page), 'utf8')
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\n([\\s\\S]*?)^\`\`\``, 'gm'))].map(([, block = '']) => block)
}
