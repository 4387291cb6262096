import { Problem } from '../../core/problem.ts'
import { creationRules, type SopsConfig } from './creation-rules.ts'
import { checkSize } from './limits.ts'
import { refusal } from './error.ts'
import { readYaml } from './formats/yaml-read.ts'

/**
 * Reads a `.sops.yaml`.
 * @param file - Its path, for errors.
 * @throws Problem as `creationRules`.
 */
export function parseCreationRules(text: string, file: string): SopsConfig {
  checkSize(text.length, { file })
  try {
    return creationRules(readYaml(text, { file })[0], file)
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== 'sops.yaml') throw error
    throw refusal(
      'bad-config',
      error.what,
      { file: error.where ?? file },
      'See https://getsops.io/docs/ for the .sops.yaml format.',
      error,
    )
  }
}
