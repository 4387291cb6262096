import { expect, test } from 'vitest'
import { selectCases } from '../../support/breadth.ts'
import { ALL } from '../../support/wide-run.ts'
import { Crash, crashAtEveryPoint } from './crash-points.ts'
import { sweepEnvironment } from './sweep-environment.ts'

/** More than a move has crash points. */
const MAX_RUNS = 100
/** With a client on each endpoint, and just before the runner changes its own. */
const SAMPLE = /^(done of switch-endpoint\/w-1|intent of finish-endpoint-move\/home)$/

type Edit = (text: string) => string
const unchanged: Edit = (text) => text
const behind =
  (address: string): Edit =>
  (text) =>
    text.replace('  machines:\n', `  endpoint: { address: ${address}, managedBy: kube-vip }\n  machines:\n`)
const withSuccessor: Edit = (text) =>
  text.replace('name: cp-1', 'name: cp-2').replace('id: 401, address: 10.4.0.11', 'id: 403, address: 10.4.0.13')

const MOVES = [
  ['to the address of a successor', unchanged, withSuccessor, '10.4.0.13', 'cp-2'],
  ['to kube-vip, with a successor', unchanged, (text) => withSuccessor(behind('10.4.0.10')(text)), '10.4.0.10', 'cp-2'],
  ['to another virtual IP', behind('10.4.0.10'), behind('10.4.0.20'), '10.4.0.20', 'cp-1'],
] as const satisfies readonly (readonly [string, Edit, Edit, string, string])[]
const CASES = (['crash', 'lost response'] as const).flatMap((fault) => MOVES.map((move) => [fault, ...move] as const))

test.each(selectCases(CASES, 1))(
  'after each %s, every client reaches the API, and the endpoint moves %s',
  async (fault, _, before, after, address, controlPlane) => {
    await using site = await sweepEnvironment({ edit: before })
    await site.finish()
    await site.change(after)
    const { hosts, kube } = site.world
    const cluster = kube.clusters[0]!
    const inUse = async (): Promise<readonly string[]> => {
      const { stdout } = await cluster.kubectl(['get', 'configmaps', '-A', '-o', 'json'], '')
      const text = `${stdout}\n${hosts.readFile('w-1', '/etc/kubernetes/kubelet.conf')}`
      return [...new Set(text.match(/(?<=server: https:\/\/|controlPlaneEndpoint: )[\d.:]+/g))]
    }
    const points = crashAtEveryPoint(ALL ? undefined : SAMPLE)
    if (fault === 'lost response')
      site.setFaults({ hosts: { connectionResetAfter: points.scripts }, kube: { timeoutAfterEffect: points.writes } })

    for (let runs = 0, isDone = false; !isDone; runs++) {
      expect(runs).toBeLessThan(MAX_RUNS)
      isDone = await site.run(fault === 'crash' ? { onEntry: points.nextRun() } : {}).then(
        ({ outcome }) => outcome === 'succeeded',
        (error: unknown) => (error instanceof Crash ? false : Promise.reject(error)),
      )
      expect(cluster.endpoints()).toEqual(expect.arrayContaining([...(await inUse())]))
    }

    site.setFaults({ hosts: {}, kube: {} })
    expect(points.struck.size).toBeGreaterThan(ALL ? 10 : 1)
    expect(await inUse()).toEqual([`${address}:6443`])
    expect(await site.state()).toMatchObject({ left: [], nodes: [`${controlPlane} Ready`, 'w-1 Ready'] })
  },
  900_000,
)
