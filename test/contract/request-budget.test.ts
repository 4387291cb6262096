import { expect, test } from 'vitest'
import { FORGES, withRepository } from '../../bench/app-on-forge.ts'
import { INITIAL_FILES, measureWebhook, REQUEST_BUDGET } from '../../bench/webhook.ts'
import { simGithub } from '../../sim/github/server.ts'
import { simGitlab } from '../../sim/gitlab/server.ts'

const SIMULATORS = { github: simGithub, gitlab: simGitlab }

// The counts must be equal, so that a saved request lowers the budget and cannot hide a new one later.
// `npm run bench -- --comment --requests` lists the requests.
test.each(FORGES)('a pull request that adds a cluster makes exactly the budgeted requests on %s', async (kind) => {
  await using sim = await SIMULATORS[kind]()
  await withRepository(sim, INITIAL_FILES)
  const { reads, writes } = await measureWebhook(sim, { warmUp: 1, rounds: 2 })
  expect({ reads, writes }).toEqual(REQUEST_BUDGET[kind])
})
