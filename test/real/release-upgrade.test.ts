import { expect, onTestFinished, test } from 'vitest'
import { postgresql } from '../../lab/components/postgresql.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { starterSops } from '../../templates/starters/repository.ts'
import { checkoutCommand } from '../../tour/child.ts'
import { CURRENT, unpackRelease } from '../integration/release.ts'
import { type ComponentCluster, missingForComponents, openComponentCluster } from './component-cluster.ts'
import { REPOSITORY } from './environment.ts'
import { skipWithout } from './prerequisites.ts'
import { withSops } from './proposals.ts'
import { applyCommands, LOCAL_PATH } from './replacement-story.ts'
import { programImage } from './supplied-software.ts'

/** The commit of the previous release. */
const RELEASE = 'b2695ca4'
const OPTIONS = {
  images: [postgresql, programImage('ghcr.io/kube-vip/kube-vip:v1.2.3', 'kube-vip')],
  controllers: [LOCAL_PATH],
  software: ['kube-vip'],
  charts: { 'cloudnative-pg': 'https://cloudnative-pg.github.io/charts' },
} as const
const missing = missingForComponents(OPTIONS)
const CLUSTER_SECONDS = 360

/** The bundle update changes the restore drill of these dumps. They never come due, so the bucket need not exist. */
const SECTIONS = `  components:
    local-path: { default: true }
    postgresql: { storage: { size: 1Gi } }
  backup:
    postgresql: { schedule: '0 0 29 2 *', s3: { endpoint: 'https://s3.invalid', bucket: dumps, secret: dumps-s3 } }
`

/** The name, UID and restart counts of every pod that does not belong to a Job. */
async function podLives(cluster: ComponentCluster): Promise<readonly string[]> {
  const columns = 'custom-columns=:.metadata.name,:.metadata.uid,:.status.containerStatuses[*].restartCount'
  const table = await cluster.kubectl('get', 'pods', '-A', '-l', '!job-name', '--no-headers', '-o', columns)
  return table.split('\n').map((row) => row.trim().replaceAll(/ +/g, ' '))
}

test(
  `this release takes over a cluster of ${RELEASE}, restarts no pod, and gives it three control planes`,
  skipWithout(missing),
  async () => {
    const cluster = await openComponentCluster({ ...OPTIONS, command: checkoutCommand(unpackRelease(RELEASE)) })
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') await cluster.explainFailure()
      await cluster[Symbol.asyncDispose]()
    })
    const { site, checkout } = cluster
    const spec = withSops(cluster.spec(1, SECTIONS))
    await cluster.apply(spec, { '.sops.yaml': starterSops('home', [(await newAgeKey()).recipient]) })

    // The test reaches the cluster with this checkout's code, which may raise the format of the runner's state.
    await site.runner.stop()
    const inDatabase = (command: string) => cluster.kubectl('-n', 'postgresql', ...command.split(' '))
    const ready = 'wait pod/postgresql-1 --for=condition=Ready --timeout=10s'
    await cluster.until('the database', () => inDatabase(ready), CLUSTER_SECONDS)
    const drill = () => inDatabase('get cronjob postgresql-drill -o=jsonpath={.spec}')
    const oldDrill = await cluster.until('the dumps', drill, CLUSTER_SECONDS)
    const before = await podLives(cluster)
    console.log(before.join('\n'))
    const lostPods = async (): Promise<readonly string[]> => {
      const now = await podLives(cluster)
      return before.filter((pod) => !now.includes(pod))
    }

    await site.switchRelease(checkoutCommand(CURRENT))
    expect(await site.stepsLeft(spec)).toEqual([])

    console.log(
      await checkout.run(`git switch --quiet --create bundle && slipway render
git add --all && git commit --quiet --message bundle && git push --quiet origin bundle && git switch --quiet main`),
    )
    const pull = await checkout.openPullRequest('bundle')
    console.log(await site.plan(pull))
    await site.forge.merge(REPOSITORY, pull.number, 'ada')
    await cluster.until(
      'the rollout',
      async () => {
        const comments = await site.forge.comments(REPOSITORY, pull.number)
        expect(comments.map(({ body }) => body).join('\n')).toContain('Rolled out to `home`')
      },
      CLUSTER_SECONDS,
    )
    expect(await drill()).not.toBe(oldDrill)
    expect(await lostPods()).toEqual([])

    const { run } = await applyCommands(cluster, 'three', "slipway node add home 'cp-{2..3}'")
    expect(run).toContain('4 nodes')
    expect(await cluster.kubectl('get', 'pods', '-n=kube-system', '-l=component=etcd', '-o=name')).toMatch(
      /cp-1.*cp-2.*cp-3/s,
    )
    expect((await lostPods()).filter((pod) => pod.startsWith('postgresql-'))).toEqual([])
  },
)
