import { mayApply, type Policy } from '../../core/policy/policy.ts'
import { inlineCode, plainText } from '../../core/report/escape.ts'
import { type Command, readCommands } from '../../core/policy/comment-command.ts'
import type { Job } from '../../core/model/job.ts'
import { pullRequestPrefix } from '../../core/report/pull-request-prefix.ts'
import { formatTime, offlineSince } from '../../core/report/offline-runner.ts'
import { readPolicy } from '../repository/policy.ts'
import type { Instant } from '../../core/model/facts.ts'
import type { Permission, RepoRef } from '../../ports/forge.ts'
import { after, type App, forgeOf } from '../app.ts'
import { updateDocument } from '../state/update-document.ts'
import {
  type Approval,
  type ClusterDocument,
  type CommandDocument,
  type JobDocument,
  keys,
  RETENTION_MS,
  type StoredPlan,
  type PullRequestDocument,
} from '../state/documents.ts'
import { syncPullRequest } from '../pull-requests/sync-pull-request.ts'
import { destroysCluster, policyBefore } from '../jobs/evaluate-policy.ts'
import { schedulePublish } from '../publish/publish.ts'
import { revokeKeys, rotateComponent, rotateKeys, rotateSecrets } from '../rotation/commands.ts'
import { AWAITING_FACTS, reconcileCluster } from '../jobs/reconcile-cluster.ts'

/** GitLab tells of a changed comment and of one that somebody reacted to in the same way. */
const EDITED =
  'That comment was changed after it was written, or somebody reacted to it, so it is not carried out. Please write it again.'

/**
 * Does what a comment asks, once, if its author may at this moment. Comments that were edited, and those of bots, never
 * act: their text may be somebody else's. Who may is told so of an edited one.
 * @param receivedAt - When the comment was told of; what was stopped after that is not started by it.
 */
export async function runCommand(
  app: App,
  repo: RepoRef,
  number: number,
  commentId: string,
  receivedAt: Instant,
): Promise<void> {
  const forge = forgeOf(app, repo)
  const key = keys.command(repo, number, commentId)
  const known = (await app.store.get<CommandDocument>(key))?.value
  if (known && known.begun === undefined) return
  const comment = await forge.comment(repo, number, commentId)
  if (!comment || comment.authorIsBot) return
  const commands = readCommands(comment.body)
  if (commands.length === 0) return
  const person = await forge.permission(repo, comment.author)
  if (person.bot || (person.level !== 'write' && person.level !== 'admin')) {
    // Readers get no answer, so that nobody can make the app talk.
    app.log.info('a command from somebody without write permission', { repo: repo.id, number, level: person.level })
    return
  }

  // The command may be the first that is heard of its pull.
  const pullKey = keys.pull(repo, number)
  if ((await app.store.get(pullKey)) === undefined) await syncPullRequest(app, repo, number)
  if ((await app.store.get(pullKey)) === undefined) {
    app.log.info('a command on a pull that is not followed', { repo: repo.id, number })
    return
  }

  const answers = [...(known?.begun ?? [])]
  const note = async (begun?: readonly string[]): Promise<Instant> => {
    const at = await app.store.now()
    const document: CommandDocument = { at, ...(begun && { begun }) }
    await updateDocument<CommandDocument>(app.store, key, () => document, { expiresAt: after(at, RETENTION_MS) })
    return at
  }
  const { policy } = await readPolicy(app, await forge.repository(repo))
  const said: Said = { author: comment.author, level: person.level, receivedAt, pull: number, policy }
  const left = commands.slice(answers.length)
  if (comment.edited && left.length > 0) answers.push(EDITED)
  for (const command of comment.edited ? [] : left) {
    const rules = ['apply', 'cancel', 'destroy', 'rotate', 'revoke'].includes(command.kind)
    if (rules && !(policy && mayApply(policy, comment.author, person.level))) {
      answers.push(`The policy does not let ${inlineCode(comment.author)} do that.`)
    } else answers.push((await carryOut(app, repo, command, said)).join('\n\n'))
    // What fails after this is tried again without it.
    await note(answers)
  }
  const now = await app.store.now()
  const text = answers.filter((answer) => answer !== '').join('\n\n')
  await updateDocument<PullRequestDocument>(
    app.store,
    pullKey,
    (pull) => {
      if (pull === undefined) return undefined
      const { answer: _, ...rest } = pull
      return text === '' ? rest : { ...rest, answer: { text, at: now, to: comment.author } }
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  await note()
  await schedulePublish(app, { repo, kind: 'run', number })
}

async function carryOut(app: App, repo: RepoRef, command: Command, said: Said): Promise<readonly string[]> {
  const { author, pull: number } = said
  if (command.kind === 'unknown') {
    return [
      '`/slipway` knows `plan`, `apply`, `status`, `cancel` and `rotate keys|secrets|credentials`, each with names of clusters or without, and `destroy` and `revoke keys` with the name of one.',
    ]
  }
  if (command.kind === 'revoke') return [await revokeKeys(app, repo, number, command, author)]
  if (command.kind === 'plan' && (await forgeOf(app, repo).pull(repo, number))?.state !== 'merged') {
    await syncPullRequest(app, repo, number, { afresh: true })
    return []
  }
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  const touched = Object.keys(pull?.clusters ?? {})
  const named = command.kind === 'destroy' ? [command.cluster] : command.clusters
  const names = named.length > 0 ? named : touched
  if (names.length === 0) return ['This pull touches no cluster; name one.']
  const answers: string[] = []
  if (command.kind === 'rotate') {
    if (command.what === 'credentials') {
      const { component } = command
      for (const name of names) answers.push(await rotateComponent(app, repo, number, name, component, author))
      return answers
    }
    const rotate = command.what === 'keys' ? rotateKeys : rotateSecrets
    for (const name of names) answers.push(await rotate(app, repo, number, name, author))
    return answers
  }
  for (const name of names) {
    const cluster = (await app.store.get<ClusterDocument>(keys.cluster(repo, name)))?.value
    if (!cluster?.wanted || cluster.orphaned) {
      answers.push(
        pull?.state === 'open'
          ? `${inlineCode(name)}: nothing of it is merged yet. Merge this pull to run its plan.`
          : `${inlineCode(name)}: there is no such cluster on the default branch.`,
      )
      continue
    }
    answers.push(`\`${name}\`: ${await act(app, cluster, command.kind, said)}`)
  }
  return answers
}

/** Who said something, with which right on the forge, when it was told of, on which pull and under which policy. */
interface Said {
  readonly author: string
  readonly level: Permission['level']
  readonly receivedAt: Instant
  readonly pull: number
  readonly policy: Policy | undefined
}

async function act(
  app: App,
  cluster: ClusterDocument,
  kind: 'apply' | 'cancel' | 'destroy' | 'plan' | 'status',
  said: Said,
): Promise<string> {
  const stored = cluster.job === undefined ? undefined : await app.store.get<JobDocument>(keys.job(cluster.job))
  const state = stored?.value.job.state
  switch (kind) {
    case 'status':
      if (!stored) return 'nothing was asked of it yet.'
      return stored.value.job.state === 'running' && stored.value.job.leaseUntil <= (await app.store.now())
        ? runningAlready(stored.value.job, await app.store.now())
        : describe(stored.value)
    case 'cancel':
      return cancel(app, cluster, stored?.value, said)
    case 'plan':
      return state === 'running' || state === 'queued'
        ? act(app, cluster, 'status', said)
        : lookAgain(app, cluster, stored?.value)
    case 'apply':
    case 'destroy':
      if (stoppedSince(cluster, said.receivedAt, await app.store.now()))
        return 'was stopped by somebody after you wrote that, so it is not started. Comment it again if it shall go on.'
      if (state === 'queued') return 'is queued already.'
      if (stored?.value.job.state === 'running') return runningAlready(stored.value.job, await app.store.now())
      return apply(app, cluster, stored?.value, said, kind)
    default:
      return kind satisfies never
  }
}

/** Whether somebody said to stop after this was received; what a clock that was ahead has noted does not count. */
function stoppedSince({ cancelledAt }: ClusterDocument, receivedAt: Instant, now: Instant): boolean {
  return cancelledAt !== undefined && receivedAt < cancelledAt && cancelledAt <= now
}

function runningAlready(job: Extract<Job, { state: 'running' }>, now: Instant): string {
  const since = offlineSince(job, Date.parse(now))
  if (since === undefined) return 'is running already.'
  const runner = inlineCode(job.runner)
  return `is with runner ${runner}, of which there was no word since ${formatTime(since, Date.parse(now))}. Start that runner again, or \`/slipway cancel\` and then \`/slipway apply\`.`
}

/**
 * Approves exactly the plan that waits, or asks to go on with what stopped, which approves no more than what was going
 * on. Never anything that is not merged, nor the plan of another pull than the one under which it was said.
 */
async function apply(
  app: App,
  cluster: ClusterDocument,
  stored: JobDocument | undefined,
  { author: login, level, pull, policy, receivedAt }: Said,
  word: 'apply' | 'destroy',
): Promise<string> {
  const waits = stored?.job.state === 'waiting'
  const ends = stored?.plan !== undefined && destroysCluster(stored.plan)
  if (word === 'destroy' && !ends)
    return 'is not to be destroyed. Merge a pull that says `lifecycle: destroy` in its file first.'
  if (stored?.job.state === 'succeeded' && stored.asked === cluster.wanted?.asked)
    return 'has nothing left to do as far as is known; `/slipway plan` looks again.'
  const from = stored?.plan && stored.job.order.pull
  if (from !== undefined && from !== pull)
    return `the plan is that of ${pullRequestPrefix(cluster.repo.forge)}${from}, so nothing was started: read it there, and comment \`/slipway ${ends ? `destroy ${cluster.cluster}` : 'apply'}\` there.`
  if (waits && stored.plan !== undefined && receivedAt < stored.since && !(await neverShown(app, stored, receivedAt)))
    return 'has another plan since you wrote that, so nothing was started: read it, and comment again.'
  if (word === 'apply' && waits && ends)
    return `this plan is the end of the cluster: who wants that comments \`/slipway destroy ${cluster.cluster}\`.`
  const before = cluster.wanted && policy && policyBefore(cluster.wanted, policy)
  if (before && !mayApply(before, login, level))
    return `the policy from before this merge, which brought another, does not let ${inlineCode(login)} do that.`
  const at = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (now) => {
    if (!now?.wanted || now.job !== cluster.job || now.cancelledAt !== cluster.cancelledAt) return undefined
    const { wanted } = now
    const approval =
      stored?.plan && approve(wanted.approval, stored.plan, { login, at, ...(word === 'destroy' && { word }) })
    const asked = waits ? wanted.asked : wanted.asked + 1
    return { ...now, wanted: { ...wanted, asked, ...(approval && { approval }) } }
  })
  await reconcileCluster(app, cluster.repo, cluster.cluster)
  const settled = await newestJob(app, cluster)
  // What stands in the way may have been settled since the machines were looked at.
  if (settled?.job.state === 'waiting' && settled.plan === undefined && settled.job.why.code !== AWAITING_FACTS.code) {
    const current = (await app.store.get<ClusterDocument>(keys.cluster(cluster.repo, cluster.cluster)))?.value
    if (current !== undefined) await askToLook(app, current, false)
  }
  const job = await newestJob(app, cluster)
  return job ? describe(job) : 'nothing was asked of it yet.'
}

/**
 * Whether there was no plan to read when this was told of: the app first heard of the merged pull after that. What destroys
 * anything is read first all the same.
 */
async function neverShown(app: App, { repo, job, plan }: JobDocument, receivedAt: Instant): Promise<boolean> {
  const { pull: number } = job.order
  if (number === undefined || plan?.destroys.length !== 0) return false
  const pull = (await app.store.get<PullRequestDocument>(keys.pull(repo, number)))?.value
  return pull !== undefined && pull.comment === undefined && receivedAt <= pull.plannedAt
}

async function newestJob(app: App, { repo, cluster }: ClusterDocument): Promise<JobDocument | undefined> {
  const id = (await app.store.get<ClusterDocument>(keys.cluster(repo, cluster)))?.value.job
  return id === undefined ? undefined : (await app.store.get<JobDocument>(keys.job(id)))?.value
}

/**
 * Asks for a plan of what is left to do now, where the last one is over or there can be none. Approvals were given to what
 * was known before, so they do not count for it.
 */
async function lookAgain(app: App, cluster: ClusterDocument, stored: JobDocument | undefined): Promise<string> {
  if (stored?.job.state === 'waiting' && stored.plan !== undefined && cluster.wanted?.look?.only !== true)
    return describe(stored)
  await askToLook(app, cluster, true)
  const pull = cluster.wanted?.pull
  return `is looked at again; what is left to do is said ${pull === undefined ? 'by `/slipway status`' : `in the comment of its run, on ${pullRequestPrefix(cluster.repo.forge)}${pull}`}.`
}

/** Nothing is decided before there are facts of a later moment than this. @param only - What is found waits for a person. */
async function askToLook(app: App, { repo, cluster, job }: ClusterDocument, only: boolean): Promise<void> {
  const since = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, cluster), (now) => {
    if (!now?.wanted || now.job !== job) return undefined
    if (!only) return { ...now, wanted: { ...now.wanted, look: { since, only: now.wanted.look?.only ?? false } } }
    const { approval: _, ...wanted } = now.wanted
    return { ...now, wanted: { ...wanted, asked: wanted.asked + 1, look: { since, only } } }
  })
  await reconcileCluster(app, repo, cluster)
}

/** One more person for a plan; a word for another plan does not count for this one. */
function approve(
  before: Approval | undefined,
  { digest, machines, destroys }: StoredPlan,
  person: Approval['people'][number],
): Approval {
  const others = before?.plan.digest === digest ? before.people : []
  const own = others.find(({ login }) => login.toLowerCase() === person.login.toLowerCase())
  return {
    plan: { digest, machines, destroys },
    people: [
      ...others.filter((other) => other !== own),
      own?.word === undefined ? person : { ...person, word: own.word },
    ],
  }
}

async function cancel(
  app: App,
  cluster: ClusterDocument,
  stored: JobDocument | undefined,
  { author: by, receivedAt }: Said,
): Promise<string> {
  const at = await app.store.now()
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) =>
    !current || stoppedSince(current, receivedAt, at) ? undefined : { ...current, cancelledAt: receivedAt },
  )
  const id = cluster.job
  if (id === undefined || !stored || !['waiting', 'queued', 'running'].includes(stored.job.state)) {
    return 'nothing is waiting or running.'
  }
  // Whoever starts it again needs everybody's word again.
  await updateDocument<ClusterDocument>(app.store, keys.cluster(cluster.repo, cluster.cluster), (current) => {
    if (current?.wanted?.approval === undefined) return undefined
    const { approval: _, ...wanted } = current.wanted
    return { ...current, wanted }
  })
  const now = await app.store.now()
  const { document } = await updateDocument<JobDocument>(
    app.store,
    keys.job(id),
    (current) => {
      if (!current) return undefined
      const { job } = current
      if (job.state === 'running')
        return job.cancelAsked ? undefined : { ...current, job: { ...job, cancelAsked: true } }
      if (job.state !== 'queued' && job.state !== 'waiting') return undefined
      const progress = { lastSeq: 0, total: 0, done: [], running: [], failed: [] }
      return { ...current, since: now, job: { order: job.order, state: 'cancelled', by, progress } }
    },
    { expiresAt: after(now, RETENTION_MS) },
  )
  await schedulePublish(app, { repo: cluster.repo, kind: 'deployment', cluster: cluster.cluster })
  const stopping = document?.value.job
  if (stopping?.state === 'running' && stopping.leaseUntil <= now) {
    // Nobody is there to stop it.
    await reconcileCluster(app, cluster.repo, cluster.cluster)
    return `is given up: runner ${inlineCode(stopping.runner)} had fallen silent. What was done stands.`
  }
  return stopping?.state === 'running'
    ? 'is being stopped, steps that are going on included; what they reached is looked at when it goes on.'
    : 'is cancelled.'
}

/** One sentence on how a job is. */
function describe({ job }: JobDocument): string {
  switch (job.state) {
    case 'waiting':
      return `waits: ${plainText(job.why.what)}.`
    case 'queued':
      return 'is queued.'
    case 'running':
      return job.progress.total === 0
        ? `has begun on ${inlineCode(job.runner)}.`
        : `is running on ${inlineCode(job.runner)}, ${job.progress.done.length} of ${job.progress.total} steps done.`
    case 'stopped':
      return `stopped: ${plainText(job.problem.what)}.`
    case 'succeeded':
      return 'is as the default branch asks.'
    case 'cancelled':
      return `was cancelled by ${plainText(job.by)}.`
    case 'superseded':
      return 'was overtaken by a newer merge.'
    default:
      return job satisfies never
  }
}
