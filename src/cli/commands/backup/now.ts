import { recipientProblems } from '../../../../runner/agent/verification/backup-policy.ts'
import { backupCluster } from '../../../../runner/backup/backup-cluster.ts'
import { mebibytes } from '../../../../runner/backup/backup-directory.ts'
import { LONG_COPY_TIMEOUT_MS, tryCopyBackups } from '../../../../runner/backup/copy-backups.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { repositoryOfBuilt } from '../../../../runner/state/stored-clusters.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { needRunnerConfig } from '../../workspace/runner-file.ts'

export const backupNow: CommandSpec<Readonly<Record<string, never>>> = {
  arguments: '<cluster>',
  argumentText: 'name of the cluster',
  details:
    'Runs where the cluster was made: on the runner, or where `slipway apply` ran. The runner does the same by itself at the times that `backup.etcd.schedule` names. Only the people behind `backup.etcd.recipients` can open the file. With `backup.etcd.s3` it is copied there as well; a bucket that cannot take it is named, and gets it with the next one.',
  output: '{ cluster: string, file: string, backup: BackupRecord }',
  exits: { 0: 'taken and verified', 1: 'a problem' },
  async run({ names, globals, terminal, say, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, names[0] ?? '')
    const config = await needRunnerConfig(workspace.copy.root, globals, terminal)
    const [refused] = recipientProblems(spec, config)
    if (refused !== undefined) throw refused
    const { withLan } = await import('../../../../runner/workflows/lan-session.ts')
    const repository = repositoryOfBuilt(fileKeystore(config.state), spec)
    return withLan(config, spec, { fence: 0, repository }, async (lan) => {
      const record = await backupCluster(lan, 'by hand', terminal.interrupted)
      const file = lan.backups.path(record)
      say(
        `✔ ${file}\n  ${mebibytes(record.snapshotBytes)} at revision ${record.revision}, sealed to ${record.recipients.length === 1 ? 'one recipient' : `${record.recipients.length} recipients`}\n\nNext: copy it to another machine; this one may be lost too.\n`,
      )
      json({ cluster: spec.name, file, backup: record })
      const tell = (text: string): void => say(`! ${text}\n`)
      const copied = await tryCopyBackups(lan, tell, terminal.interrupted, LONG_COPY_TIMEOUT_MS)
      for (const one of copied) say(`✔ ${one.file} copied to ${spec.backup?.etcd.s3?.bucket ?? ''}\n`)
      return 0
    })
  },
}
