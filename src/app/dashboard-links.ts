import type { RepoRef } from '../ports/forge.ts'
import type { App } from './app.ts'

export function clusterPath({ forge, id }: RepoRef, cluster: string): string {
  return `/clusters/${[forge, id, cluster].map(encodeURIComponent).join('/')}`
}

/** The link to a cluster's page for comments. `undefined` if the dashboard is off, or only this machine reaches it. */
export function clusterUrl({ settings }: App, repo: RepoRef, cluster: string): string | undefined {
  return settings.hasDashboard === true && !settings.localOnly
    ? `${settings.publicUrl}${clusterPath(repo, cluster)}`
    : undefined
}
