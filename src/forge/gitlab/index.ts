import type { Forge } from '../../ports/forge.ts'
import { gitlabClient, type GitlabConfig } from './client.ts'
import { gitlabFiles } from './files.ts'
import { gitlabKeys } from './keys.ts'
import { gitlabPublisher } from './publisher.ts'
import { gitlabReader } from './reader.ts'
import { gitlabTrees } from './trees.ts'
import { gitlabWebhooks } from './webhooks.ts'

export type { GitlabConfig }

/** GitLab through Gitbeaker, with a project or group access token. */
export function gitlabForge(config: GitlabConfig): Forge {
  const client = gitlabClient(config)
  const trees = gitlabTrees(client)
  const files = gitlabFiles(client, trees.listings)
  const reader = gitlabReader(client, files, trees)
  return { ...reader, ...gitlabPublisher(client, reader, files), ...gitlabKeys(client), ...gitlabWebhooks(client) }
}
