import type { FileProblem } from '../core/model/problem.ts'
import type { Repository } from '../core/spec/cluster-spec.ts'

export type ForgeName = 'github' | 'gitlab' | 'local'

/** A repository at a forge. The id is the forge's numeric one as text: names can be transferred and re-registered. */
export interface RepoRef {
  readonly forge: ForgeName
  readonly id: string
}

export interface RepoInfo extends RepoRef {
  /** `owner/name` for people. */
  readonly fullName: string
  readonly webUrl: string
  readonly defaultBranch: string
  readonly git: Repository
}

/** Text of one pull or merge request as it is now; always re-read, never taken from a webhook. */
export interface PullRequest {
  readonly repo: RepoRef
  readonly number: number
  readonly title: string
  readonly author: string
  readonly state: 'open' | 'closed' | 'merged'
  readonly draft: boolean
  readonly baseBranch: string
  /** A commit of that branch from before the merge; absent where the forge does not tell. */
  readonly baseCommit?: string
  readonly headBranch: string
  readonly head: string
  /** Commit of the merge on the base branch, when merged. */
  readonly mergeCommit?: string
  /** From another repository (or one that is gone): planned from text only. */
  readonly fork: boolean
  readonly webUrl: string
}

export interface Permission {
  readonly login: string
  readonly level: 'none' | 'read' | 'write' | 'admin'
  readonly bot: boolean
}

export type Topic = 'plan' | 'run'

/** Outcome of Slipway's check on a commit. */
export interface Check {
  readonly name: string
  readonly commit: string
  readonly state: 'pending' | 'success' | 'failure' | 'action-required'
  readonly title: string
  /** Markdown. */
  readonly summary: string
  readonly detailsUrl?: string
  readonly annotations: readonly FileProblem[]
  /** Which word asked for it again: written anew, it may say what it said before. */
  readonly asked?: string
}

export type DeploymentState = 'queued' | 'in-progress' | 'success' | 'failure' | 'inactive'

export interface DeployKey {
  readonly id: string
  readonly title: string
  /** `ssh-ed25519 AAAA…` or `ssh-rsa AAAA…`, without comment. */
  readonly publicKey: string
  readonly readOnly: boolean
  /** UTC, ISO 8601; absent where the forge does not tell. */
  readonly createdAt?: string
}

export interface PullRequestComment {
  readonly id: string
  readonly author: string
  readonly authorIsBot: boolean
  readonly body: string
  readonly edited: boolean
}

/** A comment as a listing has it: on which pull, and when it was written (UTC, ISO 8601). */
export interface ListedComment extends PullRequestComment {
  readonly number: number
  readonly writtenAt: string
}

/** Something a webhook hints at. State is re-read from the API before anything is decided. */
export type ForgeEvent = { readonly repo: RepoRef; readonly delivery: string } & (
  | { readonly kind: 'pull-changed'; readonly number: number }
  | { readonly kind: 'comment-added'; readonly number: number; readonly commentId: string }
  | { readonly kind: 'branch-pushed'; readonly branch: string; readonly commit: string }
  | { readonly kind: 'check-rerequested'; readonly commit: string; readonly number?: number }
  /** A merge queue made a commit of pulls, and waits for its checks before the branch moves there. */
  | { readonly kind: 'merge-queued'; readonly branch: string; readonly commit: string }
  | { readonly kind: 'ping' }
)

/** A webhook request as received: raw bytes, header names in lower case. */
export interface WebhookRequest {
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array
}

/** Reading what the repository and its pulls hold. */
export interface ForgeReader {
  readonly name: ForgeName
  /** Repositories that the app was given. At most 1,000. */
  repositories(): Promise<readonly RepoInfo[]>
  repository(repo: RepoRef): Promise<RepoInfo>
  /** Commit at the tip of a branch; `undefined` when there is no such branch. */
  branchHead(repo: RepoRef, branch: string): Promise<string | undefined>
  /** Paths of regular text files under `prefix` at `commit`, with blob ids. Symbolic links and submodules are left out. */
  listFiles(repo: RepoRef, commit: string, prefix: string): Promise<ReadonlyMap<string, string>>
  /** Text files at `commit`; a path that does not exist is absent from the map, not an error. */
  readFiles(repo: RepoRef, commit: string, paths: readonly string[]): Promise<ReadonlyMap<string, string>>
  /** The commit where two histories parted; `undefined` when they have nothing in common, or one is gone. */
  mergeBase(repo: RepoRef, a: string, b: string): Promise<string | undefined>
  /**
   * Commits that wait for their checks in the merge queue of a branch, as many as one answer tells. Only where a forge has
   * such queues: GitHub.
   */
  mergeQueue?(repo: RepoRef, branch: string): Promise<readonly string[]>
  /** Paths that `head` added or changed since it parted from `base`, in order; what it removed is left out. */
  changedFiles(repo: RepoRef, base: string, head: string): Promise<readonly string[]>
  pull(repo: RepoRef, number: number): Promise<PullRequest | undefined>
  openPulls(repo: RepoRef): Promise<readonly PullRequest[]>
  /** Numbers of the pulls that were merged at or after an instant, in order: of the 100 that changed last. */
  mergedSince(repo: RepoRef, since: string): Promise<readonly number[]>
  comment(repo: RepoRef, number: number, commentId: string): Promise<PullRequestComment | undefined>
  /** Comments on pulls that were written at or after an instant, whatever became of the pull: about 1,000 at most. */
  commentsSince(repo: RepoRef, since: string): Promise<readonly ListedComment[]>
  /** Right of a person at this moment; unknown people and errors that mean "no" give `none`. */
  permission(repo: RepoRef, login: string): Promise<Permission>
}

/** Showing people what is going on. */
export interface ForgePublisher {
  /** Longest comment in characters that the forge takes, with headroom kept. */
  readonly commentLimit: number
  /**
   * Keeps one comment per topic: creates it, edits it, or does nothing when the text is already there. The comment is
   * found by its hidden marker and our own author id; returns its web address.
   */
  upsertComment(repo: RepoRef, number: number, topic: Topic, markdown: string): Promise<string>
  /** One check per name and commit: GitHub check run with annotations; GitLab commit status and discussions on lines. */
  upsertCheck(repo: RepoRef, number: number | undefined, check: Check): Promise<void>
  /** The deployment of a cluster (environment `slipway/<cluster>`) at a commit, created or moved on. */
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
   * Commits files onto a branch on top of `expectedHead`; `null` deletes. Returns the new commit, or `undefined` when
   * the branch had moved on.
   */
  commitFiles(
    repo: RepoRef,
    branch: string,
    expectedHead: string,
    files: ReadonlyMap<string, string | null>,
    message: string,
  ): Promise<string | undefined>
  /** Opens a pull from a branch of the repository, or returns the open one from that branch. */
  openPull(
    repo: RepoRef,
    input: { readonly branch: string; readonly base: string; readonly title: string; readonly body: string },
  ): Promise<PullRequest>
  /** Makes a branch at a commit; harmless when it is there already at that commit. */
  createBranch(repo: RepoRef, branch: string, commit: string): Promise<void>
}

/** The credential by which a forge knows this app: its name and dates, never the credential. */
export interface AppToken {
  readonly name: string
  /** UTC, ISO 8601. */
  readonly createdAt?: string
  readonly expiresAt?: string
}

/** Deploy keys: public halves only. */
export interface ForgeKeys {
  /** Takes a public key for one repository only: GitHub. */
  readonly keysAreForOne?: true
  /** Where that credential is one that expires: GitLab. `undefined` when the forge does not tell. */
  ownToken?(): Promise<AppToken | undefined>
  deployKeys(repo: RepoRef): Promise<readonly DeployKey[]>
  /**
   * Registers a public key read-only if its blob is not there yet, and returns the registered key.
   * @throws Problem `forge.deploy-key-elsewhere` when the forge has it on another repository.
   */
  registerDeployKey(repo: RepoRef, title: string, publicKey: string): Promise<DeployKey>
  /**
   * Removes a key from this repository by its id, if that id still holds this very public key, and looks whether it is
   * gone. Other keys are never touched.
   * @returns `absent` when the repository had no such key (any more).
   * @throws Problem `forge.deploy-key-stays` when the forge still lists it afterwards.
   */
  removeDeployKey(
    repo: RepoRef,
    key: { readonly id: string; readonly publicKey: string },
  ): Promise<'removed' | 'absent'>
}

/** Webhooks of the forge: who sent this, and what does it hint at. */
export interface ForgeWebhooks {
  /**
   * Checks the sender over the raw bytes in constant time and reads the event.
   * @returns `refused` when the signature is wrong or missing, `ignored` for events that mean nothing to us.
   */
  receive(
    request: WebhookRequest,
  ): Promise<
    | { readonly kind: 'refused'; readonly why: string }
    | { readonly kind: 'ignored'; readonly delivery: string }
    | { readonly kind: 'event'; readonly event: ForgeEvent }
  >
}

export interface Forge extends ForgeReader, ForgePublisher, ForgeKeys, ForgeWebhooks {}
