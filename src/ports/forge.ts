import type { ForgeName } from '../core/model/forges.ts'
import type { FileProblem, Problem } from '../core/base/problem.ts'
import type { Repository } from '../core/spec/cluster-spec.ts'

export type { ForgeName }

/** Identifies a repository by the forge's numeric ID, because names can be transferred and re-registered. */
export interface RepoRef {
  readonly forge: ForgeName
  readonly id: string
}

export interface RepoInfo extends RepoRef {
  /** `owner/name`, for display. */
  readonly fullName: string
  readonly webUrl: string
  readonly defaultBranch: string
  readonly git: Repository
}

/** The current state of a pull request or merge request. Always read from the API, never from a webhook. */
export interface PullRequest {
  readonly repo: RepoRef
  readonly number: number
  readonly title: string
  readonly author: string
  readonly state: 'open' | 'closed' | 'merged'
  /** The forge is merging this open request, and may have moved the branch already. Only GitLab reports it. */
  readonly merging?: true
  readonly draft: boolean
  readonly baseBranch: string
  /** A commit on the base branch from before the merge, if the forge reports one. */
  readonly baseCommit?: string
  readonly headBranch: string
  /** Empty while GitLab prepares a new merge request, or if its source branch does not exist. */
  readonly head: string
  /** Commit of the merge, when merged. After GitLab's automatic rebase it is the head, which is not on the base branch. */
  readonly mergeCommit?: string
  /** The head is in another repository, or in a deleted one. Such a request is planned without facts. */
  readonly fork: boolean
  readonly webUrl: string
}

export interface Permission {
  readonly login: string
  /** The ID of the user who has this login now, if the forge reports it. */
  readonly userId?: string | undefined
  readonly level: 'none' | 'read' | 'write' | 'admin'
  readonly bot: boolean
}

/** Names one of the app's comments on a pull request. The suffix may have only letters, digits, `-`, `_` and `.`. */
export type Topic = 'plan' | 'run' | `reply-${string}` | `rollout-${string}`

/** Outcome of Slipway's check on a commit. */
export interface Check {
  readonly name: string
  readonly commit: string
  /** For a check without a pull request. GitLab would otherwise take the first branch that contains the commit. */
  readonly branch?: string
  /** `neutral` can satisfy a required check, so it is only for commits that are already merged. */
  readonly state: 'pending' | 'success' | 'failure' | 'action-required' | 'neutral'
  readonly title: string
  /** Markdown. */
  readonly summary: string
  readonly detailsUrl?: string
  readonly annotations: readonly FileProblem[]
  /** ID of the delivery or comment that requested a re-run. It forces a write even if the result is unchanged. */
  readonly asked?: string
}

export type DeploymentState = 'queued' | 'in-progress' | 'success' | 'failure' | 'inactive'

export interface DeployKey {
  readonly id: string
  readonly title: string
  /** `ssh-ed25519 AAAA…` or `ssh-rsa AAAA…`, without comment. */
  readonly publicKey: string
  readonly readOnly: boolean
  /** UTC, ISO 8601, if the forge reports it. */
  readonly createdAt?: string
}

export interface PullRequestComment {
  readonly id: string
  readonly author: string
  /** Unlike a login, it survives a rename and is never given to another user. */
  readonly authorId: string
  readonly authorIsBot: boolean
  readonly body: string
  readonly edited: boolean
  /** When it was created and last changed, by the forge's clock (UTC, ISO 8601). GitHub and Gitea report whole seconds. */
  readonly writtenAt: string
  readonly updatedAt: string
}

/** One of the app's comments, as the forge stored it. */
export type PublishedComment = Pick<PullRequestComment, 'id' | 'body' | 'updatedAt'>

/** A comment with its pull request number. */
export interface ListedComment extends PullRequestComment {
  readonly number: number
}

/** A hint from a webhook. State is read again from the API before any decision. */
export type ForgeEvent = { readonly repo: RepoRef; readonly delivery: string } & (
  | { readonly kind: 'pull-changed'; readonly number: number }
  | { readonly kind: 'comment-added'; readonly number: number; readonly commentId: string }
  | { readonly kind: 'review-added'; readonly number: number }
  | { readonly kind: 'branch-pushed'; readonly branch: string; readonly commit: string }
  | { readonly kind: 'check-rerequested'; readonly commit: string; readonly number?: number }
  /** A merge queue created a commit and waits for its checks before advancing the branch. */
  | { readonly kind: 'merge-queued'; readonly branch: string; readonly commit: string }
  | { readonly kind: 'ping' }
)

/** A webhook request as received: raw bytes, header names in lower case. */
export interface WebhookRequest {
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array
}

/** A regular file in a commit: its text, or a problem that names the file and says why it was not read. */
export type RepoFile = { readonly bytes: number } & (
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'binary' | 'too-large' | 'truncated'; readonly problem: Problem }
)

/** The most files in a batch: one page of GitLab's `blobs`, and within its complexity limit of 250 per query. */
export const BATCH_FILES = 100

export interface FileBatch {
  /** By path. A path that is neither here nor in `remaining` is not a regular file in the commit. */
  readonly files: ReadonlyMap<string, RepoFile>
  /** Paths that did not fit. Pass them to the next call, which may be in another process. */
  readonly remaining: readonly string[]
}

/** Read access to repositories and their pull requests. */
export interface ForgeReader {
  readonly name: ForgeName
  /** A reaction moves a comment's `updatedAt` and makes it look `edited`, as on GitLab. */
  readonly reactionsLookLikeEdits?: true
  /** All repositories that the app can access, except archived ones. */
  repositories(): Promise<readonly RepoInfo[]>
  repository(repo: RepoRef): Promise<RepoInfo>
  /** Commit at the tip of a branch; `undefined` when there is no such branch. */
  branchHead(repo: RepoRef, branch: string): Promise<string | undefined>
  /** Paths of regular files under `prefix` at `commit`, with blob ids. Symbolic links and submodules are left out. */
  listFiles(repo: RepoRef, commit: string, prefix: string): Promise<ReadonlyMap<string, string>>
  /** Paths of all symbolic links and submodules at `commit`, with their blob or commit ids. */
  listLinks(repo: RepoRef, commit: string): Promise<ReadonlyMap<string, string>>
  /**
   * Reads as many of the files as fit in one batch: at most 100 files and 4 MiB, in two requests besides cached
   * directory listings. Sizes are checked first, so a file above 1 MiB is never downloaded.
   */
  readBatch(repo: RepoRef, commit: string, paths: readonly string[]): Promise<FileBatch>
  /**
   * Runs {@link readBatch} to the end, for files that are needed together. A path that does not exist is absent.
   * @throws The problem of the first file that is not text.
   */
  readFiles(repo: RepoRef, commit: string, paths: readonly string[]): Promise<ReadonlyMap<string, string>>
  /** The merge base of two commits; `undefined` if they are unrelated or one no longer exists. */
  mergeBase(repo: RepoRef, a: string, b: string): Promise<string | undefined>
  /** Commits awaiting checks in a branch's merge queue. Only GitHub implements this. */
  mergeQueue?(repo: RepoRef, branch: string): Promise<readonly string[]>
  /** The ID of a merge request's head pipeline, if any. Only GitLab has this: a new pipeline has no earlier statuses. */
  headPipeline?(repo: RepoRef, number: number): Promise<string | undefined>
  /** Sorted paths that `head` added or modified since its merge base with `base`. Deletions are omitted. */
  changedFiles(repo: RepoRef, base: string, head: string): Promise<readonly string[]>
  pullRequest(repo: RepoRef, number: number): Promise<PullRequest | undefined>
  openPullRequests(repo: RepoRef): Promise<readonly PullRequest[]>
  /** Sorted numbers of the pull requests merged at or after `since`. */
  mergedSince(repo: RepoRef, since: string): Promise<readonly number[]>
  comment(repo: RepoRef, number: number, commentId: string): Promise<PullRequestComment | undefined>
  /** Comments created or edited at or after `since` on pull requests in any state. */
  commentsSince(repo: RepoRef, since: string): Promise<readonly ListedComment[]>
  /**
   * The submitted reviews of a pull request, each with its comments on lines appended to its text. Their IDs are
   * separate from those of comments. GitLab lacks this, because its reviews consist of ordinary notes.
   */
  reviews?(repo: RepoRef, number: number): Promise<readonly PullRequestComment[]>
  /** A user's current permission. An unknown user or a non-member has `none`. */
  permission(repo: RepoRef, login: string): Promise<Permission>
}

export interface CommitDetails {
  readonly parents: readonly string[]
  readonly message: string
  /** ISO 8601, in any time zone. */
  readonly authoredAt: string
  readonly committedAt: string
}

/** What undoing a merge needs to know of commits. */
export interface ForgeHistory {
  /** `undefined` if the commit does not exist. */
  readCommit(repo: RepoRef, commit: string): Promise<CommitDetails | undefined>
  /** Paths of all executable files at `commit`. `commitFiles` cannot set or clear that mode. */
  listExecutables(repo: RepoRef, commit: string): Promise<ReadonlySet<string>>
}

/** Publishes comments, checks, deployments and commits. */
export interface ForgePublisher {
  /** Maximum comment length in characters, with some headroom below the forge's limit. */
  readonly commentLimit: number
  /** Creates or updates the one comment for a topic, found by its hidden marker and the app's author ID. */
  upsertComment(repo: RepoRef, number: number, topic: Topic, markdown: string): Promise<PublishedComment>
  /** Adds the app's 👀 reaction to a comment. Adding it again changes nothing. */
  addReaction(repo: RepoRef, number: number, commentId: string): Promise<void>
  /**
   * One check per name and commit: GitHub check run with annotations; GitLab commit status and discussions on lines.
   * @returns The ID of a pipeline that has the check and is about to become the `headPipeline`, if there is one.
   */
  upsertCheck(repo: RepoRef, number: number | undefined, check: Check): Promise<string | void>
  /** Creates or updates a cluster's deployment (environment `slipway/<cluster>`) for a commit. */
  deployment(
    repo: RepoRef,
    input: {
      readonly environment: string
      readonly commit: string
      readonly branch: string
      readonly state: DeploymentState
      readonly description: string
    },
  ): Promise<void>
  /**
   * Commits files to a branch on top of `expectedHead`; `null` deletes a file.
   * @returns The new commit, or `undefined` if the branch has moved.
   */
  commitFiles(
    repo: RepoRef,
    branch: string,
    expectedHead: string,
    files: ReadonlyMap<string, string | null>,
    message: string,
  ): Promise<string | undefined>
  /** Opens a pull request from a branch, or returns the one that is already open for it. */
  createPullRequest(
    repo: RepoRef,
    input: { readonly branch: string; readonly base: string; readonly title: string; readonly body: string },
  ): Promise<PullRequest>
  /** Creates a branch. Does nothing if it already exists at that commit. */
  createBranch(repo: RepoRef, branch: string, commit: string): Promise<void>
}

/** Metadata of the app's own access token. Never holds the token itself. */
export interface AppToken {
  readonly name: string
  /** UTC, ISO 8601. */
  readonly createdAt?: string
  readonly expiresAt?: string
}

/** Manages public deploy keys. */
export interface ForgeKeys {
  /** A public key can be registered on only one repository, as on GitHub. */
  readonly oneRepositoryPerKey?: true
  /** Metadata of the app's token on forges where it expires (GitLab); `undefined` if unavailable. */
  appToken?(): Promise<AppToken | undefined>
  deployKeys(repo: RepoRef): Promise<readonly DeployKey[]>
  /**
   * Registers a public key as read-only unless it is already registered.
   * @throws Problem `forge.deploy-key-elsewhere` if another repository has the key.
   */
  registerDeployKey(repo: RepoRef, title: string, publicKey: string): Promise<DeployKey>
  /**
   * Removes a deploy key if its ID still refers to this public key, then verifies the removal.
   * @returns `absent` if the repository had no such key.
   * @throws Problem `forge.deploy-key-stays` if the key is still listed afterwards.
   */
  removeDeployKey(
    repo: RepoRef,
    key: { readonly id: string; readonly publicKey: string },
  ): Promise<'removed' | 'absent'>
}

/** Authenticates and parses webhooks. */
export interface ForgeWebhooks {
  /**
   * Verifies the signature over the raw bytes in constant time and parses the event.
   * @returns `refused` if the signature is wrong or missing, `ignored` for irrelevant events.
   */
  receive(
    request: WebhookRequest,
  ): Promise<
    | { readonly kind: 'refused'; readonly why: string }
    | { readonly kind: 'ignored'; readonly delivery: string }
    | { readonly kind: 'event'; readonly event: ForgeEvent }
  >
}

export interface Forge extends ForgeReader, ForgeHistory, ForgePublisher, ForgeKeys, ForgeWebhooks {}
