import type { Forge } from '../../ports/forge.ts'
import { gitlabClient, type GitlabConfig } from './client.ts'
import { gitlabKeys } from './keys.ts'
import { gitlabPublisher } from './publisher.ts'
import { gitlabReader } from './reader.ts'
import { gitlabWebhooks } from './webhooks.ts'

export type { GitlabConfig }

/** GitLab through Gitbeaker, with a project or group access token. */
export function gitlabForge(config: GitlabConfig): Forge {
  const client = gitlabClient(config)
  return { ...gitlabReader(client), ...gitlabPublisher(client), ...gitlabKeys(client), ...gitlabWebhooks(client) }
}
