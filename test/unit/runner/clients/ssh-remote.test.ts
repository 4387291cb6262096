import { describe, expect, test } from 'vitest'
import { createDialer } from '../../../../runner/clients/dial.ts'
import { sshRemote } from '../../../../runner/clients/ssh-remote.ts'
import { scaledClock } from '../../../../sim/clock.ts'
import { lanWorld, type LanFaults } from '../../../../sim/lan-world/lan-world.ts'
import type { SshTarget } from '../../../../src/core/model/steps/host.ts'
import { newSshKey } from '../../../../src/secrets/ssh-key.ts'

const ADDRESS = '10.4.0.11'
const WITHIN = { timeoutMs: 20_000 }

async function bareHost(faults: LanFaults = {}) {
  const site = await newSshKey('runner')
  const world = await lanWorld({
    clock: scaledClock(200),
    seed: 7,
    faults,
    bareHosts: [{ name: 'n-1', address: ADDRESS, user: 'debian', sshKeys: [site.publicKey] }],
  })
  const recorded = new Map<string, string>()
  const identity = {
    site: async () => site,
    hostKey: (machine: string) => recorded.get(machine),
    hostKeyFile: (machine: string) => machine,
  }
  const remote = sshRemote(createDialer(world.lan.socksUrl), identity)
  const key = world.hosts.knownHost('n-1').split(' ').slice(1, 3).join(' ')
  const target: SshTarget = {
    machine: 'n-1',
    address: ADDRESS,
    port: 22,
    user: 'debian',
    hostKey: { from: 'spec', key },
  }
  return {
    world,
    remote,
    target,
    key,
    recorded,
    async [Symbol.asyncDispose]() {
      await remote.close()
      await world.close()
    },
  }
}

describe('scripts on a machine', () => {
  test('run as root with their parameters, and return status, stdout and stderr', async () => {
    await using host = await bareHost()
    const script = 'id -u; echo "$SECRET"; echo bad >&2; exit 7'
    const result = await host.remote.run(host.target, script, { SECRET: "it's $HOME" }, WITHIN)
    expect(result).toEqual({ exit: 7, stdout: "0\nit's $HOME\n", stderr: 'bad\n' })
  })

  test('keep their text and parameters out of the command line', async () => {
    await using host = await bareHost()
    await host.remote.run(host.target, 'true', { SECRET: 'hunter2' }, WITHIN)
    expect(host.world.hosts.commands('n-1').map(({ command }) => command)).toEqual([
      expect.stringMatching(/^env LC_ALL=C sudo -n timeout --kill-after=10 \d+ bash -s$/),
    ])
  })

  test('share one connection, even when many run at once', async () => {
    await using host = await bareHost()
    const results = await Promise.all(
      Array.from({ length: 20 }, (_, n) => host.remote.run(host.target, 'echo "$N"', { N: String(n) }, WITHIN)),
    )
    expect(results.map(({ stdout }) => stdout.trim())).toEqual(Array.from({ length: 20 }, (_, n) => String(n)))
    expect(host.world.lan.connections(ADDRESS, 22)).toBe(1)
  })

  test('keep the end of an output that is too long', async () => {
    await using host = await bareHost()
    const script = 'line=$(printf "%01000d" 0); for i in $(seq 1500); do echo "$line"; done; echo the end'
    const { stdout } = await host.remote.run(host.target, script, {}, WITHIN)
    expect(stdout.length).toBe(1024 * 1024)
    expect(stdout.endsWith('\nthe end\n')).toBe(true)
  })
})

describe('failures', () => {
  test('reports an unknown result for a lost connection, and reconnects for the next script', async () => {
    await using host = await bareHost({ hosts: { connectionResetAfter: { calls: [1] } } })
    await expect(host.remote.run(host.target, 'echo 1', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.lost',
      retry: 'now',
    })
    expect(await host.remote.run(host.target, 'echo 2', {}, WITHIN)).toMatchObject({ exit: 0, stdout: '2\n' })
  })

  test('returns a result for a killed script', async () => {
    await using host = await bareHost({ hosts: { exitSignal: { calls: [1] } } })
    expect(await host.remote.run(host.target, 'echo 1', {}, WITHIN)).toMatchObject({ exit: 137 })
  })

  test('reports an unreachable host', async () => {
    await using host = await bareHost()
    await host.world.hosts.crash('n-1')
    await expect(host.remote.run(host.target, 'true', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.unreachable',
      retry: 'now',
    })
    expect(await host.remote.offeredHostKey(ADDRESS, 22)).toBeUndefined()
  })

  test('does not log in if the host key is unexpected', async () => {
    await using host = await bareHost()
    const other = (await newSshKey('')).publicKey
    const target: SshTarget = { ...host.target, hostKey: { from: 'spec', key: other } }
    await expect(host.remote.run(target, 'true', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.host-key-changed',
      retry: 'never',
    })
    expect(host.world.hosts.commands('n-1')).toEqual([])
  })

  test('uses the recorded host key and does not connect without one', async () => {
    await using host = await bareHost()
    const target: SshTarget = { ...host.target, hostKey: { from: 'recorded' } }
    await expect(host.remote.run(target, 'true', {}, WITHIN)).rejects.toMatchObject({ code: 'ssh.host-key-unknown' })
    const offered = await host.remote.offeredHostKey(ADDRESS, 22)
    expect(offered).toBe(host.key)
    host.recorded.set('n-1', offered ?? '')
    expect(await host.remote.run(target, 'echo in', {}, WITHIN)).toMatchObject({ stdout: 'in\n' })
  })

  test('reports a rejected login', async () => {
    await using host = await bareHost()
    await expect(host.remote.run({ ...host.target, user: 'nobody' }, 'true', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.login',
      retry: 'never',
      remedy: expect.stringMatching(/echo 'ssh-ed25519 \S+ runner'/),
    })
  })

  test('reports missing sudo rights', async () => {
    await using host = await bareHost()
    host.world.hosts.writeFile('n-1', '/etc/sudoers.d/90-cloud-init-users', '')
    await expect(host.remote.run(host.target, 'true', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.no-sudo',
      retry: 'never',
    })
  })

  test('reports that sudo is not installed, but not for a script that lacks another command', async () => {
    await using host = await bareHost()
    expect(await host.remote.run(host.target, 'absent', {}, WITHIN)).toMatchObject({ exit: 127 })
    await host.world.hosts.runAsRoot('n-1', 'rm /usr/bin/sudo')
    await expect(host.remote.run(host.target, 'true', {}, WITHIN)).rejects.toMatchObject({
      code: 'ssh.no-sudo',
      what: expect.stringContaining('not installed'),
      retry: 'never',
    })
  })

  test('stops waiting when aborted', async () => {
    await using host = await bareHost()
    const stop = new AbortController()
    const running = host.remote.run(host.target, 'sleep 100000', {}, { timeoutMs: 60_000, signal: stop.signal })
    running.catch(() => undefined)
    await expect.poll(() => host.world.hosts.commands('n-1').length).toBe(1)
    stop.abort(new Error('stopped'))
    await expect(running).rejects.toThrow('stopped')
  })
})
