import { Hono, type Context } from 'hono'
import * as z from 'zod'
import { atLeast, fullName, type Repository } from '../git/hosted-repository.ts'
import type { Comment, PullRequest } from '../git/hosted-repository.ts'
import { accountJson, appJson } from './accounts.ts'
import { bodyOf } from './body.ts'
import { actorOf, callerOf, repositoryFor } from './caller.ts'
import { pageOf } from './page.ts'
import { authorAssociation, pullRequestOf, pullRequestUrl } from './pull-requests.ts'
import { invalid, notAccessible, notFound, ApiError } from './errors.ts'
import { nodeId, type GithubWorld } from './world.ts'

/** Characters, as GitHub counts them. */
const MAX_COMMENT_CHARACTERS = 65_536
/** Pull request comments are issue comments, so either permission is sufficient. */
const AREAS = ['issues', 'pull_requests'] as const

const Body = z.object({ body: z.string() })
const NewReaction = z.object({
  content: z.enum(['+1', '-1', 'laugh', 'confused', 'heart', 'hooray', 'rocket', 'eyes']),
})

/** A comment in a pull request's conversation (`issue-comment`). */
export function commentJson(world: GithubWorld, pull: PullRequest, comment: Comment) {
  const api = `${world.url}/repos/${fullName(pull.repository)}/issues`
  const url = `${api}/comments/${comment.id}`
  return {
    url,
    html_url: `${pullRequestUrl(world, pull)}#issuecomment-${comment.id}`,
    issue_url: `${api}/${pull.number}`,
    id: comment.id,
    node_id: nodeId('IC', comment.id),
    user: accountJson(world, comment.author),
    created_at: comment.createdAt,
    updated_at: comment.updatedAt,
    body: comment.body,
    author_association: authorAssociation(world, pull.repository, comment.author),
    reactions: reactionsJson(url),
    performed_via_github_app: comment.author === world.app.bot ? appJson(world, world.app) : null,
  }
}

export function reactionsJson(url: string) {
  const counts = { '+1': 0, '-1': 0, laugh: 0, hooray: 0, confused: 0, heart: 0, rocket: 0, eyes: 0 }
  return { url: `${url}/reactions`, total_count: 0, ...counts }
}

async function commentBody(context: Context): Promise<string> {
  const { body } = await bodyOf(context, Body, 'IssueComment')
  if (body.trim() === '')
    throw invalid({ resource: 'IssueComment', code: 'unprocessable', field: 'data', message: "Body can't be blank" })
  if (Array.from(body).length > MAX_COMMENT_CHARACTERS) {
    throw invalid({
      resource: 'IssueComment',
      code: 'unprocessable',
      field: 'data',
      message: 'Body is too long (maximum is 65536 characters)',
    })
  }
  return body
}

export function commentRoutes(world: GithubWorld): Hono {
  const { hosting } = world
  const found = (context: Context, repository: Repository) => {
    const match = hosting.findComment(repository, Number(context.req.param('comment')))
    if (match === undefined) throw notFound()
    return match
  }
  /** Apps and users can edit their own comments. Users with write access can also edit those of others. */
  const changeable = (context: Context) => {
    const repository = repositoryFor(context, world, AREAS, 'write')
    const match = found(context, repository)
    const caller = callerOf(context, world)
    const actor = actorOf(context, world)
    if (match.comment.author === actor) return { ...match, actor }
    if (caller.kind === 'installation') throw notAccessible()
    if (!atLeast(hosting.role(repository, actor), 'write'))
      throw new ApiError(403, 'Must have admin rights to Repository.')
    return { ...match, actor }
  }
  return new Hono()
    .get('/repos/:owner/:repo/issues/:number/comments', (context) => {
      const pull = pullRequestOf(context, repositoryFor(context, world, AREAS, 'read'))
      const since = context.req.query('since')
      const comments = since === undefined ? pull.comments : pull.comments.filter(({ updatedAt }) => updatedAt >= since)
      return context.json(pageOf(context, comments).map((comment) => commentJson(world, pull, comment)))
    })
    .post('/repos/:owner/:repo/issues/:number/comments', async (context) => {
      const pull = pullRequestOf(context, repositoryFor(context, world, AREAS, 'write'))
      // As recorded in renovatebot/renovate#6215.
      if (pull.locked && actorOf(context, world).kind === 'bot')
        throw new ApiError(403, 'Unable to create comment because issue is locked.')
      const comment = hosting.addComment(pull, actorOf(context, world), await commentBody(context))
      return context.json(commentJson(world, pull, comment), 201)
    })
    .get('/repos/:owner/:repo/issues/comments', (context) => {
      const { since = '' } = context.req.query()
      const found = repositoryFor(context, world, AREAS, 'read')
        .pulls.flatMap((pull) => pull.comments.map((comment) => ({ pull, comment })))
        .filter(({ comment }) => since === '' || Date.parse(comment.updatedAt) >= Date.parse(since))
        .sort((a, b) => a.comment.id - b.comment.id)
      return context.json(pageOf(context, found).map(({ pull, comment }) => commentJson(world, pull, comment)))
    })
    .get('/repos/:owner/:repo/issues/comments/:comment', (context) => {
      const { pull, comment } = found(context, repositoryFor(context, world, AREAS, 'read'))
      return context.json(commentJson(world, pull, comment))
    })
    .patch('/repos/:owner/:repo/issues/comments/:comment', async (context) => {
      const { pull, comment, actor } = changeable(context)
      hosting.editComment(pull, comment, actor, await commentBody(context))
      return context.json(commentJson(world, pull, comment))
    })
    .post('/repos/:owner/:repo/issues/comments/:comment/reactions', async (context) => {
      // GitHub checks the permission of the comment's parent, so `issues: write` is not sufficient.
      const { comment } = found(context, repositoryFor(context, world, 'pull_requests', 'write'))
      const { content } = await bodyOf(context, NewReaction, 'Reaction')
      const user = actorOf(context, world)
      const known = comment.reactions.find((reaction) => reaction.user === user && reaction.name === content)
      const reaction = known ?? { id: hosting.nextId(), user, name: content, createdAt: hosting.now() }
      if (known === undefined) comment.reactions.push(reaction)
      const { id, createdAt } = reaction
      const json = { id, node_id: nodeId('REA', id), user: accountJson(world, user), content, created_at: createdAt }
      return context.json(json, known === undefined ? 201 : 200)
    })
    .delete('/repos/:owner/:repo/issues/comments/:comment', (context) => {
      const { pull, comment, actor } = changeable(context)
      hosting.deleteComment(pull, comment, actor)
      return context.body(null, 204)
    })
}
