import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { SimPullRequest } from '../../sim/forge.ts'
import { newAgeKey } from '../../src/secrets/age.ts'
import { starterSops } from '../../templates/starters/repository.ts'
import { type ComponentCluster, verifyCluster } from './component-cluster.ts'
import { REPOSITORY } from './environment.ts'
import { mergeProposal, mergeWhenChecked, propose } from './proposals.ts'

/** What a story with sops-secrets-operator needs. */
export const SOPS_OPERATOR = {
  archives: { 'sops-secrets-operator.tar': 'quay.io/isindir/sops-secrets-operator:0.21.1' },
  charts: { 'sops-secrets-operator-0.28.0': 'https://isindir.github.io/sops-secrets-operator' },
} as const

const SECRET = 'clusters/home/apps/db.sops.yaml'
const POLL_MS = 1_000
/** Argo CD and Fleet may each take a poll interval for the merge. */
const ROTATION_SECONDS = 300

/** Gives the checkout a recovery key, and returns the `.sops.yaml` for the first pull request. */
export async function sopsFiles({ checkout }: ComponentCluster): Promise<Record<string, string>> {
  const recovery = await newAgeKey()
  checkout.put('../recovery.agekey', recovery.identity)
  return { '.sops.yaml': starterSops('home', [recovery.recipient]) }
}

/** Delivers a Secret through the operator and rotates both keys, on a cluster that was created with {@link sopsFiles}. */
export function operatorStory(clusterOf: () => ComponentCluster): void {
  let added: SimPullRequest
  const read = (template: string): Promise<string> =>
    clusterOf().kubectl('get', 'secret', 'db', '--ignore-not-found', '-o', `go-template=${template}`)
  const password = (): Promise<string> => read('{{.data.password | base64decode}}')
  const rolledOut = (pull: SimPullRequest): Promise<void> =>
    clusterOf().until(
      `the rollout of #${pull.number}`,
      async () => {
        const comments = await clusterOf().site.forge.comments(REPOSITORY, pull.number)
        expect(comments.map(({ body }) => body).join('\n')).toContain('Rolled out to `home`')
      },
      300,
    )
  const rotation = async (field: 'rotation' | 'identityRotation'): Promise<unknown> =>
    JSON.parse(await clusterOf().site.slipway('keys', 'status', 'home', '--json')).clusters[0][field]

  test('the operator delivers a Secret from a pull request', async () => {
    const cluster = clusterOf()
    await cluster.site.forge.grant(REPOSITORY, 'ada', 'admin')
    await mergeProposal(cluster, 'Add the age key of home')
    added = await propose(cluster, 'secret', `echo '{"password":"first"}' | slipway secrets new home db --ask password`)
    await mergeWhenChecked(cluster, added)
    await rolledOut(added)
    expect(await password()).toBe('first')
  })

  test('the Secret keeps its contents while both keys rotate, and follows Git afterwards', async () => {
    const cluster = clusterOf()
    const { forge } = cluster.site
    const state = (): Promise<string> => read('{{.metadata.uid}} {{.metadata.resourceVersion}} {{.data}}')
    const seen = new Set([await state()])
    const stop = new AbortController()
    const watching = (async () => {
      for (; !stop.signal.aborted; await sleep(POLL_MS)) seen.add(await state().catch(String))
    })()
    const deployKeys = async (): Promise<readonly string[]> =>
      (await forge.deployKeys(REPOSITORY)).filter(({ title }) => title.startsWith('slipway/home')).map(({ key }) => key)
    const [oldKey = ''] = await deployKeys()
    const identities = (): Promise<string> =>
      cluster.kubectl('get', 'secret/sops-age', '-n=sops-secrets-operator', '-o=jsonpath={.data.keys\\.txt}').then(atob)
    const oldIdentity = (await identities()).trim()
    try {
      await forge.comment(REPOSITORY, added.number, 'ada', '/slipway rotate keys home')
      await cluster.until('the deploy key', async () =>
        expect(await rotation('rotation')).toMatchObject({ state: 'done' }),
      )
      await forge.comment(REPOSITORY, added.number, 'ada', '/slipway rotate secrets home')
      await mergeProposal(cluster, 'Re-encrypt the secrets of home')
      await cluster.until(
        'the age key',
        async () => expect(await rotation('identityRotation')).toMatchObject({ state: 'done' }),
        ROTATION_SECONDS,
      )
    } finally {
      stop.abort()
      await watching
    }
    // Any write changes the resource version, so this also covers the time between two reads.
    expect([...seen]).toHaveLength(1)
    expect(await deployKeys()).toEqual([expect.not.stringContaining(oldKey)])
    const log = await cluster.kubectl('logs', '-n=sops-secrets-operator', 'deployment/sops-secrets-operator')
    expect(log).not.toContain('Failed to Decrypt')
    expect((await identities()).includes(oldIdentity)).toBe(false)

    const changed = await propose(
      cluster,
      'password',
      `printf second | slipway secrets set ${SECRET} stringData.password`,
    )
    await mergeWhenChecked(cluster, changed)
    await rolledOut(changed)
    expect(await password()).toBe('second')
    await verifyCluster(cluster)
  })
}
