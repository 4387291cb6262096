import { describe, expect, test } from 'vitest'
import { updateDocument } from '../../../src/app/state/update-document.ts'
import { type ClusterDocument, type JobDocument, keys } from '../../../src/app/state/documents.ts'
import { pullRequestPrefix } from '../../../src/core/report/pull-request-prefix.ts'
import { FILE, e2eEnvironment, type E2eEnvironment } from '../../e2e/environment.ts'
import { fireClusterTimers } from '../../support/background-work.ts'
import { selectForges } from '../../support/breadth.ts'

const LONG_AGO = '2026-01-02T03:04:05.000Z'

/** Expires the lease, as if the runner had not reported for 90 seconds. */
async function leaseRunsOut({ serving: { app }, repo }: E2eEnvironment): Promise<void> {
  let job = ''
  await updateDocument<ClusterDocument>(app.store, keys.cluster(repo, 'home'), (now) => {
    if (now?.lease === undefined) throw new Error('no runner holds the lease')
    job = now.lease.job
    return { ...now, lease: { ...now.lease, until: LONG_AGO } }
  })
  await updateDocument<JobDocument>(app.store, keys.job(job), (now) =>
    now?.job.state === 'running' ? { ...now, job: { ...now.job, leaseUntil: LONG_AGO } } : undefined,
  )
}

describe.each(selectForges('gitlab'))('a runner that dies mid-run, on %s', (forge) => {
  test('is reported on its pull request and on the queued one, and both finish when it returns', async () => {
    await using site = await e2eEnvironment({ forge })
    const died = new Promise<void>((resolve) => {
      const first = site.startRunner(({ step, kind }) => {
        // Stop before any one-time operation: an interrupted kubeadm init would correctly run again.
        if (step === 'prepare-host/cp-1' && kind === 'intent') resolve(first.stop())
      })
    })
    const pull = await site.mergedPullRequest({ [FILE]: site.spec })
    await died
    const labelled = site.spec.replace('disk: 40GiB\n', 'disk: 40GiB\n      labels: { homelab/shelf: top }\n')
    const later = await site.mergedPullRequest({ [FILE]: labelled })
    expect(await site.run(later, (body) => body.includes('waiting'))).toContain(
      `The run of ${pullRequestPrefix(forge)}${pull.number} is in progress on runner \`closet\``,
    )

    await leaseRunsOut(site)
    await fireClusterTimers(site.serving.app)
    const silent = await site.run(pull, (body) => body.includes('runner `closet` has been offline'))
    expect(silent).toContain('restart runner `closet`')
    expect(silent).toContain('`/slipway cancel`')
    expect(await site.run(later, (body) => body.includes('runner `closet` offline since'))).toContain(
      'its runner went offline',
    )

    site.startRunner()
    expect(await site.run(pull)).toContain('### `home`: done')
    expect(await site.run(later)).toContain('### `home`: done')
    expect(site.effects()).toEqual({ inits: 1, joins: 2, vmsMade: 3 })
    expect(await site.stepsLeft(labelled)).toEqual([])
  })
})
