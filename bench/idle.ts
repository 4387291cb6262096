import { catchUpTask } from '../src/app/events/catch-up.ts'
import { keys, type PullRequestDocument } from '../src/app/state/documents.ts'
import { AUTHOR, type ForgeKind, FORGES, REPOSITORY, startApp } from './app-on-forge.ts'
import { deploymentFile, startForgeWithManifests } from './manifest-repository.ts'
import { cpuMsOf, goal, median } from './measure.ts'

const CLOSED = 3_000
/** Pull requests that are also closed on the forge: more than a page of its listing. The others are copies in the store. */
const CLOSED_ON_FORGE = 25
const ROUNDS = 9
const POLLS_PER_ROUND = 10
const GOAL = 1.5

/** Measures a poll of a repository in which nothing has happened for two hours. */
export async function benchIdle(): Promise<void> {
  console.log('idle poll of a repository')
  for (const kind of FORGES) {
    await using cleanup = new AsyncDisposableStack()
    const [pollOne, pollMany] = [await prepare(kind, 1, cleanup), await prepare(kind, CLOSED, cleanup)]
    const rounds: { readonly one: number; readonly many: number }[] = []
    for (let round = 0; round <= ROUNDS; round += 1) rounds.push({ one: await pollOne(), many: await pollMany() })
    const [one, many] = [median(rounds.slice(1).map((ms) => ms.one)), median(rounds.slice(1).map((ms) => ms.many))]
    console.log(
      `  ${kind}: ${CLOSED} closed pull requests ${many.toFixed(1)} ms, one ${one.toFixed(1)} ms, ${(many / one).toFixed(2)} × ${goal(`at most ${GOAL}`, many / one <= GOAL)}`,
    )
  }
}

/** @returns A function that runs a round of polls and returns the CPU time per poll. */
async function prepare(kind: ForgeKind, closed: number, cleanup: AsyncDisposableStack): Promise<() => Promise<number>> {
  const sim = await startForgeWithManifests(kind, 4, cleanup)
  const running = await startApp(sim, cleanup)
  const { app } = running
  for (let i = 0; i < Math.min(closed, CLOSED_ON_FORGE); i += 1) {
    const change = { branch: `b-${i}`, files: deploymentFile(0, `v${i}`), title: 'Update an image', author: AUTHOR }
    const { number } = await sim.openPullRequest(REPOSITORY, change)
    if (i === 0) await running.settle()
    await sim.close(REPOSITORY, number, AUTHOR)
  }
  await running.settle()
  const [repo] = (await app.forges.get(kind)?.repositories()) ?? []
  const first = repo && (await app.store.get<PullRequestDocument>(keys.pull(repo, 1)))?.value
  if (repo === undefined || first?.state !== 'closed') throw new Error('the app did not record the closed pull request')
  for (let number = 2; number <= closed; number += 1)
    await app.store.put(keys.pull(repo, number), { ...first, number }, undefined)
  await app.store.put(keys.repositories(kind), { ids: [repo.id] }, undefined)
  running.skip(2 * 3_600_000)
  return async () => {
    const ms = await cpuMsOf(async () => {
      for (let poll = 0; poll < POLLS_PER_ROUND; poll += 1) await catchUpTask.run(app, repo)
    })
    await running.settle()
    return ms / POLLS_PER_ROUND
  }
}
