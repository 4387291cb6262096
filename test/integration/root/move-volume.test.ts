import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import type { Remote } from '../../../runner/clients/remote.ts'
import { differences, onHost } from '../../../runner/cluster/volumes/move/copy.ts'
import { listLeftovers } from '../../../runner/cluster/volumes/move/leftovers.ts'
import { volumeHosts } from '../../support/volume-hosts.ts'
import { moveCluster } from '../../unit/runner/volumes/move-cluster.ts'

/** Debian has no setfattr or setfacl by default. The ACL gives user 1234 read access. */
const ATTRIBUTES = String.raw`
  attribute() { perl -e 'syscall($ARGV[3] eq "x86_64" ? 189 : 6, $ARGV[0], $ARGV[1], $v = pack("H*", $ARGV[2]), length $v, 0) == 0 or die $!' "$@" "$(uname -m)"; }
  acl=0200000001000700ffffffff02000400d204000004000500ffffffff10000500ffffffff20000000ffffffff`
const FILES = String.raw`
  mkdir -p base/empty shared; head -c 5000000 /dev/urandom > base/table; echo one > small
  touch -- '--checkpoint=1' $'new\nline' $'\xff\\ "*' "$(printf 'n%.0s' {1..250})"
  ln small hard; ln -s /etc/passwd absolute; ln -s ../missing base/dangling; mkfifo fifo
  perl -MSocket -e 'socket(S, AF_UNIX, SOCK_STREAM, 0); bind(S, pack_sockaddr_un("socket"))'
  truncate -s 64M sparse; echo end >> sparse
  chown -hR 26:4242 .; chown 3000000 small; chmod 4750 base/table; chmod 2770 .
  touch shared/before; attribute small user.b 000aff; attribute small user.a ''; attribute . user.top 01
  attribute shared system.posix_acl_default $acl; attribute small system.posix_acl_access $acl
  attribute base/table security.capability 0100000200040000000000000000000000000000
  touch -d 2020-01-01 base .`

function shell(directory: string, script: string): string {
  return execFileSync('bash', ['-ec', `${ATTRIBUTES}\n${script}`], { cwd: directory, encoding: 'latin1' })
}

const listing = (directory: string): string =>
  shell(directory, String.raw`find . ! -type s -printf '%p %y %m %U %G %T@ %l\n' | sort`)

async function site(user?: string, files = 'echo one > small') {
  const hosts = await volumeHosts(user)
  const hooks = { afterCopy: (_staging: string): unknown => undefined }
  const pipe: Remote['pipe'] = async (from, to, options) => {
    await hosts.remote.pipe(from, to, options)
    hooks.afterCopy(hosts.local(to.target.machine, to.path))
  }
  const cluster = moveCluster({ targetOf: hosts.targetOf, remote: { ...hosts.remote, pipe } })
  const [source, copy] = [hosts.local('w-1', cluster.path), hosts.local('w-2', cluster.path)]
  mkdirSync(source, { recursive: true })
  shell(source, files)
  return Object.assign(hosts, { cluster, source, copy, hooks })
}

test('copies everything that a directory can hold, through sudo, and back without overwriting', async () => {
  await using hosts = await site('admin', FILES)
  const { cluster, source, copy } = hosts
  const before = listing(source)
  expect(await cluster.move()).toBe('done')
  expect([listing(source), listing(copy)]).toEqual([before, before])
  expect(readFileSync(join(copy, 'base/table')).equals(readFileSync(join(source, 'base/table')))).toBe(true)
  expect(statSync(join(copy, 'hard')).ino).toBe(statSync(join(copy, 'small')).ino)
  expect(statSync(join(copy, 'sparse')).blocks).toBeLessThan(100)
  expect(shell(copy, 'ls -ld small shared shared/before | cut -c11')).toBe('+\n \n+\n')

  writeFileSync(join(copy, 'small'), 'two\n')
  cluster.uncordon()
  expect(await cluster.move('w-2', 'w-1')).toBe('done')
  expect(readFileSync(join(source, 'hard'), 'utf8')).toBe('two\n')
  const aside = (await listLeftovers(cluster.kube)).find(({ node }) => node === 'w-1')!
  expect(listing(hosts.local('w-1', aside.path))).toBe(before)
})

test('the checksums notice every kind of difference', async () => {
  await using hosts = await site('root', 'echo one > small; cp -p small twin; ln -s a link; touch -h -d 2020-01-01 * .')
  const { cluster, source, copy } = hosts
  const host = (node: string) => ({ node, target: hosts.targetOf(node), mark: node })
  const { lan, name: volume, path } = cluster
  const request = { lan, context: cluster.cluster.context, volume, path, from: host('w-1'), to: host('w-2') }
  const changes = {
    true: [],
    'echo uno > small': ['contents'],
    'chown 1 .': ['metadata'],
    'chmod g+s small': ['metadata'],
    'ln -sfn b link': ['metadata'],
    'ln -f small twin': ['metadata'],
    'attribute small user.a 01': ['metadata'],
    'attribute . system.posix_acl_default $acl': ['metadata'],
  }
  mkdirSync(dirname(copy))
  for (const [change, expected] of Object.entries(changes)) {
    shell(source, `rm -rf ${copy}; cp -a . ${copy}; cd ${copy}; ${change}; touch -h -d 2020-01-01 * .`)
    expect({ change, found: await differences(request, 'checksum') }).toEqual({ change, found: expected })
  }
  await onHost(request, request.to, 'delete')
  expect([existsSync(source), existsSync(copy)]).toEqual([true, false])
})

test('a damaged copy, or a disk that is not mounted, leaves nothing on the destination', async () => {
  await using hosts = await site()
  const { cluster, source, copy, hooks } = hosts
  const before = listing(source)
  hooks.afterCopy = (staging) => writeFileSync(join(staging, 'small'), 'uno\n')
  await expect(cluster.move()).rejects.toMatchObject({ code: 'volume.copy-differs' })
  writeFileSync(join(hosts.folder, 'fstab'), `# disks\nLABEL=data ${dirname(cluster.path)} ext4 nofail 0 2\n`)
  await expect(cluster.move()).rejects.toMatchObject({ what: expect.stringContaining('is not mounted') })
  expect([listing(source), readdirSync(dirname(copy)), cluster.node()]).toEqual([before, [], 'w-1'])
})

test('finds a directory that both hosts see, and leaves it as it is', async () => {
  await using hosts = await site()
  const { cluster, source, copy } = hosts
  symlinkSync(dirname(source), dirname(copy))
  const before = [listing(source), statSync(source).ino]
  expect(await cluster.move()).toBe('done')
  expect([listing(source), statSync(source).ino]).toEqual(before)
  expect([readdirSync(dirname(source)).length, await listLeftovers(cluster.kube)]).toEqual([1, []])
})

test('a pipe reports the end that failed or stalled, and reads no faster than the receiver', async () => {
  await using hosts = await volumeHosts()
  let bytes = 0
  const pipe = (from: string, to: string, stallMs = 60_000) =>
    hosts.remote.pipe(
      { target: hosts.targetOf('w-1'), command: from, path: 'in' },
      { target: hosts.targetOf('w-2'), command: to, path: 'out' },
      { timeoutMs: 60_000, stallMs, onProgress: (sent) => (bytes = sent) },
    )
  await expect(pipe('cat /missing', 'tar -tf -')).rejects.toMatchObject({ code: 'ssh.file', where: 'w-1' })
  await expect(pipe('cat /dev/zero', 'dd of=/dev/full')).rejects.toMatchObject({ code: 'ssh.file', where: 'w-2' })
  await expect(pipe('cat /dev/zero', 'sleep 20', 500)).rejects.toMatchObject({ code: 'ssh.lost', retry: 'now' })
  expect(bytes).toBeLessThan(8 * 2 ** 20)
})
