import { readdirSync, readFileSync } from 'node:fs'
import { upstream } from '../../upstream.ts'

export const RELEASES = ['9.2', '8.4'] as const
export type Release = (typeof RELEASES)[number]

/** A request to Proxmox VE's own API code, and its response. */
export interface Recorded {
  /** The scenario's number and the position in it, such as `07/12`. */
  readonly id: string
  readonly scenario: string
  readonly method: string
  readonly path: string
  readonly request?: Record<string, string | number>
  readonly status: number
  readonly reason: string
  // oxlint-disable-next-line no-explicit-any
  readonly response: any
}

/** The scenarios of a release ran one after the other on one node. Repeated GETs with the same response are left out. */
export function recordings(release: Release): readonly Recorded[] {
  const directory = `vectors/proxmox/pve-${release}`
  const files = readdirSync(upstream(directory)).filter((name) => name.endsWith('.json'))
  return files.toSorted().flatMap((file) => {
    const scenario = file.slice(0, 2)
    const entries: Recorded[] = JSON.parse(readFileSync(upstream(directory, file), 'utf8'))
    return entries.map((entry, at) => ({ ...entry, scenario, id: `${scenario}/${at}` }))
  })
}

/** The task that a response starts or a path names. */
export function upidOf({ path, response }: Recorded): string | undefined {
  const text = typeof response.data === 'string' ? response.data : decodeURIComponent(path)
  return /UPID:[^/]+/.exec(text)?.[0]
}
