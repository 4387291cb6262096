import * as z from 'zod'
import type { Keystore } from '../../../runner/index.ts'

const FILE = 'setup-answers.json'
const Answers = z.record(z.string(), z.string())

/** What the user typed, by question. Never a secret. An interrupted setup offers these as defaults when it runs again. */
export interface SavedAnswers {
  get(question: string): string | undefined
  /** @param answer - `undefined` if the user took the default, which may change with other answers. */
  set(question: string, answer: string | undefined): void
  clear(): void
}

/** Without a keystore, the answers last as long as the process. */
export function savedAnswers(keys?: Keystore): SavedAnswers {
  const answers = new Map(Object.entries(parse(keys?.read(FILE))))
  return {
    get: (question) => answers.get(question),
    set(question, answer) {
      if (answer === undefined) answers.delete(question)
      else answers.set(question, answer)
      keys?.write(FILE, `${JSON.stringify(Object.fromEntries(answers))}\n`)
    },
    clear: () => keys?.remove(FILE),
  }
}

/** A damaged file costs only the defaults. */
function parse(text = '{}'): Readonly<Record<string, string>> {
  try {
    return Answers.parse(JSON.parse(text))
  } catch {
    return {}
  }
}
