import { createHash } from 'node:crypto'
import type { SimHost } from '../host.ts'
import type { CommandResult } from '../script.ts'
import { err, out, parseFlags } from '../program.ts'

/** The simulated snapshot format: the cluster's state as text. */
interface Saved {
  readonly revision: number
  readonly objects: readonly (readonly [string, readonly unknown[]])[]
}

/**
 * `etcdutl` 3.6 on this host's files. A restore writes the snapshot's text in place of etcd's database, and a control
 * plane that starts on it continues from that state. @see https://etcd.io/docs/v3.6/op-guide/recovery/
 */
export function etcdutl(host: SimHost, argv: readonly string[]): CommandResult {
  const { rest, values } = parseFlags(argv, [
    '-w',
    '--write-out',
    '--data-dir',
    '--name',
    '--initial-cluster',
    '--initial-advertise-peer-urls',
    '--initial-cluster-token',
    '--bump-revision',
  ])
  const value = (name: string): string | undefined => values.get(name)?.[0]
  const path = rest[2] ?? ''
  switch (rest.slice(0, 2).join(' ')) {
    case 'snapshot status': {
      const saved = read(host, path)
      if (saved === undefined) return err(`Error: stat ${path}: no such file or directory\n`)
      if (saved === 'broken') return err('Error: snapshot file integrity check failed. invalid database\n')
      const text = host.disk.text(path) ?? ''
      const totalKey = saved.objects.reduce((sum, [, objects]) => sum + objects.length, 0)
      const hash = createHash('sha256').update(text).digest().readUInt32BE(0)
      return value('-w') === 'json' || value('--write-out') === 'json'
        ? out(
            `${JSON.stringify({ hash, revision: saved.revision, totalKey, totalSize: text.length, version: '3.6.0' })}\n`,
          )
        : out(`${hash.toString(16)}, ${saved.revision}, ${totalKey}, ${text.length} B, 3.6.0\n`)
    }
    case 'snapshot restore': {
      const saved = read(host, path)
      if (saved === undefined) return err(`Error: stat ${path}: no such file or directory\n`)
      if (saved === 'broken') return err('Error: snapshot file integrity check failed. invalid database\n')
      const folder = value('--data-dir') ?? `${value('--name') ?? 'default'}.etcd`
      if (host.disk.names(folder).length > 0) return err(`Error: data-dir "${folder}" not empty or could not be read\n`)
      const name = value('--name') ?? 'default'
      if (!(value('--initial-cluster') ?? 'default=http://localhost:2380').includes(`${name}=`))
        return err(`Error: couldn't find local name "${name}" in the initial cluster configuration\n`)
      host.disk.dir(`${folder}/member/wal`, 0o700)
      host.disk.put(`${folder}/member/snap/db`, host.disk.text(path) ?? '', 0o600)
      host.mutated(`etcdutl snapshot restore ${path}`)
      return { stdout: '', stderr: '2026-01-01T00:00:00Z\tinfo\tsnapshot/v3_snapshot.go\trestored snapshot\n', exit: 0 }
    }
    default:
      return rest[0] === 'version'
        ? out('etcdutl version: 3.6.8\nAPI version: 3.6\n')
        : err(`Error: unknown command "${rest.join(' ')}" for "etcdutl"\n`)
  }
}

function read(host: SimHost, path: string): Saved | 'broken' | undefined {
  const text = host.disk.text(path)
  if (text === undefined) return undefined
  try {
    const parsed = JSON.parse(text) as Partial<Saved>
    return typeof parsed.revision === 'number' && Array.isArray(parsed.objects) ? (parsed as Saved) : 'broken'
  } catch {
    return 'broken'
  }
}
