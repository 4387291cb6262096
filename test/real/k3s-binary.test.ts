import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { machinesOf } from '../../templates/machines/index.ts'
import { homeSpec, vm } from '../unit/core/plan-spec.ts'
import { program } from '../integration/programs/program.ts'
import { missingPrograms, skipWithout } from './prerequisites.ts'

/** The real binary cannot be built from the Go module proxy. */
const missing = missingPrograms('k3s')

describe('a real k3s', skipWithout(missing), () => {
  test('accepts every option that servers and agents are given', () => {
    const spec = homeSpec({
      kubernetes: {
        distribution: 'k3s',
        version: '1.36.4+k3s1',
        datastore: 'etcd',
        disable: ['traefik', 'servicelb'],
        secretsEncryption: true,
        embeddedRegistry: true,
        kubelet: { maxPods: 200, featureGates: { SomeGate: true } },
        packages: [],
      },
      machines: [
        vm('cp-1', { role: 'control-plane', vmid: 401, address: '10.4.0.11' }),
        vm('w-1', { vmid: 411, address: '10.4.0.21' }),
      ],
    })
    const { recipes, k3s } = machinesOf(spec)
    for (const [role, machine] of [
      ['server', 'cp-1'],
      ['agent', 'w-1'],
    ] as const) {
      const help = execFileSync(program('k3s'), [role, '--help'], { encoding: 'utf8' })
      const file = recipes[machine]?.files.find(({ path }) => path === '/etc/rancher/k3s/config.yaml')
      const { init, join } = k3s![machine]!
      const given = { ...(parse(file?.content ?? '') as Record<string, unknown>), ...init, ...join }
      expect(Object.keys(given).filter((option) => !help.includes(`--${option} `))).toEqual([])
    }
  })

  test('supports the version, snapshot and restore commands that backups use', () => {
    const k3s = (...argv: readonly string[]) => execFileSync(program('k3s'), argv, { encoding: 'utf8' })
    expect(k3s('--version')).toMatch(/^k3s version v1\.\d+\.\d+\+k3s\d+ /)
    expect(k3s('etcd-snapshot', 'save', '--help')).toContain('--name ')
    expect(k3s('server', '--help')).toContain('--cluster-reset-restore-path ')
    expect(k3s('etcd-snapshot', '--help')).toMatch(/^ +delete\b/m)
  })
})
