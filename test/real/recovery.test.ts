import { expect, test } from 'vitest'
import { recoveryStory } from '../support/recovery-story.ts'
import { recoveryEnvironment } from './recovery-environment.ts'
import { missingForArtifacts, missingForLab } from '../../lab/requirements.ts'
import { skipWithout } from './prerequisites.ts'

const missing = missingForLab() ?? missingForArtifacts()

test(
  'slipway up manages a running cluster again from a backup that is older than a rotation and a join',
  skipWithout(missing),
  async () => {
    await using world = await recoveryEnvironment()
    const start = Date.now()
    await recoveryStory(world, (line) => console.log(`[${Math.round((Date.now() - start) / 1_000)} s] ${line}`))
    expect((await world.kubectl('get', 'nodes', '-o', 'name')).trim()).toBe('node/cp-1\nnode/w-1\nnode/w-2')
  },
)
