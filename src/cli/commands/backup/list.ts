import { bucketAddress } from '../../../../runner/agent/verification/backup-policy.ts'
import {
  type BackupDirectory,
  fileBackups,
  invalidRecords,
  mebibytes,
} from '../../../../runner/backup/backup-directory.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import type { BackupBucket } from '../../../core/spec/cluster-spec.ts'
import { repositoriesOf } from '../../../../runner/state/stored-clusters.ts'
import { openWorkspace, readClusters } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { needRunnerConfig } from '../../workspace/runner-file.ts'
import { table } from '../../output/table.ts'

export const backupList: CommandSpec<Readonly<Record<string, never>>> = {
  arguments: '[cluster...]',
  argumentText: 'names of clusters; all of the repository when none is given',
  output: '{ clusters: { cluster: string, folder: string, backups: BackupRecord[] }[] }',
  exits: { 0: 'shown', 1: 'a problem' },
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
    if (kept.length === 0) say('No backup is kept here yet: slipway backup now CLUSTER\n')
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
  return `${cluster}, in ${folder.directory}\n${table([['taken', 'why', 'Kubernetes', 'size', 'file'], ...rows])}  the newest can be opened by ${recipients.join(', ')}\n${bucket === undefined ? '' : missingIn(bucket, folder)}`
}

/** A copy that failed is told in the log of the runner alone. */
function missingIn(bucket: BackupBucket, folder: BackupDirectory): string {
  const where = bucketAddress(bucket)
  const all = folder.list()
  const missing = all.filter(({ copiedTo }) => copiedTo !== where).length
  return missing === 0 ? `  all are in ${where}\n` : `  ${missing} of ${all.length} are not in ${where}\n`
}
