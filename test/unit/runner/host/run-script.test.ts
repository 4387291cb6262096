import { expect, test, vi } from 'vitest'
import type { Remote, RemoteResult } from '../../../../runner/clients/remote.ts'
import { EXIT } from '../../../../runner/host/exit-status.ts'
import { outputField, readScript, runScript, tryScript } from '../../../../runner/host/run-script.ts'
import { Problem } from '../../../../src/core/base/problem.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'

const target = { machine: 'w-1' } as SshTarget
const options = { timeoutMs: 1_000, failure: { operation: 'joining w-1', code: 'kubeadm.join', remedy: 'Fix it.' } }
const unreachable = new Problem({ code: 'ssh.unreachable', what: 'w-1 is unreachable', retry: 'now' })

function hosts(outcome: Partial<RemoteResult> | Error) {
  const run = vi.fn<Remote['run']>(async () => {
    if (outcome instanceof Error) throw outcome
    return { exit: 0, stdout: '', stderr: '', ...outcome }
  })
  return { run, remote: { run } as unknown as Remote, fence: 7 }
}

test('returns the output, and gives a guarded script the marker and the fence', async () => {
  const lan = hosts({ stdout: 'done\n' })
  expect(await runScript(lan, target, 'true', { ...options, mark: 'm', parameters: { A: 'b' } })).toBe('done\n')
  expect(lan.run).toHaveBeenCalledWith(target, 'true', { FENCE: '7', MARK: 'm', A: 'b' }, { timeoutMs: 1_000 })
})

test.each([
  ['output that ends early', { stdout: 'os=debian\n' }, 'host.look', 3],
  ['a failing script', { exit: 1, stdout: 'inspected\n' }, 'host.look', 3],
  ['a closed connection', unreachable, 'ssh.unreachable', 3],
  ['a refused login', new Problem({ code: 'ssh.login', what: 'refused', retry: 'never' }), 'ssh.login', 1],
])('a read reports %s, and is repeated only if that can help', async (_, outcome, code, attempts) => {
  const lan = { ...hosts(outcome), clock: { now: () => 0, sleep: async () => undefined } }
  await expect(readScript(lan, target, '', { timeoutMs: 1_000 })).rejects.toMatchObject({ code })
  expect(lan.run).toHaveBeenCalledTimes(attempts)
})

test.each([
  [1, 'kubeadm.join'],
  [EXIT.FENCED, 'host.fenced'],
  [EXIT.NOT_OWNED, 'host.another-cluster'],
  [EXIT.NO_VERSION, 'host.no-version'],
])('maps exit status %i to %s', async (exit, code) => {
  const exits = {
    [EXIT.NO_VERSION]: () => new Problem({ code: 'host.no-version', what: 'no version', retry: 'later' }),
  }
  await expect(runScript(hosts({ exit }), target, '', { ...options, exits })).rejects.toMatchObject({ code })
})

test("reports the script's own message for an exit status with a hint", async () => {
  const lan = hosts({ exit: EXIT.NO_DISK, stderr: 'error: no disk for /data\n' })
  const exits = { [EXIT.NO_DISK]: { code: 'host.no-disk', remedy: 'Attach it.' } }
  await expect(runScript(lan, target, '', { ...options, exits })).rejects.toMatchObject({
    code: 'host.no-disk',
    what: 'w-1: no disk for /data',
    where: 'w-1',
    retry: 'later',
  })
})

test('never quotes the admin kubeconfig', async () => {
  const lan = hosts({ exit: 1, stdout: 'starting\nslipway-admin-conf-begin\nusers: [admin]\n' })
  await expect(runScript(lan, target, '', options)).rejects.toMatchObject({ what: 'joining w-1: starting' })
})

test('rejects output that lacks its last line', async () => {
  const run = (stdout: string) => runScript(hosts({ stdout }), target, '', { ...options, lastLine: /^end$/m })
  await expect(run('half')).rejects.toMatchObject({ code: 'kubeadm.join' })
  expect(await run('all\nend\n')).toBe('all\nend\n')
})

test('quotes only the quotable part of the output', async () => {
  const lan = hosts({ exit: 1, stdout: 'starting\n--\nhunter2' })
  const quotable = (stdout: string) => stdout.split('--')[0] ?? ''
  await expect(runScript(lan, target, '', { ...options, quotable })).rejects.toMatchObject({
    what: 'joining w-1: starting',
  })
})

test('returns only the tolerated SSH problems as a result', async () => {
  const run = (error: Error, more: object) => tryScript(hosts(error), target, '', { timeoutMs: 1_000, ...more })
  const result = { exit: 255, stdout: '', stderr: 'w-1 is unreachable', problem: unreachable }
  expect(await run(unreachable, { tolerate: ['ssh.unreachable'] })).toEqual(result)
  expect(await run(unreachable, { tolerate: 'all' })).toEqual(result)
  await expect(run(unreachable, {})).rejects.toBe(unreachable)
  await expect(run(unreachable, { tolerate: ['ssh.lost'] })).rejects.toBe(unreachable)
  await expect(run(unreachable, { tolerate: 'all', signal: AbortSignal.abort() })).rejects.toBe(unreachable)
  await expect(run(new TypeError('bug'), { tolerate: 'all' })).rejects.toThrow(TypeError)
})

test('reads a field by its whole name', () => {
  const stdout = 'bookmark=no\nmark=a=b\nmark=later\n'
  expect(outputField(stdout, 'mark')).toBe('a=b')
  expect(outputField(stdout, 'absent')).toBe('')
})
