import * as z from 'zod'
import { isProblem, Problem } from '../../core/base/problem.ts'
import { ALL_PAGES, gitlabClient, type GitlabClient, unlessMissing } from './client.ts'

const ROLES = { Developer: 30, Maintainer: 40 } as const

const Member = z.object({ access_level: z.int() })
const Token = z.object({ scopes: z.array(z.string()) })
const User = z.object({
  username: z.string(),
  bot: z.boolean().nullish(),
  email: z.string().nullish(),
  commit_email: z.string().nullish(),
})
const Project = z.object({ default_branch: z.string().nullish() })
const Branch = z.object({ protected: z.boolean(), can_push: z.boolean(), developers_can_merge: z.boolean() })
const Hook = z.object({ id: z.int(), url: z.string() })

interface ProjectAccess {
  readonly url: string
  readonly token: string
  /** `group/name` */
  readonly project: string
}

/**
 * Checks the token's scope, its role on the project and that it is not the caller's own, and returns its user.
 * @param ownEmail - The address with which the caller commits.
 * @throws Problem `setup.gitlab-token`
 */
export async function checkGitlabToken(
  { url, token, project }: ProjectAccess,
  role: keyof typeof ROLES,
  ownEmail: string | undefined,
): Promise<string> {
  const client = gitlabClient({ url, token, webhookSecrets: [] })
  const { api } = client
  const rejected = (what: string): Problem =>
    new Problem({
      code: 'setup.gitlab-token',
      what: `the GitLab token ${what}`,
      remedy: `Use the token of a service account, or a project access token from ${url}/${project}/-/settings/access_tokens, with the scope "api" and the role ${role}`,
      retry: 'never',
    })
  const { scopes } = await client
    .request('reading the token', Token, () => api.PersonalAccessTokens.show())
    .catch((error: unknown) => {
      throw isProblem(error, 'forge.unauthorized') ? rejected('is invalid or has expired') : error
    })
  if (!scopes.includes('api')) throw rejected('lacks the scope "api"')
  if ((await accessLevel(client, project)) < ROLES[role]) throw rejected(`lacks the role ${role} on ${project}`)
  const user = await client.request("reading the token's user", User, () => api.Users.showCurrentUser())
  const isSame = (one: string | null | undefined, other: string | undefined): boolean =>
    other !== undefined && one?.toLowerCase() === other.toLowerCase()
  const ownsProject = isSame(user.username, project.split('/')[0])
  if (user.bot !== true && (ownsProject || isSame(user.email, ownEmail) || isSame(user.commit_email, ownEmail)))
    throw rejected(
      `belongs to your own account, ${user.username}, and Slipway ignores the commands of its token's user`,
    )
  return user.username
}

/**
 * The default branch, if it is protected against the token's role. A rule for a single user or group is not considered,
 * because only a Maintainer can read it.
 */
export async function branchClosedToToken({ url, token, project }: ProjectAccess): Promise<string | undefined> {
  const client = gitlabClient({ url, token, webhookSecrets: [] })
  const { api } = client
  if ((await accessLevel(client, project)) >= ROLES.Maintainer) return undefined
  const { default_branch: name } = await client.request('reading the project', Project, () =>
    api.Projects.show(project),
  )
  if (!name) return undefined
  const branch = await unlessMissing(client.request('reading a branch', Branch, () => api.Branches.show(project, name)))
  return branch?.protected && !branch.can_push && !branch.developers_can_merge ? name : undefined
}

/** Creates the project's webhook unless one has this URL. That needs the Maintainer role. */
export async function ensureGitlabWebhook(
  { url, token, project }: ProjectAccess,
  hook: { readonly url: string; readonly secret: string },
): Promise<'created' | 'exists' | 'forbidden'> {
  const client = gitlabClient({ url, token, webhookSecrets: [] })
  const { api } = client
  if ((await accessLevel(client, project)) < ROLES.Maintainer) return 'forbidden'
  const hooks = await client.request('listing webhooks', z.array(Hook), () => api.ProjectHooks.all(project, ALL_PAGES))
  if (hooks.some((known) => known.url === hook.url)) return 'exists'
  const events = { pushEvents: true, mergeRequestsEvents: true, noteEvents: true, pipelineEvents: true }
  await client.request('creating the webhook', Hook, () =>
    api.ProjectHooks.add(project, hook.url, { ...events, token: hook.secret, enableSslVerification: true }),
  )
  return 'created'
}

/** Includes roles that are inherited from a group. 0 without access. */
async function accessLevel(client: GitlabClient, project: string): Promise<number> {
  const { id } = await client.self()
  const read = () => client.api.ProjectMembers.show(project, id, { includeInherited: true })
  return (await unlessMissing(client.request("reading the token's role", Member, read)))?.access_level ?? 0
}
