import { Problem } from '../../../src/core/model/problem.ts'
import { mirrorUrls } from '../../../src/core/policy/root-access.ts'
import type { ClusterSpec } from '../../../src/core/spec/cluster-spec.ts'
import type { RunnerConfig } from '../../config.ts'

/** Checks a spec's mirrors against `allow.mirrors`. Destroying a cluster downloads nothing. */
export function mirrorProblems(spec: ClusterSpec, { allow: { mirrors }, file }: RunnerConfig): readonly Problem[] {
  if (mirrors === undefined || spec.lifecycle === 'destroy') return []
  return mirrorUrls(spec)
    .filter(({ url }) => !mirrors.some((allowed) => isBelow(url, allowed)))
    .map(
      ({ section, url }) =>
        new Problem({
          code: 'runner.denied',
          what: `this runner's policy denies the plan: ${url} (\`mirrors.${section}\`) is not in \`allow.mirrors\``,
          where: file,
          remedy: `If this is intended, allow it in ${file} on the runner.`,
          retry: 'later',
        }),
    )
}

/** The warning for a `runner.yaml` that predates `allow.mirrors`, if the spec has a mirror. No final punctuation. */
export function mirrorWarnings(spec: ClusterSpec, { allow }: RunnerConfig): readonly string[] {
  if (allow.mirrors !== undefined || mirrorUrls(spec).length === 0) return []
  return [
    'runner.yaml has no `allow.mirrors`, so any mirror is allowed, and a mirror can run code as root on every machine. List the mirrors that you trust there',
  ]
}

/** Compares parsed URLs, so that `mirror.lan.evil.example` and `/trusted/../other` do not pass as prefixes. */
function isBelow(url: string, allowed: string): boolean {
  const [mirror, prefix] = [URL.parse(url), URL.parse(allowed)]
  // Clients and servers disagree about backslashes and encoded slashes.
  if (mirror === null || prefix === null || /\\|%2f|%5c/i.test(url)) return false
  const directory = ({ pathname }: URL): string => (pathname.endsWith('/') ? pathname : `${pathname}/`)
  return (
    mirror.protocol === prefix.protocol &&
    mirror.host === prefix.host &&
    directory(mirror).startsWith(directory(prefix))
  )
}
