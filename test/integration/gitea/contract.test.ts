import { describe } from 'vitest'
import { forgeContract } from '../../contract/forge-contract.ts'
import { hosted, type HostedFixture } from '../../contract/forge-fixtures.ts'
import { forgeReadingContract } from '../../contract/forge-reading-contract.ts'
import { type GiteaDriver, giteaDriver } from './driver.ts'
import { asForgejo } from './forgejo-proxy.ts'
import { wideDescribe } from '../../support/breadth.ts'

const gitea = (send: typeof fetch): HostedFixture<GiteaDriver> => ({
  name: 'gitea',
  async start() {
    // Gitea prints times in the server's zone.
    const sim = await giteaDriver({ settings: { time: { DEFAULT_UI_LOCATION: 'Asia/Kolkata' } } })
    const connect = () => sim.connect({ fetch: send })
    return { sim, forge: connect(), connect }
  },
})

describe('real Gitea', () => {
  forgeContract(gitea(fetch))
})
describe('reading from real Gitea', () => {
  forgeReadingContract(hosted(gitea(fetch)))
})
wideDescribe("reading from real Gitea with Forgejo's routes", () => {
  forgeReadingContract(hosted(gitea(asForgejo())))
})
