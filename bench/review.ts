import type { Files, SimForge, SimPullRequest } from '../sim/forge.ts'
import { keys, type PullRequestDocument } from '../src/app/state/documents.ts'
import { listAll } from '../src/app/state/update-document.ts'
import { AUTHOR, type ForgeKind, FORGES, REPOSITORY, type RunningApp, startApp } from './app-on-forge.ts'
import { deploymentFile, startForgeWithManifests } from './manifest-repository.ts'
import { cpuMsOf, goal, median } from './measure.ts'

const [SMALL, LARGE] = [200, 2_000]
/** Pull requests in the large repository. They stay open, and are then planned again. */
const PULL_REQUESTS = 50
/** The last of them alternate with as many in the small repository. */
const ROUNDS = 21
const WARM_UP = 5
const SIZE_GOAL = 1.5
const REPLAN_GOAL = 5

interface Site extends RunningApp {
  readonly sim: SimForge
}

/** Measures whether the cost of a review follows the change or the repository. */
export async function benchReview(): Promise<void> {
  console.log('review of a one-line pull request')
  for (const kind of FORGES) await measure(kind)
}

async function measure(kind: ForgeKind): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const start = async (manifests: number): Promise<Site> => {
    const sim = await startForgeWithManifests(kind, manifests, cleanup)
    return { sim, ...(await startApp(sim, cleanup)) }
  }
  const [small, large] = [await start(SMALL), await start(LARGE)]
  // The first review in the large repository should pay for empty caches, not for compiling the app.
  for (let round = 0; round < WARM_UP; round += 1) await review(small, round, 'warm-up')
  const firstMs = await review(large, 0, 'next')
  const unpaired = PULL_REQUESTS - ROUNDS
  for (let index = 1; index < unpaired; index += 1) await review(large, index, 'next')
  const rounds: { readonly small: number; readonly large: number }[] = []
  for (let index = unpaired; index < PULL_REQUESTS; index += 1)
    rounds.push({ small: await review(small, index, 'next'), large: await review(large, index, 'next') })
  const [smallMs, largeMs] = [median(rounds.map((one) => one.small)), median(rounds.map((one) => one.large))]
  const sizeRatio = largeMs / smallMs
  console.log(
    `  ${kind}: ${LARGE} manifests ${largeMs.toFixed(0)} ms, ${SMALL} manifests ${smallMs.toFixed(0)} ms, ${sizeRatio.toFixed(2)} × ${goal(`at most ${SIZE_GOAL}`, sizeRatio <= SIZE_GOAL)}`,
  )
  const replanMs = await replan(large)
  const replanRatio = replanMs / firstMs
  console.log(
    `    replanning ${PULL_REQUESTS} after a merge ${replanMs.toFixed(0)} ms, the first pull request ${firstMs.toFixed(0)} ms, ${replanRatio.toFixed(2)} × ${goal(`at most ${REPLAN_GOAL}`, replanRatio <= REPLAN_GOAL)}`,
  )
}

function open({ sim }: Site, branch: string, files: Files): Promise<SimPullRequest> {
  return sim.openPullRequest(REPOSITORY, { branch, files, title: 'Update an image', author: AUTHOR })
}

/** The CPU time from the push of a new image tag until its comment and check are published. */
async function review(site: Site, index: number, tag: string): Promise<number> {
  let [number, head] = [0, '']
  const ms = await cpuMsOf(async () => {
    ;({ number, headSha: head } = await open(site, `${tag}-${index}`, deploymentFile(index, tag)))
    await site.settle()
  })
  if ((await site.sim.pull(REPOSITORY, number)).headSha !== head) throw new Error('the app committed a bundle')
  const comments = await site.sim.comments(REPOSITORY, number)
  if (!comments.some(({ body }) => body.includes(`app-${index}/app-${index}`)))
    throw new Error(`the comment on pull request ${number} does not list its Deployment`)
  return ms
}

/** The CPU time from merging a change to another app until every open pull request is planned again. */
async function replan(site: Site): Promise<number> {
  const { app, sim } = site
  const { number } = await open(site, 'unrelated', deploymentFile(LARGE / 4 - 1, 'merged'))
  await site.settle()
  const mergedAt = await app.store.now()
  const ms = await cpuMsOf(async () => {
    await sim.merge(REPOSITORY, number, AUTHOR)
    await site.settle()
  })
  const [repo] = (await app.forges.get(sim.kind)?.repositories()) ?? []
  const pulls = repo === undefined ? [] : await listAll<PullRequestDocument>(app.store, keys.pulls(repo))
  const planned = pulls.filter(({ value }) => value.state === 'open' && value.plannedAt > mergedAt).length
  if (planned !== PULL_REQUESTS) throw new Error(`${planned} of ${PULL_REQUESTS} pull requests were planned again`)
  return ms
}
