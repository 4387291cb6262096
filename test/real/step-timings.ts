import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { estimate } from '../../src/core/planner/estimate.ts'
import type { RealEnvironment } from './environment.ts'

/**
 * The longest measured duration of each step kind next to the plan's estimate, in seconds. Control planes are listed
 * separately.
 */
export function stepTimings(site: RealEnvironment): string {
  const longest = new Map<string, { took: number; readonly planned: number }>()
  for (const [, kind, name = '', seconds, unit] of readFileSync(join(site.folder, 'runner.log'), 'utf8').matchAll(
    /"message":"([a-z-]+)\/([^"]*): done in ([\d.]+) (s|min)/g,
  )) {
    const uses = name.startsWith('cp-') ? ['etcd:home'] : []
    const key = uses.length > 0 ? `${kind}, control plane` : `${kind}`
    const took = Number(seconds) * (unit === 'min' ? 60 : 1)
    const entry = longest.get(key) ?? {
      took,
      planned: estimate({ steps: [{ id: `${kind}/x`, after: [], uses }] }).seconds,
    }
    longest.set(key, { ...entry, took: Math.max(entry.took, took) })
  }
  return [...longest]
    .map(
      ([key, { took, planned }]) =>
        `  ${key.padEnd(34)} took ${took.toFixed(1).padStart(6)} s, planned ${String(planned).padStart(4)} s`,
    )
    .join('\n')
}
