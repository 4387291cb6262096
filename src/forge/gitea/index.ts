import type { Forge } from '../../ports/forge.ts'
import type { GiteaConnection } from './api.ts'
import { giteaClient } from './client.ts'
import { giteaKeys } from './keys.ts'
import { giteaPublisher } from './publisher.ts'
import { giteaReader } from './reader.ts'
import { giteaTrees } from './trees.ts'
import { giteaWebhooks } from './webhooks.ts'

export interface GiteaConfig extends GiteaConnection {
  /** Accepted secrets of the webhook; two during a rotation. */
  readonly webhookSecrets: readonly string[]
  /** known_hosts lines of the server's SSH host. */
  readonly sshKnownHosts?: readonly string[]
}

/** Gitea or Forgejo, with the access token of a bot user who is a collaborator. */
export function giteaForge(config: GiteaConfig): Forge {
  const client = giteaClient(config)
  const readTree = giteaTrees(client)
  const reader = giteaReader(client, readTree, config.sshKnownHosts)
  return {
    ...reader,
    ...giteaPublisher(client, reader, readTree),
    ...giteaKeys(client),
    ...giteaWebhooks(config.webhookSecrets),
  }
}
