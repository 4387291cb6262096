import { expect } from 'vitest'
import type { SimPullRequest } from '../../sim/forge.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { starterSops } from '../../templates/starters/repository.ts'
import type { ComponentCluster } from './component-cluster.ts'
import { FILE, REPOSITORY } from './environment.ts'

export async function mergeWhenChecked(cluster: ComponentCluster, pull: SimPullRequest): Promise<void> {
  const { forge } = cluster.site
  await cluster.until(
    `the checks of "${pull.title}"`,
    async () => {
      const checks = await forge.checks(REPOSITORY, (await forge.pull(REPOSITORY, pull.number)).headSha)
      expect(checks.map(({ name }) => name)).toContain('slipway')
      expect(checks.filter(({ state }) => ['queued', 'running', 'failure'].includes(state))).toEqual([])
    },
    60,
  )
  await forge.merge(REPOSITORY, pull.number, 'ada')
}

/** Merges the open pull request whose title starts with this text. */
export async function mergeProposal(cluster: ComponentCluster, title: string): Promise<void> {
  const pull = await cluster.until(`"${title}"`, async () => {
    const pulls = await cluster.site.forge.pulls(REPOSITORY)
    const found = pulls.find((one) => one.state === 'open' && one.title.startsWith(title))
    expect(found).toBeDefined()
    return found!
  })
  await mergeWhenChecked(cluster, pull)
}

/**
 * Runs commands on a new branch of the checkout, and opens a pull request with what they changed. They decrypt with
 * `../recovery.agekey`.
 */
export async function propose(cluster: ComponentCluster, branch: string, commands: string): Promise<SimPullRequest> {
  await cluster.checkout.run(`git fetch --quiet && git switch --quiet --create ${branch} origin/main
    export SOPS_AGE_KEY_FILE=../recovery.agekey
    ${commands}
    git add --all && git commit --quiet --message ${branch} && git push --quiet origin ${branch}`)
  return cluster.checkout.openPullRequest(branch)
}

export const withSops = (spec: string): string =>
  spec.replace('engine: flux', '$&, secrets: { sops: true, separate: true }')

/** Creates a cluster from a spec {@link withSops}, and merges the pull request with its key. */
export async function createWithSops(cluster: ComponentCluster, spec: string): Promise<void> {
  const recovery = await newAgeKey()
  cluster.checkout.put('../recovery.agekey', recovery.identity)
  await cluster.site.forge.grant(REPOSITORY, 'ada', 'admin')
  await cluster.apply(spec, { '.sops.yaml': starterSops('home', [recovery.recipient]) })
  await mergeProposal(cluster, 'Add the age key of home')
}

/** Merges a new spec for such a cluster, with the Secrets that `slipway secrets new` generates for it. */
export async function addWithSecrets(cluster: ComponentCluster, spec: string): Promise<void> {
  cluster.checkout.put('../cluster.yaml', spec)
  const pull = await propose(cluster, 'components', `cp ../cluster.yaml ${FILE} && slipway secrets new home`)
  await mergeWhenChecked(cluster, pull)
  console.log(await cluster.site.plan(pull))
  await cluster.checkout.run('git switch --quiet main && git pull --quiet')
}
