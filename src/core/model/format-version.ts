import { Problem } from '../base/problem.ts'

/**
 * The format version that this release writes for each kind of stored state. State without a marker is version 1. Raise a
 * version when the previous release could not read what this one writes; docs/how-to/upgrade-slipway.md lists the history.
 */
export const FORMAT_VERSIONS = { database: 5, runner: 5, host: 1 } as const

type StateKind = keyof typeof FORMAT_VERSIONS

const NAMES: Readonly<Record<StateKind, string>> = {
  database: "the app's database",
  runner: "the runner's state directory",
  host: "Slipway's state on the host",
}

/** Codes of the problems that {@link formatProblem} returns. */
export const FORMAT_PROBLEMS: ReadonlySet<string> = new Set(['format.too-new', 'format.unreadable'])

/**
 * Returns why this release must not touch state with the given marker, or `undefined` if it may.
 * @param where - The file or machine that holds the marker.
 */
export function formatProblem(kind: StateKind, marker: string, where: string): Problem | undefined {
  if (!/^[1-9]\d{0,8}$/.test(marker)) {
    return new Problem({
      code: 'format.unreadable',
      what: `the format version of ${NAMES[kind]} (${where}) is not a version number`,
      where,
      remedy: `Nothing was changed. If no newer Slipway has used this state, set the version to ${FORMAT_VERSIONS[kind]}.`,
      retry: 'never',
    })
  }
  if (Number(marker) <= FORMAT_VERSIONS[kind]) return undefined
  return new Problem({
    code: 'format.too-new',
    what: `${NAMES[kind]} (${where}) has format version ${marker}, but this Slipway reads only up to version ${FORMAT_VERSIONS[kind]}`,
    where,
    remedy: 'Nothing was changed. Upgrade Slipway to the release that wrote this state, or to a later one.',
    retry: 'never',
  })
}

/** @throws Problem `format.too-new`, `format.unreadable` */
export function assertFormat(kind: StateKind, marker: string, where: string): void {
  const problem = formatProblem(kind, marker, where)
  if (problem !== undefined) throw problem
}
