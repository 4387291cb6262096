import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { restoreState } from '../../../../runner/backup/restore-state.ts'
import type { RemoteResult } from '../../../../runner/clients/remote.ts'
import { removeNode } from '../../../../runner/cluster/remove-node.ts'
import { isJoined } from '../../../../runner/host/is-joined.ts'
import { rebootHost } from '../../../../runner/host/reboot.ts'
import { shellScript } from '../../../../runner/host/shell-script.ts'
import type { BackupContents } from '../../../../runner/lan/backup.ts'
import type { Lan } from '../../../../runner/lan/lan.ts'
import { reachMachines } from '../../../../runner/workflows/recover/reach-machines.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'
import { homeSpec, host } from '../../core/plan-spec.ts'

const target = { machine: 'w-9' } as SshTarget
const context = { progress: () => undefined, signal: new AbortController().signal, deadline: Number.POSITIVE_INFINITY }
const OUT_OF_MEMORY = { exit: 254, stdout: '', stderr: 'bash: fork: Cannot allocate memory' }

function lanWith(respond: (script: string) => RemoteResult) {
  let now = 0
  const remove = vi.fn<() => Promise<void>>(async () => undefined)
  const lan = {
    spec: homeSpec({ machines: [host('cp-1')] }),
    keys: { hostKey: () => undefined, kubeconfig: () => undefined },
    clock: { now: () => now, sleep: async (ms: number) => void (now += ms) },
    remote: { run: async (_: SshTarget, script: string) => respond(script) },
    kube: async () => ({ get: async () => undefined, list: async () => [] }),
    distribution: { nodes: { remove, hasEtcdMember: async () => false } },
  } as unknown as Lan
  return { lan, remove }
}

describe('a probe that fails on the host', () => {
  const { lan, remove } = lanWith(() => OUT_OF_MEMORY)

  test('does not show that a former control plane has no datastore', async () => {
    const contents = { manifest: { takenAt: '', snapshot: { sha256: '' } } } as BackupContents
    expect(await restoreState(lan, { target }, contents)).toBe('unseen')
    const empty = lanWith(() => ({ exit: 0, stdout: 'free\n', stderr: '' }))
    expect(await restoreState(empty.lan, { target }, contents)).toBe('free')
  })

  test('does not show that a host is new', async () => {
    await expect(isJoined(target, lan, context)).rejects.toMatchObject({ code: 'host.look' })
  })

  test('shows neither that a removed host is clean nor that it may be reset', async () => {
    const step = { kind: 'remove-node', cluster: 'home', node: 'w-9', role: 'worker', target } as const
    await expect(removeNode.check(step, lan, context)).rejects.toMatchObject({ code: 'host.look' })
    await expect(removeNode.apply(step, lan, context)).rejects.toMatchObject({ code: 'host.look' })
    expect(remove).not.toHaveBeenCalled()
  })

  test('does not count as a fence of 0 in a recovery', async () => {
    expect(await reachMachines(lan)).toMatchObject([{ state: 'unreachable' }])
  })
})

test.each([
  ['ssh.unreachable', 'ssh.unreachable'],
  ['ssh.lost', 'host.not-back'],
])('a reboot command that never ran because of %s is no reboot', async (code, expected) => {
  const files = new Set<string | undefined>()
  const { lan } = lanWith((script) => {
    if (script.includes('systemctl reboot')) throw new Problem({ code, what: 'no connection', retry: 'now' })
    const file = /\/run\/\S+/.exec(script)?.[0]
    const exit = script.startsWith('touch') ? 0 : Number(files.has(file))
    if (script.startsWith('touch')) files.add(file)
    return { exit, stdout: '', stderr: '' }
  })
  await expect(rebootHost(target, lan, context, 'updates')).rejects.toMatchObject({ code: expected })
})

describe('in bash', () => {
  /** Runs a script with `directory` in place of /var/lib/slipway. */
  const run = (script: string, directory: string) =>
    spawnSync('bash', ['-c', script.replaceAll('/var/lib/slipway', directory)], {
      env: { PATH: process.env['PATH'], FENCE: '7', MARK: 'ours' },
      encoding: 'utf8',
    })
  const guard = shellScript('host/scripts/guard.sh')

  test.each(['cluster', 'fence'])('the guard stops if it cannot read the file %s', (name) => {
    using state = mkdtempDisposableSync(join(tmpdir(), 'slipway-guard-'))
    expect(run(guard, state.path).status).toBe(0)
    using broken = mkdtempDisposableSync(join(tmpdir(), 'slipway-guard-'))
    mkdirSync(join(broken.path, name))
    expect(run(guard, broken.path).status).toBe(1)
  })

  test('the guard replaces a fence that a power cut left empty', () => {
    using state = mkdtempDisposableSync(join(tmpdir(), 'slipway-guard-'))
    writeFileSync(join(state.path, 'fence'), '')
    expect(run(guard, state.path).status).toBe(0)
    expect(readFileSync(join(state.path, 'fence'), 'utf8')).toBe('7\n')
  })
})
