import { resolve } from 'node:path'
import { openBackup } from '../../../../runner/backup/archive.ts'
import { fileStream, mebibytes } from '../../../../runner/backup/backup-directory.ts'
import { visible } from '../../../core/report/escape.ts'
import { readIdentityFile } from './identity-file.ts'
import type { CommandSpec } from '../../command.ts'

export const backupShow: CommandSpec<{ readonly identity?: string }> = {
  arguments: '<file>',
  argumentText: 'the sealed backup, …tar.age',
  options: [['--identity <file>', 'age identity of a recipient; `-` reads it from standard input']],
  details:
    'The file is an age file with a tar archive in it: `age -d -i KEY FILE | tar t` shows the same without Slipway.',
  output: '{ manifest: BackupManifest, files: string[] }',
  exits: { 0: 'whole', 1: 'a problem: it cannot be opened, or it was changed' },
  async run({ options, names, terminal, say, json }) {
    const identities = await readIdentityFile(options.identity, terminal)
    const file = resolve(terminal.folder, names[0] ?? '')
    const { manifest, files } = await openBackup(fileStream(file), identities, async (contents, snapshot) => {
      for await (const _part of snapshot);
      return { manifest: contents.manifest, files: Object.keys(contents.manifest.files) }
    })
    const { cluster, takenAt, reason, node, address, kubernetesVersion, repositoryUrl, datastore, snapshot } = manifest
    const keys = snapshot.keys === undefined ? '' : `, ${snapshot.keys} keys`
    say(
      [
        `${cluster}, ${takenAt}, ${reason}`,
        `  from        ${node} (${address}), Kubernetes ${kubernetesVersion}`,
        `  repository  ${repositoryUrl}`,
        `  ${datastore.padEnd(10)}  ${mebibytes(snapshot.bytes)}${keys}, revision ${snapshot.revision}`,
        `  files       ${files.length}: certificates, keys and manifests`,
        '✔ whole, as its manifest says',
        '',
      ]
        .map(visible)
        .join('\n'),
    )
    json({ manifest, files })
    return 0
  },
}
