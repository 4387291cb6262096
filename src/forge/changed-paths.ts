/** Sorted paths that were added or modified between two listings of path → blob ID. */
export function changedPaths(before: ReadonlyMap<string, string>, now: ReadonlyMap<string, string>): readonly string[] {
  return [...now]
    .filter(([path, blob]) => before.get(path) !== blob)
    .map(([path]) => path)
    .sort()
}
