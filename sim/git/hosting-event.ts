import type { Account } from './account.ts'
import type { Comment, PullRequest, Repository } from './hosted-repository.ts'
import type { RefUpdate } from './ssh-server.ts'

/** A forge-neutral event, which each forge turns into its own webhook payload. */
export type HostingEvent =
  | {
      readonly kind: 'push'
      readonly repository: Repository
      readonly actor: Account
      readonly update: RefUpdate
      readonly forced: boolean
    }
  | {
      readonly kind: 'pull'
      readonly action: 'opened' | 'synchronize' | 'edited' | 'closed' | 'reopened' | 'merged' | 'approved'
      readonly pull: PullRequest
      readonly actor: Account
      /** The head before a push, or the title and body before an edit. */
      readonly before?: { readonly headSha?: string; readonly title?: string; readonly body?: string | null }
    }
  | {
      readonly kind: 'comment'
      readonly action: 'created' | 'edited' | 'deleted'
      readonly pull: PullRequest
      readonly comment: Comment
      readonly actor: Account
      readonly before?: string
    }
