import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { e2eEnvironment, FILE } from '../../e2e/environment.ts'
import { runningCluster } from './running-cluster.ts'

const MACHINES = /^ {2}machines:\n(?: {4}.*\n)+/m

test('replaces the first control plane after a power cut has destroyed it and stopped the others', async () => {
  await using site = await e2eEnvironment({ apiEndpoint: '10.4.0.10:6443', allow: { impact: 'data-loss' } })
  const specWith = (...numbers: readonly number[]): string => {
    const lines = numbers.map(
      (n) =>
        `    - { name: cp-${n}, role: control-plane, provider: pve, node: pve1, id: 40${n}, address: 10.4.0.1${n}/24 }\n`,
    )
    return site.spec.replace(
      MACHINES,
      `  endpoint: { address: 10.4.0.10, managedBy: external }\n  machines:\n${lines.join('')}`,
    )
  }
  using cluster = await runningCluster(site, FILE, specWith(1, 2, 3))
  const { hosts, proxmox } = site.world
  for (const n of [1, 2, 3]) {
    await hosts.crash(`cp-${n}`)
    proxmox.control.setRunning(400 + n, false)
  }
  proxmox.control.removeVm(401)
  const replaced = specWith(4, 2, 3)
  writeFileSync(join(cluster.folder, FILE), replaced)

  const repair = await cluster.run('apply', 'home', '--yes')
  expect(repair).toMatchObject({ status: 1, out: expect.stringMatching(/API is unreachable.*it still needs/s) })
  expect(proxmox.control.vms().flatMap(({ vmid, running }) => (running ? vmid : []))).toEqual([402, 403])

  expect(await cluster.run('apply', 'home', '--yes')).toMatchObject({ status: 0 })
  expect(Object.keys((await site.facts(replaced)).kubernetes!.nodes).toSorted()).toEqual(['cp-2', 'cp-3', 'cp-4'])
}, 600_000)
