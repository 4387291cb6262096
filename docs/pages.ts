import { renovatePreset } from './renovate-preset.ts'
import { runnerPages } from './runner-page.ts'
import { cliPages } from './cli-page.ts'
import { specPages } from './spec-pages.ts'
import { stepsPages } from './steps-page.ts'

/** All generated files, keyed by their path from the repository root. */
export function generatedPages(): ReadonlyMap<string, string> {
  return new Map([...specPages(), ...stepsPages(), ...runnerPages(), ...cliPages(), ...renovatePreset()])
}
