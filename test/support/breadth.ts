import { describe, test, type TestFunction } from 'vitest'
import { ALL } from './wide-run.ts'

const leaveOut = (): void => undefined

/** Defines a test for the wide run only. */
export const wideTest: (title: string, body: TestFunction) => void = ALL ? test : leaveOut

/** Defines a group of tests for the wide run only. */
export const wideDescribe: (title: string, body: () => void) => void = ALL ? describe : leaveOut

/** Returns the first `count` cases, or all of them in an exhaustive sweep. */
export function selectCases<T>(cases: readonly T[], count: number): readonly T[] {
  return ALL ? cases : cases.slice(0, count)
}

/** The forges for a story that does not depend on the forge: the given one, or both in an exhaustive sweep. */
export function selectForges(forge: 'github' | 'gitlab'): readonly ('github' | 'gitlab')[] {
  return ALL ? ['github', 'gitlab'] : [forge]
}

/** Returns the middle crash point, which has steps both before and after it, or all of them in an exhaustive sweep. */
export function sampleCrashPoints<T>(points: readonly T[]): readonly T[] {
  if (points.length === 0) throw new Error('The sweep found no crash points.')
  return ALL ? points : [points[Math.floor(points.length / 2)]!]
}

/** Returns the first case of each kind. */
export function firstOfEachKind<T>(cases: readonly T[], kindOf: (one: T) => string): readonly T[] {
  return [...Map.groupBy(cases, kindOf).values()].map(([first]) => first!)
}
