/** The value below which `share` of the figures lie. */
export function percentile(figures: readonly number[], share: number): number {
  const sorted = figures.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN
}

export const median = (figures: readonly number[]): number => percentile(figures, 0.5)

/** User and system time of all of this process's threads so far. */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

export async function cpuMsOf(work: () => Promise<void>): Promise<number> {
  const start = cpuMs()
  await work()
  return cpuMs() - start
}

export function goal(text: string, met: boolean): string {
  return `(goal: ${text}, ${met ? 'met' : 'MISSED'})`
}
