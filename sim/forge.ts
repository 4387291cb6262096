import type { Faults } from './faults.ts'

/** Faults that can be injected into a simulated forge's API and webhooks. */
export type ForgeFault =
  /** The request takes effect, then the connection closes without a response. */
  | 'timeoutAfterEffect'
  /** 502; the request has no effect. */
  | 'serverError'
  /** 403 or 429 with `retry-after`. */
  | 'rateLimited'
  /** The connection closes; the request has no effect. */
  | 'closedConnection'
  | 'dropWebhook'
  /** Sent twice with the same delivery id. */
  | 'duplicateWebhook'
  /** Sent after the next webhook. */
  | 'reorderWebhook'
  /** Sent 5 s late, in simulated time. */
  | 'delayWebhook'
  /** The branch has moved, but the merged pull request is read as `open` (GitHub) or `locked` (GitLab). */
  | 'staleMerge'
  /** 404 for a branch or pull request that exists, as from a replica just after its creation. The call is its name or number. */
  | 'staleRead'
  /** GitLab has not computed the diff of an open merge request yet, so its `sha` is null. */
  | 'unpreparedMergeRequest'

export type ForgeFaults = Faults<ForgeFault>

/** `squash` and `rebase` both produce a single new commit. On GitLab, `rebase` is a fast-forward with automatic rebase. */
export type MergeMethod = 'merge' | 'squash' | 'rebase'

export type Role = 'none' | 'read' | 'triage' | 'write' | 'maintain' | 'admin'

/** File contents by path; `null` deletes the file. */
export type Files = Readonly<Record<string, string | null>>

export interface SimUser {
  readonly id: number
  readonly login: string
  /** The user's REST API token. */
  readonly token: string
}

export interface SimRepo {
  readonly id: number
  /** `owner/name` */
  readonly fullName: string
  readonly defaultBranch: string
  readonly htmlUrl: string
}

export interface SimPullRequest {
  /** `owner/name` of the base repository. */
  readonly repo: string
  readonly number: number
  readonly title: string
  readonly state: 'open' | 'closed' | 'merged'
  readonly headRepo: string | undefined
  readonly headBranch: string
  readonly headSha: string
  readonly baseBranch: string
  readonly mergeCommit: string | undefined
  readonly htmlUrl: string
}

export interface SimComment {
  readonly id: number
  readonly author: string
  /** Written by the app (GitHub) or its bot user (GitLab). */
  readonly byApp: boolean
  /** Markdown source. */
  readonly body: string
  readonly createdAt: string
  readonly updatedAt: string
}

/** A check run (GitHub) or a commit status (GitLab). */
export interface SimCheck {
  readonly name: string
  readonly sha: string
  readonly state: 'queued' | 'running' | 'success' | 'failure' | 'neutral' | 'cancelled'
  readonly title: string
  readonly summary: string
  readonly detailsUrl: string | undefined
}

/** A check run's annotation (GitHub) or an unresolved discussion on a line of the diff (GitLab). */
export interface SimAnnotation {
  readonly path: string
  readonly line: number
  readonly column: number | undefined
  readonly level: 'notice' | 'warning' | 'failure'
  readonly message: string
}

export interface SimDeployKey {
  readonly id: number
  readonly title: string
  /** `ssh-ed25519 AAAA…`, without comment. */
  readonly key: string
  readonly readOnly: boolean
  readonly lastUsed: string | undefined
}

export interface SimDeployment {
  readonly id: number
  readonly environment: string
  readonly sha: string
  /** Latest status as the forge names it, e.g. `in_progress` or `running`. */
  readonly state: string
  readonly description: string
}

export interface SimDelivery {
  readonly id: number
  /** The id that receivers use to deduplicate deliveries. */
  readonly guid: string
  /** Value of the event header, e.g. `pull_request` or `Merge Request Hook`. */
  readonly event: string
  readonly action: string | undefined
  /** HTTP status of the response; 0 if there was none. */
  readonly status: number
  readonly at: string
}

/** The app's credentials for this forge. Each simulator generates its own. */
export type AppCredentials =
  | {
      readonly kind: 'github'
      readonly apiUrl: string
      readonly appId: number
      readonly slug: string
      readonly clientId: string
      readonly privateKeyPem: string
      readonly webhookSecret: string
    }
  | {
      readonly kind: 'gitlab'
      /** e.g. `http://127.0.0.1:4000`, without `/api/v4`. */
      readonly url: string
      readonly token: string
      readonly username: string
      readonly webhookSecret: string
      /** `whsec_…`; set if webhooks are also signed. */
      readonly signingToken: string | undefined
    }

/**
 * Drives a simulated forge as its users would, through the browser or `git`. GitHub and GitLab share this interface, so
 * one test can run against both. Arguments and results are plain data, so the control port offers the same methods.
 */
export interface SimForge extends AsyncDisposable {
  readonly kind: 'github' | 'gitlab'
  /** REST API base URL in the form that clients expect: GitHub's `baseUrl`, GitLab's `host`. */
  readonly apiUrl: string
  /** Line for a known_hosts file. */
  readonly knownHosts: string
  credentials(): Promise<AppCredentials>
  createUser(login: string): Promise<SimUser>
  /** Registers an SSH public key for the user. */
  addUserKey(login: string, publicKey: string): Promise<void>
  /**
   * @param fullName - `owner/name`, on GitLab also `group/subgroup/name`. An unknown owner is created as an organization or group with the app installed.
   * @param files - Content of the first commit.
   */
  createRepo(fullName: string, files: Files, options?: { readonly private?: boolean }): Promise<SimRepo>
  /** Forks a repository into the user's account, where the app is not installed. */
  fork(fullName: string, login: string): Promise<SimRepo>
  /** `login` may also be the app's user. */
  grant(fullName: string, login: string, role: Role): Promise<void>
  /** Protects the default branch: no one may push to it, and merging needs this role. */
  protect(fullName: string, merge: Role): Promise<void>
  /** Locks a pull request's conversation. GitHub then refuses the app's comments; GitLab lets members comment. */
  lock(fullName: string, number: number, locked: boolean): Promise<void>
  /** Makes a repository read-only. */
  archive(fullName: string): Promise<void>
  /** Deletes a repository. Pull requests opened from it remain, without a head repository. */
  deleteRepo(fullName: string): Promise<void>
  /** Commits directly to a branch and returns the commit id. A new branch starts at the default branch. */
  commit(
    fullName: string,
    change: { readonly branch: string; readonly files: Files; readonly author: string; readonly message?: string },
  ): Promise<string>
  /** Pushes a branch with these files and opens a pull request; `from` names a fork. */
  openPullRequest(
    fullName: string,
    pull: {
      readonly branch: string
      readonly files: Files
      readonly title: string
      readonly author: string
      readonly body?: string
      readonly from?: string
    },
  ): Promise<SimPullRequest>
  pushToPullRequest(
    fullName: string,
    number: number,
    change: { readonly files: Files; readonly author: string; readonly message?: string },
  ): Promise<SimPullRequest>
  pull(fullName: string, number: number): Promise<SimPullRequest>
  pulls(fullName: string): Promise<readonly SimPullRequest[]>
  /** Merges as a user with write access. Throws if the forge would reject the merge. */
  merge(fullName: string, number: number, login: string, method?: MergeMethod): Promise<SimPullRequest>
  close(fullName: string, number: number, login: string): Promise<SimPullRequest>
  reopen(fullName: string, number: number, login: string): Promise<SimPullRequest>
  comment(fullName: string, number: number, login: string, body: string): Promise<SimComment>
  editComment(fullName: string, commentId: number, login: string, body: string): Promise<SimComment>
  approve(fullName: string, number: number, login: string): Promise<void>
  /** Submits a review without a verdict, optionally with a comment on a file's first line. It sends no webhook. */
  review(
    fullName: string,
    number: number,
    login: string,
    body: string,
    onLine?: { readonly path: string; readonly body: string },
  ): Promise<void>
  comments(fullName: string, number: number): Promise<readonly SimComment[]>
  checks(fullName: string, sha: string): Promise<readonly SimCheck[]>
  annotations(fullName: string, sha: string): Promise<readonly SimAnnotation[]>
  deployKeys(fullName: string): Promise<readonly SimDeployKey[]>
  /** Simulates a user adding a read-only deploy key on the settings page. */
  addDeployKey(fullName: string, login: string, title: string, publicKey: string, access?: 'write'): Promise<void>
  /** Simulates a user deleting the deploy key with this title. */
  deleteDeployKey(fullName: string, title: string): Promise<void>
  deployments(fullName: string): Promise<readonly SimDeployment[]>
  /** `ssh://git@127.0.0.1:PORT/owner/repo.git` */
  sshUrl(fullName: string): Promise<string>
  /** Reads a file at a branch or commit; `undefined` if it does not exist. */
  readFile(fullName: string, revision: string, path: string): Promise<string | undefined>
  setWebhook(url: string, secret: string): Promise<void>
  /** Newest last. */
  lastDeliveries(): Promise<readonly SimDelivery[]>
  redeliver(id: number): Promise<void>
  /** Waits until every pending webhook has been delivered, has failed or was dropped. */
  webhooksSettled(): Promise<void>
  setFaults(faults: ForgeFaults): Promise<void>
  stop(): Promise<void>
}
