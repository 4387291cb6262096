/** In the order in which Ansible tries them. */
const EXTENSIONS = ['', '.yml', '.yaml', '.json']

/**
 * The files that Ansible reads for a group or a host, in rising precedence. Only the first of `NAME`, `NAME.yml`,
 * `NAME.yaml` and `NAME.json` counts, whether it is a file or a directory.
 * @param base - Such as `group_vars/all`.
 */
export function variableFilesOf(base: string, paths: readonly string[]): readonly string[] {
  const candidates = paths.filter((path) => path.startsWith(base))
  for (const found of EXTENSIONS.map((extension) => base + extension)) {
    if (candidates.includes(found)) return [found]
    const inside = candidates.filter((path) => path.startsWith(`${found}/`))
    if (inside.length > 0) return inside.filter((path) => isReadInDirectory(path.slice(found.length + 1))).sort(byEntry)
  }
  return []
}

/** Ansible skips files with other extensions, and subdirectories with any. */
export function isReadInDirectory(path: string): boolean {
  return /^(?:[^./]+\/)*(?:[^./]+|[^/]+\.(?:ya?ml|json))$/.test(path)
}

/** Each directory is sorted by itself, so `a/z.yml` comes before `a.yml`. */
function byEntry(a: string, b: string): number {
  return a.replaceAll('/', '\0') < b.replaceAll('/', '\0') ? -1 : 1
}
