import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { afterAll, describe, expect, test } from 'vitest'
import { callDaemon, type LabStatus } from '../../lab/daemon.ts'
import { missingForLab, missingForArtifacts } from '../../lab/requirements.ts'
import { ARTIFACT_CACHE } from './artifact-cache.ts'
import { skipWithout } from './prerequisites.ts'

// The daemon outlives its command by design, so it also outlives a killed run of this file.
const running = (await callDaemon(ARTIFACT_CACHE, 'status')) as LabStatus | undefined
if (running !== undefined && readFileSync(`/proc/${running.pid}/environ`, 'utf8').split('\0').includes('VITEST=true'))
  await lab('down')

const missing =
  missingForLab() ??
  missingForArtifacts() ??
  ((await callDaemon(ARTIFACT_CACHE, 'status')) === undefined ? undefined : 'a lab is up here, and is left alone')

async function lab(...parameters: readonly string[]): Promise<{ readonly exit: number; readonly said: string }> {
  return promisify(execFile)(process.execPath, ['lab/main.ts', ...parameters]).then(
    ({ stdout }) => ({ exit: 0, said: stdout }),
    (error: unknown) => {
      const { code, stdout, stderr } = error as {
        readonly code: number
        readonly stdout: string
        readonly stderr: string
      }
      return { exit: code, said: stdout + stderr }
    },
  )
}

describe('npm run lab', skipWithout(missing), () => {
  afterAll(() => lab('down'))

  test('machines outlive the command, more can be added, and their disks survive a power loss', async () => {
    expect(await lab('ssh', 'n-1')).toEqual({ exit: 1, said: 'the lab is not running\n' })
    const first = await lab('up', '1')
    expect([first.exit, first.said]).toEqual([
      0,
      expect.stringMatching(/^n-1  on   admin@198\.18\.\d+\.11  ssh-ed25519 /m),
    ])
    const files = /http:\S+\/site\/pkgs\.k8s\.io/.exec(first.said)?.[0]
    const key = await lab(
      'ssh',
      'n-1',
      `python3 -c 'import urllib.request as u; print(u.urlopen("${files}/core:/stable:/v1.36/deb/Release.key").read()[:36].decode())'`,
    )
    expect(key).toEqual({ exit: 0, said: '-----BEGIN PGP PUBLIC KEY BLOCK-----\n' })

    expect(
      await lab('ssh', 'n-1', 'cloud-init status --wait > /dev/null; echo kept > file; sync; sudo id -un'),
    ).toEqual({
      exit: 0,
      said: 'root\n',
    })
    expect((await lab('crash', 'n-1')).exit).toBe(0)
    expect((await lab('status')).said).toMatch(/^n-1  off /m)
    expect((await lab('up', '2')).said).toMatch(/^n-2  on /m)
    expect((await lab('on', 'n-1')).exit).toBe(0)
    await expect
      .poll(() => lab('ssh', 'n-1', 'cat file'), { timeout: 60_000, interval: 1_000 })
      .toEqual({ exit: 0, said: 'kept\n' })
    expect((await lab('console', 'n-1')).exit).toBe(0)
    expect(await lab('crash', 'n-7')).toEqual({ exit: 1, said: 'unknown machine n-7\n' })
  })

  test('down leaves nothing', async () => {
    const bridge = ((await callDaemon(ARTIFACT_CACHE, 'status')) as { readonly bridge: string }).bridge
    expect((await lab('down')).exit).toBe(0)
    const { stdout } = await promisify(execFile)('ip', ['-brief', 'link'])
    expect(stdout).not.toMatch(new RegExp(`^${bridge}`, 'm'))
    expect(await lab('down')).toEqual({ exit: 0, said: 'the lab is not running\n' })
  })
})
