import { Option } from 'commander'
import { type AnyCommand, type CommandEntry, GLOBAL_OPTIONS, GROUPS } from '../command.ts'

export type Candidate = readonly [word: string, description: string]

/** Lists what the repository has. */
interface Names {
  clusters(): Promise<readonly string[]>
  machines(cluster: string): Promise<readonly string[]>
}

/**
 * The completions of the last word of a command line.
 * @param words - The words after `slipway`. The last one is the word under the cursor, and may be empty.
 */
export async function completeWords(
  commands: readonly CommandEntry[],
  words: readonly string[],
  names: Names,
): Promise<readonly Candidate[]> {
  const current = words.at(-1) ?? ''
  const before = words.slice(0, -1)
  const globals = toOptions(GLOBAL_OPTIONS)
  const path = positionals(before, globals)
  const entry = commands.find(({ name, formerName }) =>
    [name, formerName].some((one) => one?.split(' ').every((word, index) => word === path[index])),
  )
  const command = await entry?.load()
  const options = [...toOptions(command?.options ?? []), ...globals]
  const given = positionals(before, options).slice(entry?.name.split(' ').length)
  const option = optionAwaitingValue(before, options)
  const expected = option?.flags.split(' ').at(-1) ?? (command === undefined ? '' : argumentAt(command, given.length))
  const machines = async (prefix: string): Promise<readonly Candidate[]> =>
    (await names.machines(given[0] ?? '')).map((name) => [`${prefix}${name}`, 'machine'])

  let candidates: readonly Candidate[]
  if (current.startsWith('-') && !takesValue(before.at(-1), options))
    candidates = options.map(({ long, flags, short, description }) => [long ?? short ?? flags, description])
  else if (entry === undefined && option === undefined) candidates = subcommands(commands, path)
  else if (/^[<[]cluster\b/.test(expected) && option === undefined)
    candidates = (await names.clusters()).map((name) => [name, 'cluster'])
  // Some options take a comma-separated list.
  else if (/^[<[]machines?\b/.test(expected))
    candidates = await machines(current.slice(0, current.lastIndexOf(',') + 1))
  else candidates = expected === '<key>' && current.startsWith('machines.') ? await machines('machines.') : []
  return candidates.filter(([word]) => word.startsWith(current))
}

function toOptions(rows: NonNullable<AnyCommand['options']>): readonly Option[] {
  return rows.map(([flags, text]) => new Option(flags, text))
}

function takesValue(word: string | undefined, options: readonly Option[]): boolean {
  return (
    word !== undefined && options.some(({ long, short, required }) => required && (word === long || word === short))
  )
}

/** The option that the next word belongs to. A variadic one takes every word up to the next option. */
function optionAwaitingValue(words: readonly string[], options: readonly Option[]): Option | undefined {
  const flag = words.findLast((word) => word.startsWith('-'))
  const option = flag === undefined ? undefined : options.find(({ long, short }) => flag === long || flag === short)
  return option?.required === true && (option.variadic || flag === words.at(-1)) ? option : undefined
}

function positionals(words: readonly string[], options: readonly Option[]): readonly string[] {
  return words.filter((word, index) => !word.startsWith('-') && !takesValue(words[index - 1], options))
}

function subcommands(commands: readonly CommandEntry[], path: readonly string[]): readonly Candidate[] {
  const found = new Map<string, string>()
  for (const { name, summary } of commands) {
    const words = name.split(' ')
    const next = words[path.length]
    if (next === undefined || !path.every((word, index) => word === words[index])) continue
    found.set(next, words.length === path.length + 1 ? summary : (GROUPS[next] ?? ''))
  }
  return [...found]
}

function argumentAt(command: AnyCommand, position: number): string {
  const names = command.arguments?.split(' ') ?? []
  const last = names.at(-1)
  return names[position] ?? (last?.includes('...') === true ? last : '')
}
