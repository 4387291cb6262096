import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { simGithub } from '../../../sim/github/server.ts'
import { simWorld } from '../../../sim/lan-world/world.ts'
import { GUIDE_TOKEN } from '../../../sim/proxmox/guide-token.ts'
import { STARTER, starterCluster } from '../../../templates/starters/cluster.ts'
import { recoveryStory } from '../../support/recovery-story.ts'

const MIRROR = 'http://10.4.0.5'
const WORKERS = / {4}- name: w-\{1\.\.2\}[\s\S]*?disk: 60GiB\n/

test('slipway up manages a running cluster again from a backup that is older than a rotation and a join', async () => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'slipway-story-')))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  await using forge = await simGithub()
  await using world = await simWorld({ speed: 200, workSpeed: 2_000, seed: 7, proxmox: { tokens: [GUIDE_TOKEN] } })
  const kubectl = async (...argv: readonly string[]): Promise<string> => {
    const { stdout, stderr, exit } = await world.kube.clusterAt('10.4.0.11:6443')!.kubectl(argv, '')
    if (exit !== 0) throw new Error(stderr)
    return stdout
  }
  const starter = starterCluster(STARTER).replace('engine: flux }', 'engine: flux, secrets: { sops: true } }')
  await recoveryStory(
    {
      directory,
      forge,
      proxmox: world.proxmox,
      proxy: world.lan.socksUrl,
      allow: { hosts: ['10.4.0.0/24'], mirrors: [MIRROR] },
      spec: (workers) =>
        `${starter.replace(WORKERS, (block) => (workers === 0 ? '' : block.replace('1..2', `1..${workers}`)))}  mirrors: { manifests: { 'https://github.com': '${MIRROR}/github.com' } }\n`,
      kubectl,
      async hostState(name) {
        const { stdout } = await world.hosts.runAsRoot(
          name,
          'find /etc /var/lib/slipway -type f | sort | xargs sha256sum',
        )
        if (!stdout.includes('/var/lib/slipway/fence')) throw new Error(`cannot list the files of ${name}`)
        // A backup's snapshot is a temporary file.
        return [stdout, ...world.hosts.mutations(name).filter((one) => !one.startsWith('etcdctl snapshot'))].join('\n')
      },
      diagnostics: () => kubectl('get', 'nodes'),
    },
    (line) => console.log(line),
  )
  expect((await kubectl('get', 'nodes', '-o', 'name')).trim()).toBe('node/cp-1\nnode/w-1\nnode/w-2')
})
