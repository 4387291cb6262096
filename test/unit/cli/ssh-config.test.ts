import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { parse } from 'yaml'
import { slipway, temporaryRepository } from './console.ts'

const key = (last: string) => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VV${last}`

/** ssh ignores $HOME, so a wrapper gives the real one this configuration. */
function configured() {
  const repository = temporaryRepository('git@github.com:ada/homelab.git')
  const { folder } = repository
  const ssh = execFileSync('sh', ['-c', 'command -v ssh'], { encoding: 'utf8' }).trim()
  const files = {
    config: `Include ${folder}/included
Host Rack_1
  HostName 192.0.2.12
  HostKeyAlias rack
  ProxyJump ada@bastion.example
Match originalhost shelf user grace
  Port 2200
Host six
  HostName 2001:db8::1
Host new
  HostName 192.0.2.14
Host forgetful
  UserKnownHostsFile /dev/null
Host *
  UserKnownHostsFile ${folder}/absent ${folder}/known
`,
    included: 'Host shelf\n  HostName 192.0.2.11\n  User ada\n',
    known: `192.0.2.11 ${key('h')}\n[192.0.2.11]:2200 ${key('i')}\nrack ${key('j')}\n192.0.2.13 ${key('k')}
192.0.2.15 ${key('l')}\n@revoked * ${key('l')}\n`,
    'bin/ssh': `#!/bin/sh\n[ "$1" = -G ] && exec ${ssh} -F ${folder}/config "$@"\n`,
    'lab/hosts': '[kube_control_plane]\nshelf\n',
  }
  for (const name of ['bin', 'lab']) mkdirSync(join(folder, name))
  for (const [path, text] of Object.entries(files)) writeFileSync(join(folder, path), text, { mode: 0o700 })
  vi.stubEnv('PATH', `${folder}/bin:${process.env['PATH']}`)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    repository[Symbol.dispose]()
  })
  return {
    run: (...argv: string[]) => slipway(folder, argv),
    machines: (name = 'home') =>
      parse(readFileSync(join(folder, `clusters/${name}/cluster.yaml`), 'utf8')).spec.machines,
  }
}

test('init and node add write the address, user, port and key that ssh would use', async () => {
  const { run, machines } = configured()
  const { out } = await run('init', '--host', 'grace@shelf', 'root@Rack_1')
  expect(out).toMatch(/through ada@bastion\.example.*ssh\.jumpHost/)
  await run('node', 'add', 'home', 'plain', '--host', '192.0.2.13', '--facts', 'none')
  expect(machines()).toEqual([
    { name: 'cp-1', role: 'control-plane', host: '192.0.2.11', user: 'grace', port: 2200, hostKey: key('i') },
    { name: 'w-1', role: 'worker', host: '192.0.2.12', user: 'root', hostKey: key('j') },
    { name: 'plain', role: 'worker', host: '192.0.2.13', hostKey: key('k') },
  ])
})

test("the Kubespray import resolves an inventory's aliases", async () => {
  const { run, machines } = configured()
  await run('import', 'kubespray', 'lab')
  expect(machines('lab')).toMatchObject([{ name: 'shelf', host: '192.0.2.11', user: 'ada', hostKey: key('h') }])
})

test.each([
  ['six', 'cli.ssh-config'],
  ['ada@new', '192.0.2.14 (new in your SSH configuration)'],
  ['forgetful', 'discards host keys'],
  ['192.0.2.15', 'cli.host-key'],
])('init explains why it cannot use %s', async (host, text) => {
  expect(await configured().run('init', '--host', host)).toMatchObject({
    status: 1,
    err: expect.stringContaining(text),
  })
})
