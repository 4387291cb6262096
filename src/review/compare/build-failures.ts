import type { FileProblem } from '../../core/base/problem.ts'
import { shorten } from '../../core/report/escape.ts'
import type { BuildError, Doubt, ResolvedManifests } from '../resolver/model.ts'

const REMEDIES: Readonly<Record<BuildError['reason'], string>> = {
  syntax: 'Correct the YAML. An alias needs its anchor earlier in the same document.',
  missing: 'Correct the path, commit the file, or remove the entry. A directory needs a kustomization.',
  path: 'Correct the path, commit the directory, or remove the object that names it.',
  'unknown-field': 'Correct the name of the field, or remove it.',
  'duplicate-object': 'Remove one of the two, or give it another name or namespace.',
  'duplicate-key': 'Remove one of the two keys.',
  patch: "Correct the patch's name, `target` or path, or remove the patch.",
  values: 'Correct the YAML or the path, or commit the file. Helm values are a mapping, such as `replicas: 2`.',
}

const MAX_TEXT = 500

interface BuildFailures {
  /** In directories that could be built before the change. They fail the check. */
  readonly problems: readonly FileProblem[]
  /** In directories that were broken already. */
  readonly warnings: readonly FileProblem[]
}

/** The errors that a change introduces, each of which stops the engine from applying a directory. */
export function buildFailures(sides: readonly Record<'before' | 'after', ResolvedManifests>[]): BuildFailures {
  const keyOf = ({ file, what }: BuildError): string => `${file} ${what}`
  const [problems, warnings] = [new Map<string, FileProblem>(), new Map<string, FileProblem>()]
  for (const { before, after } of sides) {
    const known = new Set(before.errors.map(keyOf))
    const broken = new Set(before.errors.map(({ directory }) => directory))
    for (const error of after.errors.filter((one) => !known.has(keyOf(one)))) {
      const { reason, directory, file, line } = error
      const found = broken.has(directory) ? warnings : problems
      found.set(keyOf(error), {
        code: 'manifests.unbuildable',
        what: shorten(`\`${directory || '.'}\` cannot be built: ${error.what}`, MAX_TEXT),
        remedy: REMEDIES[reason],
        retry: 'never',
        file,
        line,
        column: 1,
      })
    }
  }
  return {
    problems: [...problems.values()],
    warnings: [...warnings].flatMap(([key, one]) => (problems.has(key) ? [] : one)),
  }
}

/** The files whose new syntax errors fail the check. The engine prunes nothing while it cannot parse them. */
export function refusedFiles(before: ResolvedManifests, after: ResolvedManifests): ReadonlySet<string> {
  const errors = after.errors.filter(({ reason }) => reason === 'syntax')
  return new Set(buildFailures([{ before, after: { ...after, errors } }]).problems.map(({ file }) => file))
}

/** The releases whose values a change breaks, which fails the check. The engine leaves them as they are. */
export function refusedReleases(before: ResolvedManifests, after: ResolvedManifests): ReadonlySet<string> {
  const errors = after.errors.filter(({ reason }) => reason === 'values')
  const isNew = (error: (typeof errors)[number]): boolean =>
    buildFailures([{ before, after: { ...after, errors: [error] } }]).problems.length > 0
  return new Set(errors.filter(isNew).map(({ directory }) => directory))
}

const MAX_DOUBTS = 5

/** A note for each of the first doubts that a change introduces, unless the same file has a certain error. */
export function doubtNotes(before: ResolvedManifests, after: ResolvedManifests): readonly string[] {
  const noteOf = ({ file, what }: Doubt): string => shorten(`Kustomize may refuse \`${file}\`: ${what}`, MAX_TEXT)
  const [known, refused] = [new Set(before.doubts.map(noteOf)), new Set(after.errors.map(({ file }) => file))]
  const notes = after.doubts.filter(({ file }) => !refused.has(file)).map(noteOf)
  return [...new Set(notes)].filter((note) => !known.has(note)).slice(0, MAX_DOUBTS)
}
