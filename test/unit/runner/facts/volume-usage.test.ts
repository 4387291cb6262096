import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { withVolumeUsage } from '../../../../runner/facts/volume-usage.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { Facts } from '../../../../src/core/model/facts.ts'
import { FactsJson } from '../../../../src/core/protocol/wire.ts'
import { running, volume } from '../../core/moves/cluster.ts'
import { homeSpec } from '../../core/plan-spec.ts'

const MIB = 2 ** 20
const spec = homeSpec()
const folder = mkdtempDisposableSync(join(tmpdir(), 'slipway-usage-'))
afterAll(() => folder.remove())
const directory = join(folder.path, 'local path')
mkdirSync(join(directory, 'pvc-data'), { recursive: true })
writeFileSync(join(directory, 'pvc-data', 'file'), Buffer.alloc(3 * MIB, 1))

const built = await running(spec, { objects: [volume('data', 'w-1'), volume('missing', 'w-1')] })
const local = built.kubernetes!.localPath!
const volumes = local.volumes.map((one) => ({ ...one, path: join(directory, one.name) }))
const { volumeUsage: _, ...now } = { ...built, kubernetes: { ...built.kubernetes!, localPath: { ...local, volumes } } }

/** Runs the script of w-1 on this machine. */
async function gather(options: { minute?: number; before?: Facts; leaves?: true; fails?: true; facts?: Facts }) {
  const { minute = 0, before, leaves, fails, facts = now } = options
  const requests: Record<string, string>[] = []
  const run = (_target: unknown, script: string, parameters: Record<string, string>) => {
    requests.push(parameters)
    if (fails) throw new Problem({ code: 'ssh.lost', what: 'connection closed', retry: 'now' })
    // macOS has no `timeout`.
    const text = `timeout() { shift; "$@"; }\n${script}`
    const { status, stdout, stderr } = spawnSync('bash', ['-euo', 'pipefail', '-c', text], {
      env: parameters,
      encoding: 'utf8',
    })
    return Promise.resolve({ exit: status, stdout, stderr })
  }
  const lan = { spec, remote: { run }, clock: { now: () => minute * 60_000, sleep: () => Promise.resolve() } }
  const machines = spec.machines.filter(({ name }) => name !== 'w-1' || !leaves)
  const reachable = spec.machines.filter(({ name }) => name === 'w-1')
  const result = await withVolumeUsage(
    { spec: { ...spec, machines }, lan: lan as unknown as Lan, reachable },
    facts,
    before,
  )
  return { facts: result, usage: result.volumeUsage?.['w-1'], requests }
}

test('measures each volume and its file system, and never takes a missing directory for an empty one', async () => {
  const { facts, usage } = await gather({})
  expect(Math.round(usage!.volumes['pvc-data']! / MIB)).toBe(3)
  expect(usage?.volumes['pvc-missing']).toBeNull()
  expect(usage?.disks[directory]?.freeBytes).toBeGreaterThan(0)
  expect(FactsJson.parse(facts)).toEqual(facts)
})

test('reuses recent sizes, unless the machine leaves', async () => {
  const { facts: before, usage } = await gather({})
  const soon = await gather({ minute: 14, before })
  expect(soon.requests).toMatchObject([{ VOLUMES: '' }])
  expect(soon.usage?.volumes).toEqual(usage?.volumes)
  const all = [{ VOLUMES: expect.stringContaining('pvc-data') }]
  expect((await gather({ minute: 16, before: soon.facts })).requests).toMatchObject(all)
  expect((await gather({ minute: 1, before, leaves: true })).requests).toMatchObject(all)
})

test('leaves the usage unknown if the host keeps failing', async () => {
  const { usage, requests } = await gather({ fails: true })
  expect(usage).toBeUndefined()
  expect(requests.length).toBeGreaterThan(1)
})

test('reads nothing without movable volumes', async () => {
  expect((await gather({ facts: await running(spec, { objects: [] }) })).requests).toEqual([])
})

test('remembers a deleted VM after its machine has left the spec, but takes no other machine for gone', async () => {
  const nodes = { ...now.kubernetes.nodes, 'w-1': { ...now.kubernetes.nodes['w-1']!, ready: false } }
  const down = { ...now, kubernetes: { ...now.kubernetes, nodes } }
  const gone = (facts: Facts) => facts.kubernetes?.localPath?.goneNodes
  const { facts: before } = await gather({ facts: { ...down, machines: { ...now.machines, 'w-1': {} } } })
  expect(gone(before)).toEqual(['w-1'])
  expect(gone((await gather({ facts: down, before, leaves: true })).facts)).toEqual(['w-1'])
  expect(gone((await gather({ facts: down })).facts)).toBeUndefined()
  expect(gone((await gather({ facts: down, leaves: true })).facts)).toBeUndefined()
})
