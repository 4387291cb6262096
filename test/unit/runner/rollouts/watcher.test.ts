import { expect, test } from 'vitest'
import { Problem } from '../../../../src/core/base/problem.ts'
import { rollout, waiting, watchedCluster } from '../../../support/watched-cluster.ts'
import { watchingRunner } from '../../../support/watching-runner.ts'

function appliedCluster() {
  const cluster = watchedCluster()
  cluster.applied(1)
  cluster.deployment('web')
  return cluster
}
const states = ({ app }: ReturnType<typeof watchingRunner>) =>
  app.reports.map(({ result }) => result.cause ?? result.state)
const WEB = rollout(1, ['Deployment web'])

test('sends no request to the app or the cluster before a rollout, or after it is healthy', async () => {
  const { kube, cost } = appliedCluster()
  await using runner = watchingRunner(kube)
  await runner.pass(300)
  expect([runner.app.requests, cost.requests]).toEqual([0, 0])
  runner.app.rollouts.push(WEB)
  await runner.pass(200)
  expect(states(runner)).toEqual(['watching', 'healthy'])
  const after = [runner.app.requests, cost.requests]
  await runner.pass(300)
  expect([runner.app.requests, cost.requests]).toEqual(after)
  expect([runner.app.requests, runner.connections]).toEqual([3, { opened: 1, closed: 1 }])
})

test('learns of a rollout while a job keeps the runner from polling', async () => {
  await using runner = watchingRunner(appliedCluster().kube)
  await runner.pass(10)
  runner.app.isPolled = false
  runner.app.rollouts.push(WEB)
  await runner.pass(200)
  expect(states(runner).at(-1)).toBe('healthy')
})

test('keeps a result until the app is back, and logs the outage once', async () => {
  await using runner = watchingRunner(appliedCluster().kube)
  runner.app.rollouts.push(WEB)
  await runner.pass(20)
  runner.app.isDown = true
  await runner.pass(300)
  runner.app.isDown = false
  await runner.pass(20)
  expect([states(runner), runner.lines.length]).toEqual([['watching', 'healthy'], 1])
})

test('reports nothing in maintenance, and judges again afterwards', async () => {
  const cluster = appliedCluster()
  cluster.deployment('web', waiting('ImagePullBackOff'))
  await using runner = watchingRunner(cluster.kube)
  runner.app.isInMaintenance = true
  runner.app.rollouts.push(WEB)
  await runner.pass(400)
  expect([states(runner), runner.connections.opened]).toEqual([[], 0])
  runner.app.isInMaintenance = false
  await runner.pass(100)
  expect(states(runner).at(-1)).toBe('failed')
})

test('asks once for new facts when a failed rollout has recovered', async () => {
  const cluster = appliedCluster()
  cluster.deployment('web', waiting('ImagePullBackOff'))
  await using runner = watchingRunner(cluster.kube)
  runner.app.rollouts.push(WEB)
  await runner.pass(100)
  expect([states(runner).at(-1), runner.takeRecovered()]).toEqual(['failed', []])
  cluster.deployment('web')
  await runner.pass(200)
  expect([runner.takeRecovered(), runner.takeRecovered()]).toEqual([[{ repository: '77', cluster: 'home' }], []])
})

test('does not connect to a cluster that runner.yaml does not list', async () => {
  await using runner = watchingRunner(appliedCluster().kube, ['other'])
  runner.app.rollouts.push(WEB)
  await runner.pass(20)
  expect([states(runner), runner.connections.opened]).toEqual([['denied'], 0])
})

test.each([
  ['kube.forbidden', 20, 'forbidden'],
  ['kube.unreachable', 320, 'unreachable'],
])('after %s the result is unknown, until the cluster can be read again', async (code, seconds, cause) => {
  const { kube } = appliedCluster()
  let isFailing = true
  const get: typeof kube.get = async (ref) =>
    isFailing ? Promise.reject(new Problem({ code, what: 'no', retry: 'later' })) : kube.get(ref)
  await using runner = watchingRunner({ ...kube, get })
  runner.app.rollouts.push(WEB)
  await runner.pass(seconds)
  expect(states(runner).at(-1)).toBe(cause)
  isFailing = false
  await runner.pass(200)
  expect(states(runner).at(-1)).toBe('healthy')
})

test('reports an error that is not about permissions without its message', async () => {
  const problem = new Problem({ code: 'kube.unreachable', what: 'the proxy responded with hunter2', retry: 'later' })
  await using runner = watchingRunner({ ...appliedCluster().kube, get: () => Promise.reject(problem) })
  runner.app.rollouts.push(WEB)
  await runner.pass(320)
  expect(runner.app.reports.at(-1)?.result.detail).toContain('kube.unreachable')
  expect(JSON.stringify(runner.app.reports)).not.toContain('hunter2')
})

test('time in which the cluster could not be read is no settling time', async () => {
  const { kube } = appliedCluster()
  let isFailing = false
  await using runner = watchingRunner({
    ...kube,
    get: async (ref) => (isFailing ? Promise.reject(new Error('no')) : kube.get(ref)),
  })
  runner.app.rollouts.push(WEB)
  await runner.pass(20)
  isFailing = true
  await runner.pass(200)
  isFailing = false
  await runner.pass(60)
  expect(states(runner)).toEqual(['watching'])
})

test('redacts a credential in a message before it leaves the LAN', async () => {
  const cluster = appliedCluster()
  const key = `AGE-SECRET-KEY-1${'Q'.repeat(58)}`
  cluster.deployment('web', waiting('CreateContainerConfigError', 0, `bad value ${key}`))
  await using runner = watchingRunner(cluster.kube)
  runner.app.rollouts.push(WEB)
  await runner.pass(90)
  expect(runner.app.reports.at(-1)?.result).toMatchObject({
    state: 'failed',
    faults: [{ message: expect.stringContaining('bad value') }],
  })
  expect(JSON.stringify(runner.app.reports)).not.toContain(key)
})
