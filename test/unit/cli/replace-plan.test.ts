import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { planWithFacts } from '../../../src/blueprint/versions.ts'
import { STARTER, starterCluster } from '../../../templates/starters/cluster.ts'
import { builtFrom, specOf } from '../core/fields/running-cluster.ts'
import { slipway, temporaryRepository } from './console.ts'

test.each(['kubeadm', 'k3s'] as const)(
  'the running starter cluster with %s has a plan for what node add and node replace write',
  async (distribution) => {
    using repository = temporaryRepository()
    const text = starterCluster({ ...STARTER, distribution })
    mkdirSync(join(repository.folder, 'clusters/home'), { recursive: true })
    writeFileSync(join(repository.folder, 'clusters/home/cluster.yaml'), text)
    const facts = builtFrom(specOf(parse(text)))
    const changesOf = async (command: string) => {
      const { out } = await slipway(repository.folder, ['node', ...command.split(' '), '--dry-run'])
      const { plan, problems } = planWithFacts(specOf(parse(out)), facts)
      const moving = plan?.machines.filter(({ change }) => change === 'joins' || change === 'leaves')
      return moving?.map(({ machine, change }) => `${machine} ${change}`) ?? problems
    }
    expect(await changesOf('add home cp-{2..3}')).toEqual(['cp-2 joins', 'cp-3 joins'])
    expect(await changesOf('replace home cp-1')).toEqual(['cp-2 joins', 'cp-1 leaves'])
    expect(await changesOf('replace home w-1')).toEqual(['w-3 joins', 'w-1 leaves'])
  },
)
