import * as clack from '@clack/prompts'
import { Problem } from '../../core/model/problem.ts'
import { visible } from '../../core/report/escape.ts'
import type { Call } from '../call.ts'
import { readSetting, readSettingFile } from '../session/read-setting.ts'

interface Question {
  readonly message: string
  /** The option that gives the answer, and its value on this command line. */
  readonly flag: string
  readonly given?: string | undefined
}

/** Returns what is wrong with an answer, without quoting it. */
type Validate = (answer: string) => string | undefined

/** Takes each answer from its option. Otherwise it prompts or, without a terminal, uses the default. */
export interface Dialog {
  readonly interactive: boolean
  text(
    question: Question & {
      readonly initial?: string | undefined
      readonly example?: string
      readonly validate: Validate
    },
  ): Promise<string>
  /** @param question - `choices` maps values to labels. A single choice is taken without asking. */
  select<Value extends string>(
    question: Question & {
      readonly choices: Readonly<Record<Value, string>>
      readonly initial?: NoInfer<Value> | undefined
    },
  ): Promise<Value>
  /** @param question - `given` is a file, or `-` for standard input. */
  secret(question: Question & { readonly variable: string; readonly validate: Validate }): Promise<string>
  /** Needs a terminal. The default is no. */
  confirm(message: string): Promise<boolean>
  done(text: string): void
  info(text: string): void
  warn(text: string): void
  /** Prints text to copy, without decoration or wrapping. */
  verbatim(text: string): void
  /** Ends the dialog. */
  close(text: string): void
}

/** The width of the line and the symbols on the left. */
const GUTTER_COLUMNS = 3

export function openDialog({ terminal, globals, print, printError }: Call<unknown>, title = 'slipway setup'): Dialog {
  const interactive = terminal.interactive && !globals.json
  // With --json, standard output is reserved for the result.
  const write = globals.json ? printError : print
  const reporter =
    (log: (text: string) => void, sign: string) =>
    (text: string): void =>
      interactive ? log(wrap(visible(text), terminal.columns - GUTTER_COLUMNS)) : write(`${sign}${visible(text)}\n`)
  if (interactive) clack.intro(title)
  return {
    interactive,
    async text({ message, flag, given, initial, example, validate }) {
      const answer = given ?? (interactive ? undefined : initial)
      if (answer !== undefined) return checked(flag, answer, validate)
      if (!interactive) throw missingAnswer(message, flag)
      const prompt = { message, initialValue: initial ?? '', placeholder: example ?? '' }
      return answered(await clack.text({ ...prompt, validate: (text = '') => validate(text.trim()) })).trim()
    },
    async select({ message, flag, given, choices, initial }) {
      type Value = keyof typeof choices
      const values = Object.keys(choices) as Value[]
      const answer = given ?? (values.length === 1 ? values[0] : interactive ? undefined : initial)
      if (answer !== undefined)
        return checked(flag, answer, () =>
          Object.hasOwn(choices, answer) ? undefined : `must be one of: ${values.join(', ')}`,
        ) as Value
      if (!interactive) throw missingAnswer(message, flag)
      const options = values.map((value) => ({ value, label: visible(choices[value]) }))
      return answered(await clack.select<string>({ message, options, initialValue: initial ?? '' })) as Value
    },
    async secret({ message, flag, given, variable, validate }) {
      if (given === '-') return checked('standard input', (await terminal.input()).trim(), validate)
      if (given !== undefined) return checked(flag, readSettingFile(flag, given, terminal), validate)
      const stored = readSetting(variable, terminal)?.trim()
      if (stored !== undefined) return checked(variable, stored, validate)
      if (!interactive) throw missingAnswer(message, `${flag} or set ${variable}`)
      return answered(
        await clack.password({ message, clearOnError: true, validate: (text = '') => validate(text.trim()) }),
      ).trim()
    },
    confirm: async (message) => answered(await clack.confirm({ message, initialValue: false })),
    done: reporter(clack.log.success, '✔ '),
    info: reporter(clack.log.info, ''),
    warn: reporter(clack.log.warn, '! '),
    close: reporter(clack.outro, ''),
    verbatim: (text) => (globals.json ? terminal.err : terminal.out)(`\n${text.trimEnd()}\n\n`),
  }
}

/** Breaks lines at spaces only, so that a link or a path can still be copied. */
function wrap(text: string, columns: number): string {
  if (columns < 20) return text
  return text.replaceAll(new RegExp(`(?=.{${columns + 1}})(.{1,${columns}}|\\S+) `, 'g'), '$1\n')
}

function checked(source: string, answer: string, validate: Validate): string {
  const error = validate(answer)
  if (error === undefined) return answer
  throw new Problem({ code: 'cli.option', what: `invalid value from ${source}: ${error}`, retry: 'never' })
}

function answered<T>(answer: T | typeof clack.CANCEL_SYMBOL): T {
  if (clack.isCancel(answer)) throw cancelled('setup was cancelled')
  return answer
}

export function cancelled(what: string): Problem {
  return new Problem({ code: 'setup.cancelled', what, remedy: 'Run it again to continue from here.', retry: 'later' })
}

function missingAnswer(question: string, flag: string): Problem {
  return new Problem({
    code: 'setup.missing-answer',
    what: `cannot ask without a terminal: ${question}`,
    remedy: `Pass ${flag}. Completed steps are kept.`,
    retry: 'never',
  })
}
