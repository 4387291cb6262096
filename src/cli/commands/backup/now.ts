import {
  backupCluster,
  LONG_COPY_TIMEOUT_MS,
  mebibytes,
  recipientProblems,
  tryCopyBackups,
  withExistingCluster,
} from '../../../../runner/index.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import type { CommandSpec } from '../../command.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'

export const backupNow: CommandSpec<Readonly<Record<string, never>>> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  details:
    'Run this on the machine that created the cluster: the runner, or where `slipway apply` ran. The runner also takes backups on the schedule in `backup.etcd.schedule`. The file is encrypted to `backup.etcd.recipients`. It is also copied to the bucket in `backup.etcd.s3` and to `backups.copyTo` of `runner.yaml`, if they are set; a failed copy is reported and retried with the next backup.',
  output: '{ cluster: string, file: string, backup: BackupRecord }',
  exits: { 0: 'the backup was taken and verified', 1: 'error' },
  async run({ args, globals, terminal, print, json }) {
    const workspace = await openWorkspace(globals, terminal)
    const spec = builtSpec(await readCluster(workspace, args[0] ?? ''))
    const config = await requireRunnerConfig(workspace.copy.root, globals, terminal)
    const [refused] = recipientProblems(spec, config)
    if (refused !== undefined) throw refused
    return withExistingCluster(config, spec, async (lan) => {
      const record = await backupCluster(lan, 'by hand', terminal.interrupted)
      const file = lan.backups.path(record)
      print(
        `✔ ${file}\n  ${mebibytes(record.snapshotBytes)} at revision ${record.revision}, encrypted to ${record.recipients.length === 1 ? 'one recipient' : `${record.recipients.length} recipients`}\n`,
      )
      json({ cluster: spec.name, file, backup: record })
      const report = (text: string): void => print(`! ${text}\n`)
      const copied = await tryCopyBackups(lan, report, terminal.interrupted, LONG_COPY_TIMEOUT_MS)
      for (const one of copied) print(`✔ ${one.file} copied to ${spec.backup?.etcd.s3?.bucket ?? ''}\n`)
      if (spec.backup?.etcd.s3 === undefined && config.backups === undefined)
        print('\nNext: copy the backup to another machine, in case this one is lost.\n')
      return 0
    })
  },
}
