import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { appliedClusters } from '../../../../runner/agent/applied-clusters.ts'
import type { RunnerConfig } from '../../../../runner/config.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { newAgeKey } from '../../../../src/secrets/age.ts'

test('uses the last applied spec with the merged backup settings, until the cluster is destroyed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-applied-'))
  try {
    const keys = fileKeystore(folder)
    keys.write('clusters/77/home/kubeconfig', 'credentials outlive their cluster')
    const [{ recipient }, next] = [await newAgeKey(), await newAgeKey()]
    const fileOf = (lifecycle: string): string => `apiVersion: slipway.dev/v1alpha1
kind: Cluster
metadata: { name: home }
spec:
  lifecycle: ${lifecycle}
  kubernetes: { distribution: kubeadm, version: 1.36.3 }
  network: { pods: 10.244.0.0/16, services: 10.96.0.0/12, cni: { kind: flannel } }
  gitops: { engine: flux }
  backup: { etcd: { recipients: [${recipient}] } }
  machines:
    - { name: cp-1, role: control-plane, host: 10.4.0.11, user: debian, hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh }
`
    const files: Readonly<Record<string, string>> = {
      ['a'.repeat(40)]: fileOf('keep'),
      ['b'.repeat(40)]: fileOf('destroy'),
      // An earlier release may have accepted a spec that this one rejects.
      ['c'.repeat(40)]: fileOf('keep').replace('1.36.3', '1.12'),
      ['d'.repeat(40)]: fileOf('destroy').replace(recipient, next.recipient),
      ['e'.repeat(40)]: fileOf('keep').replace(/ {2}backup: .*\n/, ''),
    }
    const offer = {
      repository: '77',
      fullName: 'house/homelab',
      branch: 'main',
      sshUrl: 'ssh://git@git.example/house/homelab.git',
      knownHosts: [],
    }
    const broken = { ...offer, repository: '76', fullName: 'house/broken' }
    keys.write('clusters/76/lab/kubeconfig', 'of another cluster')
    keys.write('clusters/76/lab/applied-commit', `${'a'.repeat(40)}\n`)
    const warned: string[] = []
    let sealedTo: readonly string[] = []
    /** @param tip - The spec on the default branch. If absent, the remote is unreachable. */
    const due = async (commit: string, repositories = ['house/homelab'], tip?: string) => {
      keys.write('clusters/77/home/applied-commit', `${commit}\n`)
      const found = await appliedClusters({
        identity: { repositories: [broken, offer] },
        config: {
          repositories,
          clusters: ['home'],
          allow: { hosts: ['10.4.0.0/24'], steps: 'all', buckets: [], backupRecipients: [] },
        } as unknown as RunnerConfig,
        keys,
        mirror: (repository) => ({
          fetch: async () => {
            if (tip === undefined) throw new Error('no answer')
            return tip
          },
          readFile: async (at, path) => {
            if (path.endsWith('.yml')) return undefined
            if (repository === broken.repository) throw new Error('not a git repository')
            return files[at]
          },
        }),
        log: { info: () => undefined, warn: (text) => void warned.push(text), error: () => undefined },
      })
      sealedTo = found.flatMap(({ spec }) => spec.backup?.etcd.recipients ?? [])
      return found.map(({ repository, spec }) => `${repository}/${spec.name}`)
    }
    expect(await due('a'.repeat(40))).toEqual(['77/home'])
    expect(warned).toContainEqual(expect.stringContaining('lab in house/broken'))
    expect(await due('b'.repeat(40))).toEqual([])
    expect(await due('c'.repeat(40))).toEqual([])
    expect(warned.at(-1)).toContain('home is not backed up: its spec is invalid in this release: ')
    // A pull request that changes only `backup` produces no job.
    expect(await due('e'.repeat(40), ['house/homelab'], 'a'.repeat(40))).toEqual(['77/home'])
    expect(await due('a'.repeat(40), ['house/homelab'], 'e'.repeat(40))).toEqual([])
    expect(await due('a'.repeat(40), ['house/homelab'], 'd'.repeat(40))).toEqual(['77/home'])
    expect(sealedTo).toEqual([next.recipient])
    // Backups contain the runner's SSH key, so a runner with several repositories must list the allowed recipients.
    warned.length = 0
    expect(await due('a'.repeat(40), ['house/homelab', 'house/broken'])).toEqual([])
    expect(warned.join()).toContain('home is not backed up')
  } finally {
    rmSync(folder, { recursive: true })
  }
})
