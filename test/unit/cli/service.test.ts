import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fileKeystore, lockRunner } from '../../../runner/index.ts'
import { unitText } from '../../../src/cli/service/unit.ts'
import { slipway, temporaryRepository } from './console.ts'

/** Keeps each unit's state in a file beside itself. With a file named `crash`, a service exits at once. */
const SYSTEMCTL = `#!/bin/sh
cd "$(dirname "$0")"
case $1 in
  show) cat "$3.state" 2>/dev/null; exit 0 ;;
  enable) echo UnitFileState=enabled >> "$(basename "$2").state" ;;
  restart) [ -e crash ] || echo ActiveState=active >> "$2.state" ;;
esac
echo "$1" >> calls
`

/** A clone that is set up for `slipway up`, with stand-ins for systemctl and sudo. */
function machine() {
  const place = temporaryRepository()
  const path = (name: string): string => join(place.folder, name)
  for (const name of ['bin', 'units', '.slipway/app']) mkdirSync(path(name), { recursive: true })
  writeFileSync(path('bin/systemctl'), SYSTEMCTL, { mode: 0o755 })
  writeFileSync(path('bin/sudo'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
  writeFileSync(path('bin/calls'), '')
  writeFileSync(path('runner.yaml'), 'state: .slipway\nrepositories: [ada/homelab]\n', { mode: 0o600 })
  writeFileSync(path('.slipway/up.env'), 'SLIPWAY_GITLAB_URL=https://gitlab.com\nSLIPWAY_GITLAB_TOKEN=glpat-stored\n', {
    mode: 0o600,
  })
  const install = (argv: readonly string[], more = {}) =>
    slipway(place.folder, ['service', 'install', '--unit-directory', 'units', ...argv], {
      environment: { PATH: `${path('bin')}:/usr/bin:/bin`, ...more },
    })
  return {
    ...place,
    path,
    install,
    unit: path('units/slipway-up.service'),
    calls: () => readFileSync(path('bin/calls'), 'utf8').split('\n').filter(Boolean),
    problem: async (...argv: string[]) =>
      ((await install([...argv, '--json'])).json[0]?.['problems'] as object[] | undefined)?.[0],
  }
}

test('installs a unit that runs in place as the caller, holds no secret, and is not restarted by a second run', async () => {
  using place = machine()
  const first = await place.install(['up'], { SLIPWAY_GITLAB_TOKEN: 'glpat-shell' })
  expect(first).toMatchObject({ status: 0, err: expect.stringContaining('does not get SLIPWAY_GITLAB_TOKEN') })
  const text = readFileSync(place.unit, 'utf8')
  expect(text).toMatch(/^ExecStart=\/.*\/bin\/slipway\.js"? up$/m)
  expect(text).toContain(`User=${userInfo().username}\nWorkingDirectory=${place.folder}\n`)
  expect(text).toContain(`ReadWritePaths=${place.path('.slipway')}\n`)
  expect(text).not.toContain('glpat')
  expect((await place.install(['--json'])).json).toMatchObject([{ unit: 'slipway-up.service', changed: false }])
  expect(await place.install(['--print'])).toMatchObject({ out: text })
  expect(place.calls()).toEqual(['enable', 'restart'])
})

test('changes nothing if the service could not start or would replace another', async () => {
  using place = machine()
  expect(await place.problem('serve')).toMatchObject({ code: 'cli.option' })
  expect(await place.problem('runner')).toMatchObject({ code: 'runner.not-enrolled' })
  {
    using _ = lockRunner(fileKeystore(place.path('.slipway')))
    expect(await place.problem('up')).toMatchObject({ code: 'runner.busy' })
  }
  writeFileSync(place.path('bin/slipway-runner.service.state'), 'UnitFileState=enabled\n')
  expect(await place.problem('up')).toMatchObject({
    code: 'service.exists',
    remedy: expect.stringContaining('disable'),
  })
  writeFileSync(place.path('bin/systemctl'), '#!/bin/sh\necho System has not been booted with systemd >&2\nexit 1\n')
  expect(await place.problem('up')).toMatchObject({ code: 'service.no-systemd' })
  expect(existsSync(place.unit)).toBe(false)
  writeFileSync(place.unit, '[Service]\n')
  expect(await place.problem('up')).toMatchObject({
    code: 'service.exists',
    remedy: expect.stringContaining('--force'),
  })
  rmSync(place.path('.slipway/up.env'))
  expect(await place.problem('up', '--force')).toMatchObject({ code: 'app.settings' })
  expect([readFileSync(place.unit, 'utf8'), place.calls()]).toEqual(['[Service]\n', []])
})

test('reports a service that exits after its start', async () => {
  using place = machine()
  writeFileSync(place.path('bin/crash'), '')
  expect(await place.problem('up')).toMatchObject({ code: 'service.stopped' })
})

test('a path stays one path in the unit', () => {
  const directory = '/home/ada/100% "my" $HOME'
  const service = {
    kind: 'runner',
    user: 'ada',
    program: ['/usr/bin/node', `${directory}/slipway.js`],
    directory,
    configFile: `${directory}/runner.yaml`,
    state: '/var/lib/slipway',
    backupCopies: '/mnt/my nas',
    environment: {},
  } as const
  expect(unitText(service).split('\n')).toEqual(
    expect.arrayContaining([
      String.raw`ExecStart=/usr/bin/node "/home/ada/100%% \"my\" $$HOME/slipway.js" runner start`,
      'WorkingDirectory=/home/ada/100%% "my" $HOME',
      'ReadWritePaths=/var/lib/slipway "-/mnt/my nas"',
    ]),
  )
  expect(() => unitText({ ...service, state: '/a\nUser=root' })).toThrow('cannot hold')
})

test('a clone that belongs to another user is reported, unless the command needs only --config', async () => {
  using place = machine()
  // Git's own switch for testing this without root.
  vi.stubEnv('GIT_TEST_ASSUME_DIFFERENT_OWNER', '1')
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null')
  vi.stubEnv('GIT_CONFIG_NOSYSTEM', '1')
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const command of ['status', 'doctor', 'up'])
    expect((await slipway(place.folder, [command, '--json'])).json).toMatchObject([
      { problems: [{ code: 'git.ownership' }] },
    ])
  expect(await slipway(place.folder, ['--config', 'runner.yaml', 'logs', '--list'])).toMatchObject({ status: 0 })
})
