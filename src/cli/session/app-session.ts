import { resolve } from 'node:path'
import type { App } from '../../app/app.ts'
import { listAll } from '../../app/state/update-document.ts'
import type { ClusterDocument } from '../../app/state/documents.ts'
import { Problem } from '../../core/model/problem.ts'
import type { RepoRef } from '../../ports/forge.ts'
import type { Terminal } from '../output/terminal.ts'

/** Opens the app with its own settings, for commands that run on its host. The app may be running. */
export async function withApp<T>(
  database: string | undefined,
  terminal: Terminal,
  work: (app: App) => Promise<T>,
): Promise<T> {
  const { readConfig, secretsOf } = await import('../../entry/config.ts')
  const { jsonLog } = await import('../../entry/log.ts')
  const { openApp } = await import('../../entry/node.ts')
  const config = readConfig({
    ...terminal.environment,
    ...(database === undefined ? {} : { SLIPWAY_DATABASE: resolve(terminal.cwd, database) }),
  })
  const built = await openApp(config, jsonLog(terminal.err, secretsOf(config)))
  try {
    return await work(built.app)
  } finally {
    await built.close()
  }
}

/**
 * Finds the repository of the cluster with this name in the app's database.
 * @throws Problem `cli.cluster-unknown`, or `cli.cluster-twice` if several repositories have such a cluster.
 */
export async function clusterInApp(app: Pick<App, 'store'>, name: string): Promise<RepoRef> {
  const all = (await listAll<ClusterDocument>(app.store, 'cluster/')).map(({ value }) => value)
  const found = all.filter(({ cluster }) => cluster === name)
  const [one, ...others] = found
  if (one === undefined)
    throw new Problem({
      code: 'cli.cluster-unknown',
      what: `cluster "${name}" not found in the app's database`,
      remedy:
        all.length === 0
          ? 'Merge a cluster spec first.'
          : `Known clusters: ${all.map(({ cluster }) => cluster).join(', ')}.`,
      retry: 'never',
    })
  if (others.length > 0)
    throw new Problem({
      code: 'cli.cluster-twice',
      what: `several repositories have a cluster "${name}": ${found.map(({ repo }) => `${repo.forge}/${repo.id}`).join(', ')}`,
      remedy: 'Comment `/slipway rotate keys` on a pull request in the repository that you mean.',
      retry: 'never',
    })
  return one.repo
}
