import type { MergeMethod, Role } from '../forge.ts'
import type { Account } from './account.ts'
import type { PublicKey } from './public-key.ts'
import type { GitRepository } from './repository.ts'

export interface DeployKey {
  readonly id: number
  title: string
  readonly key: PublicKey
  readOnly: boolean
  readonly addedBy: Account
  readonly createdAt: string
  readonly expiresAt: string | undefined
  lastUsed: string | undefined
}

export interface Repository {
  readonly id: number
  readonly owner: Account
  readonly name: string
  readonly private: boolean
  archived: boolean
  readonly defaultBranch: string
  /** Set if the default branch is protected: no one may push to it, and merging needs this role. */
  protection?: { readonly merge: Role }
  readonly git: GitRepository
  readonly parent: Repository | undefined
  readonly roles: Map<number, Role>
  deployKeys: DeployKey[]
  readonly pulls: PullRequest[]
  readonly createdAt: string
  pushedAt: string
}

export interface Comment {
  readonly id: number
  readonly author: Account
  body: string
  readonly createdAt: string
  updatedAt: string
  readonly reactions: Reaction[]
}

export interface Reaction {
  readonly id: number
  readonly user: Account
  readonly name: string
  readonly createdAt: string
}

export interface Review {
  readonly id: number
  readonly author: Account
  readonly state: 'APPROVED' | 'CHANGES_REQUESTED' | 'COMMENTED'
  readonly body: string
  readonly onLines: readonly { readonly id: number; readonly path: string; readonly body: string }[]
  readonly commit: string
  readonly at: string
}

/** Head, base and merge base after one push, as in GitLab's merge request versions. */
interface PullRequestVersion {
  readonly id: number
  readonly head: string
  readonly base: string
  readonly start: string
  readonly at: string
}

export interface PullRequest {
  readonly id: number
  readonly number: number
  readonly repository: Repository
  readonly author: Account
  title: string
  body: string | null
  headRepository: Repository | undefined
  readonly headBranch: string
  headSha: string
  baseBranch: string
  /** The base branch's commit when the pull request was opened or merged. */
  baseSha: string
  state: 'open' | 'closed' | 'merged'
  merge:
    | { readonly sha: string; readonly method?: MergeMethod | undefined; readonly by: Account; readonly at: string }
    | undefined
  closedBy: Account | undefined
  closedAt: string | undefined
  readonly createdAt: string
  updatedAt: string
  locked?: boolean
  comments: Comment[]
  reviews: Review[]
  versions: PullRequestVersion[]
}

const ROLES: readonly Role[] = ['none', 'read', 'triage', 'write', 'maintain', 'admin']

export function atLeast(role: Role, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed)
}

export function isProtected({ protection, defaultBranch }: Repository, branch: string): boolean {
  return protection !== undefined && branch === defaultBranch
}

export function mayMerge(repository: Repository, branch: string, role: Role): boolean {
  return atLeast(role, (isProtected(repository, branch) && repository.protection?.merge) || 'write')
}

export function fullName({ owner, name }: Repository): string {
  return `${owner.login}/${name}`
}

/** A merged pull request as the forge reports it between moving the branch and recording the merge. */
export function beforeMergeIsRecorded(pull: PullRequest): PullRequest {
  return { ...pull, state: 'open', merge: undefined, closedBy: undefined, closedAt: undefined }
}
