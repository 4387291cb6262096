/** Path in the repository (no leading `/` or `./`) → exact text. Paths are sorted, texts end in a newline. */
export type Bundle = ReadonlyMap<string, string>

/** Builds a bundle with its paths in code-unit order, so that equal content is equal bytes everywhere. */
export function bundle(files: Readonly<Record<string, string>>): Bundle {
  return new Map(Object.entries(files).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)))
}

export interface BundleChange {
  readonly path: string
  readonly change: 'added' | 'changed' | 'removed'
}

/** What committing `wanted` would do to files that hold `present`. */
export function bundleChanges(present: Bundle, wanted: Bundle): readonly BundleChange[] {
  const changes: BundleChange[] = []
  for (const [path, text] of wanted) {
    const old = present.get(path)
    if (old === undefined) changes.push({ path, change: 'added' })
    else if (old !== text) changes.push({ path, change: 'changed' })
  }
  for (const path of present.keys()) if (!wanted.has(path)) changes.push({ path, change: 'removed' })
  return changes.sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0))
}

/**
 * Whether a first `apps` folder is written, by which of the two there is. An engine at work that finds the seed in place
 * of the user's manifests removes all that came from them; one that finds no folder says so and removes nothing.
 */
export function isSeeded(there: { readonly apps: boolean; readonly bundle: boolean }): boolean {
  return !there.apps && !there.bundle
}

/** What a reader should know of an `apps` folder that holds nothing and gets no seed, without an end mark. */
export function emptyAppsWarning(folder: string): string {
  return `\`${folder}\` holds no files: the GitOps engine will report an error and leave what runs as it is; put your manifests there before you merge`
}
