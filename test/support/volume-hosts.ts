import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createDialer } from '../../runner/clients/dial.ts'
import { sshRemote } from '../../runner/clients/ssh-remote.ts'
import { sudoWith } from '../../runner/clients/ssh/sudo.ts'
import type { SshTarget } from '../../src/core/model/steps/host.ts'
import { newSshKey } from '../../src/secrets/ssh-key.ts'
import { program } from '../integration/programs/program.ts'

const PASSWORD = 'for-sudo'

/**
 * The hosts `w-1` and `w-2`: real sshd, each in a mount namespace with a `/var/lib` of its own. Needs root.
 * @param user - Any but root exists only in those namespaces, and needs a password for sudo.
 */
export async function volumeHosts(user = 'root') {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'slipway-move-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  chmodSync(folder, 0o755)
  const write = (name: string, text: string, mode = 0o644): string => {
    writeFileSync(join(folder, name), text)
    chmodSync(join(folder, name), mode)
    return join(folder, name)
  }
  mkdirSync('/run/sshd', { recursive: true, mode: 0o755 })
  const site = await newSshKey('runner')
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'host')])
  const key = readFileSync(join(folder, 'host.pub'), 'utf8').split(' ').slice(0, 2).join(' ')
  const settings = [
    `HostKey ${join(folder, 'host')}`,
    `AuthorizedKeysCommand /bin/cat ${write('authorized_keys', `${site.publicKey}\n`)}`,
    'AuthorizedKeysCommandUser root',
    'AuthorizedKeysFile none',
    'StrictModes no',
    'UsePAM no',
    'PidFile none',
    `SetEnv HOME=${folder}`,
  ]
  const config = write('config', `${settings.join('\n')}\n`)
  const hash = execFileSync('perl', ['-e', `print crypt "${PASSWORD}", '$6$salt'`], { encoding: 'utf8' })
  const account = {
    passwd: `root:x:0:0::/:/bin/bash\nsshd:x:99:99::/:/bin/false\nadmin:x:4242:4242::/:/bin/bash\n`,
    shadow: `root:*:1::::::\nadmin:${hash}:1::::::\n`,
    sudoers: 'Defaults !fqdn\nadmin ALL=(ALL) ALL\n',
    fstab: '',
  }
  const mounts = Object.entries(account).map(
    ([name, text]) => `mount --bind ${write(name, text, name === 'sudoers' ? 0o440 : 0o644)} /etc/${name}`,
  )

  const ports = new Map<string, number>()
  const children: ChildProcess[] = []
  for (const node of ['w-1', 'w-2']) {
    mkdirSync(join(folder, node))
    const script = [
      ...mounts,
      `mount --rbind ${join(folder, node)} /var/lib`,
      `exec ${program('sshd')} -i -f ${config}`,
    ]
    // sshd gets the socket itself, so that no byte passes through this process twice.
    const server = createServer({ pauseOnConnect: true }, (socket) => {
      children.push(
        spawn('unshare', ['--mount', 'sh', '-ec', script.join('\n')], { stdio: [socket, socket, 'ignore'] }),
      )
      socket.destroy()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    stack.defer(() => void server.close())
    ports.set(node, (server.address() as AddressInfo).port)
  }
  stack.defer(() => children.forEach((child) => child.kill('SIGKILL')))
  const elevate = sudoWith([{ hosts: ['127.0.0.1'], passwordFile: write('password', `${PASSWORD}\n`, 0o600) }])
  const identity = { site: async () => site, hostKey: () => undefined, hostKeyFile: () => '' }
  const remote = sshRemote(createDialer(), identity, elevate)
  stack.defer(() => remote.close())
  const targetOf = (machine: string): SshTarget => ({
    machine,
    address: '127.0.0.1',
    port: ports.get(machine) ?? 0,
    user,
    hostKey: { from: 'spec', key },
  })
  return Object.assign(stack.move(), {
    remote,
    targetOf,
    folder,
    identityFile: write('identity', site.privateKey, 0o600),
    /** Where a host's path below `/var/lib` is for this process. */
    local: (node: string, path: string): string => join(folder, node, path.replace('/var/lib/', '')),
  })
}
