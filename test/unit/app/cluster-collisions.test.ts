import { expect, test } from 'vitest'
import { mergedCollisions } from '../../../src/app/repository/cluster-collisions.ts'
import { noFacts } from '../../../src/core/model/facts.ts'
import { MAX_FILE_BYTES } from '../../../src/forge/file-reader.ts'
import { harness, homeSpec } from './harness.ts'

test('a cluster file that cannot be read does not hide the collisions with other clusters', async () => {
  const h = await harness()
  h.forge.push('main', {
    'clusters/home/cluster.yaml': homeSpec(),
    'clusters/lab/cluster.yaml': homeSpec().replace('name: home', 'name: lab'),
    'clusters/huge/cluster.yaml': '#'.repeat(MAX_FILE_BYTES + 1),
  })
  const info = await h.forge.repository(h.forge.repo)
  const commit = (await h.forge.branchHead(info, 'main'))!
  const problems = await mergedCollisions(h.app, info, { cluster: 'lab', commit, facts: noFacts('lab') })
  expect(problems.map(({ code }) => code)).toContain('spec.address-taken')
})
