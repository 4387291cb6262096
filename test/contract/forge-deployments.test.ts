import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { SimForge } from '../../sim/forge.ts'
import type { Forge, RepoInfo } from '../../src/ports/forge.ts'
import { FILES, FULL, github, gitlab } from './forge-fixtures.ts'

/** Gitea has no deployments. */
describe.each([github, gitlab])('deployments on $name', (place) => {
  let sim: SimForge
  let forge: Forge
  let repo: RepoInfo
  beforeAll(async () => {
    ;({ sim, forge } = await place.start())
    await sim.createRepo(FULL, FILES)
    repo = (await forge.repositories())[0]!
  })
  afterAll(async () => sim[Symbol.asyncDispose]())

  test('keeps a deployment per cluster', async () => {
    const commit = (await forge.branchHead(repo, 'main'))!
    const input = { environment: 'slipway/home', commit, branch: 'main', description: 'home' }
    await forge.deployment(repo, { ...input, state: 'queued' })
    await forge.deployment(repo, { ...input, state: 'in-progress' })
    await forge.deployment(repo, { ...input, state: 'success' })
    const deployments = (await sim.deployments(FULL)).filter(({ environment }) => environment === 'slipway/home')
    expect(deployments.length).toBe(1)
    expect(deployments[0]).toMatchObject({ sha: commit, state: 'success' })
  })

  test('shows a stopped run as in progress again when it resumes', async () => {
    const commit = (await forge.branchHead(repo, 'main'))!
    const input = { environment: 'slipway/attic', commit, branch: 'main', description: 'attic' }
    const states: string[] = []
    for (const state of ['in-progress', 'failure', 'in-progress', 'success'] as const) {
      await forge.deployment(repo, { ...input, state })
      const shown = (await sim.deployments(FULL)).findLast(({ environment }) => environment === 'slipway/attic')
      states.push(shown?.state.replace('in_progress', 'running') ?? '')
    }
    expect(states).toEqual(['running', expect.stringMatching(/^fail/), 'running', 'success'])
  })
})
