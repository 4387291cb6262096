import {
  type BackupDirectory,
  bucketAddress,
  fileBackups,
  fileKeystore,
  invalidRecords,
  mebibytes,
  repositoriesOf,
} from '../../../../runner/index.ts'
import type { BackupBucket } from '../../../core/spec/cluster-spec.ts'
import { openWorkspace, readClusters } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { needRunnerConfig } from '../../workspace/runner-file.ts'
import { table } from '../../output/table.ts'

export const backupList: CommandSpec<Readonly<Record<string, never>>> = {
  arguments: '[cluster...]',
  argumentText: 'Cluster names (default: all clusters in the repository)',
  output: '{ clusters: { cluster: string, folder: string, backups: BackupRecord[] }[] }',
  exits: { 0: 'success', 1: 'error' },
  async run({ names, globals, terminal, say, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const clusters = await readClusters(workspace, names)
    const keys = fileKeystore((await needRunnerConfig(workspace.copy.root, globals, terminal)).state)
    const kept = clusters.flatMap(({ cluster, spec }) =>
      repositoriesOf(keys).flatMap((repository) => {
        const folder = fileBackups(keys, repository, cluster)
        for (const file of invalidRecords(folder))
          terminal.err(`warning: ${file} is not a valid backup record, so its archive is neither listed nor pruned\n`)
        return folder.list().length === 0 ? [] : [{ cluster, folder, bucket: spec?.backup?.etcd.s3 }]
      }),
    )
    if (kept.length === 0) say('No backups on this machine yet. Create one with: slipway backup now CLUSTER\n')
    for (const one of kept) say(listing(one))
    json({
      clusters: kept.map(({ cluster, folder }) => ({ cluster, folder: folder.directory, backups: folder.list() })),
    })
    return 0
  },
}

interface Kept {
  readonly cluster: string
  readonly folder: BackupDirectory
  readonly bucket: BackupBucket | undefined
}

function listing({ cluster, folder, bucket }: Kept): string {
  const rows = folder
    .list()
    .map(({ takenAt, reason, kubernetesVersion, bytes, file }) => [
      takenAt,
      reason,
      kubernetesVersion,
      mebibytes(bytes),
      file,
    ])
  const recipients = folder.list()[0]?.recipients ?? []
  return `${cluster}, in ${folder.directory}\n${table([['taken', 'reason', 'Kubernetes', 'size', 'file'], ...rows])}  the newest is encrypted to ${recipients.join(', ')}\n${bucket === undefined ? '' : missingIn(bucket, folder)}`
}

/** Reports copies missing from the bucket, because a failed copy otherwise shows only in the runner's log. */
function missingIn(bucket: BackupBucket, folder: BackupDirectory): string {
  const where = bucketAddress(bucket)
  const all = folder.list()
  const missing = all.filter(({ copiedTo }) => copiedTo !== where).length
  return missing === 0 ? `  all are in ${where}\n` : `  ${missing} of ${all.length} are not in ${where}\n`
}
