import { parseArgs } from 'node:util'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { benchCluster } from './cluster.ts'
import { openBenchSite } from './site.ts'
import { benchPreparation } from './preparation.ts'
import { benchScaling } from './scaling.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    together: { type: 'boolean', default: false },
    cluster: { type: 'boolean', default: false },
    ten: { type: 'boolean', default: false },
  },
})
const rounds = Number(values.rounds)
if (!Number.isSafeInteger(rounds) || rounds < 1) throw new Error('--rounds must be a positive integer')
const missing = missingForLab() ?? missingForArtifacts()
if (missing !== undefined) throw new Error(missing)

await using bench = await openBenchSite()
if (values.cluster) await benchCluster(bench, rounds, values.together)
if (values.ten) await benchScaling(bench, rounds)
if (!values.cluster && !values.ten) await benchPreparation(bench, rounds, values.together)
