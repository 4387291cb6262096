import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { GUIDE_TOKEN } from '../../sim/proxmox/guide-token.ts'

/** Stands in for the commands of a Proxmox node. Like them, it fails to add what exists. */
const COMMAND = `#!/bin/bash
cd "$(dirname "$0")" || exit
add() { ! grep -qxF "$1" objects && echo "$1" >> objects; }
case "$(basename "$0") $*" in
  'pvesm status --content images') grep ' images$' storages ;;
  'pvesm status') cat storages ;;
  'pvesm set '*' --content '*) echo "$4" > "content-$2" ;;
  'pvesh get /storage/'*) echo "{\\"content\\":\\"$(cat "content-\${2##*/}")\\"}" ;;
  'pvesh get '*) grep -qxF "$2" objects ;;
  'pveum pool add '*) add "/pools/$3" ;;
  'pveum user add '*) add "/access/users/$3" ;;
  'pveum role add '*) add "/access/roles/$3" && echo "$5" > "role-$3" ;;
  'pveum role modify '*' --append 1') test -e "role-$3" ;;
  'pveum acl modify '*' --users slipway@pve --roles '*) echo "$3 $(cat "role-$7")" >> acl ;;
  'pveum user token add '*' --privsep 0 --output-format json')
    add "/access/users/$4/token/$5" && echo '{"full-tokenid":"${GUIDE_TOKEN.id}","info":{"privsep":"0"},"value":"${GUIDE_TOKEN.secret}"}' ;;
  'openssl x509 '*) echo "sha256 Fingerprint=$(cat fingerprint)" ;;
  *) exit 2 ;;
esac
`

/** The rows of `pvesm status`. An added last column marks the storages for VM disks. */
const INSTALLATIONS = {
  lvm: {
    images: 'local',
    storages: [
      'local dir active 9 0 9 0%',
      'small dir active 20 0 20 0% images',
      'local-lvm lvmthin active 90 10 80 11% images',
      'nas nfs inactive 900 0 900 0% images',
    ],
  },
  btrfs: {
    images: 'local-btrfs',
    storages: [
      'backups nfs active 900 0 900 0%',
      'local dir disabled 0 0 0 N/A',
      'local-btrfs btrfs active 90 10 80 11% images',
    ],
  },
}

/** Runs the script from the output of `slipway setup` on a stand-in node, whose state is kept in `directory`. */
export function runOnProxmoxNode(
  directory: string,
  setupOutput: string,
  fingerprint: string,
  installation: keyof typeof INSTALLATIONS = 'lvm',
) {
  const { images, storages } = INSTALLATIONS[installation]
  const content = `content-${images}`
  if (!existsSync(directory)) {
    mkdirSync(directory)
    for (const name of ['pvesm', 'pvesh', 'pveum', 'openssl'])
      writeFileSync(join(directory, name), COMMAND, { mode: 0o755 })
    for (const [name, text] of Object.entries({
      objects: '',
      [content]: 'iso,snippets',
      storages: `${storages.join('\n')}\n`,
      fingerprint,
    }))
      writeFileSync(join(directory, name), text)
  }
  const script = /^\($.*?^\)$/ms.exec(setupOutput)?.[0] ?? 'false'
  const env = { PATH: `${directory}${delimiter}${process.env['PATH']}` }
  const output = execFileSync('bash', [], { input: script, env, encoding: 'utf8' })
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8').trim()
  const acl = read('acl')
    .split('\n')
    .map((line) => line.split(' '))
  return {
    output,
    content: read(content),
    privileges: Object.fromEntries(acl.map(([path = '', ...granted]) => [path, granted])),
  }
}
