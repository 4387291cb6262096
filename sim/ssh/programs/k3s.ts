import { X509Certificate } from 'node:crypto'
import { posix } from 'node:path'
import type { SimHost } from '../host.ts'
import { k3sCrictl } from '../k3s/kube-vip.ts'
import { isOption } from '../k3s/options.ts'
import { readSettings } from '../k3s/config.ts'
import { digestOf, verifyChecksum, parseDatastore, serializeDatastore, appendChecksum } from '../k3s/snapshot.ts'
import type { CommandResult } from '../script.ts'
import type { Call, Program } from '../program.ts'
import { err, out, parseFlags } from '../program.ts'
import { atServer } from './kubernetes.ts'

const SERVER = '/var/lib/rancher/k3s/server'
const SNAPSHOTS = `${SERVER}/db/snapshots`
const RESET_FLAG = `${SERVER}/db/reset-flag`
const fatal = (text: string): CommandResult => err(`time="1970-01-01T00:00:00Z" level=fatal msg="${text}"\n`)

/**
 * `k3s`, and `kubectl` if it is a link to `k3s`. The mirror's stub binary is one line that passes on its version and
 * the name it was called by: `@v1.36.4+k3s1 /usr/local/bin/k3s kubectl get nodes`.
 */
const k3s: Program = async (call) => {
  const { host, argv, login } = call
  const [at = '', called = '', ...rest] = argv
  const version = at.replace(/^@/, '')
  const [verb, ...words] = posix.basename(called) === 'kubectl' ? ['kubectl', ...rest] : rest
  if (verb === '--version' || verb === '-v') return out(`k3s version ${version} (00000000)\ngo version go1.26.8\n`)
  if (verb === 'kubectl' && words.includes('--server')) {
    const [kubeconfig = ''] = parseFlags(words, ['--kubeconfig']).values.get('--kubeconfig') ?? []
    if (host.disk.find(kubeconfig) === undefined) return err(`error: stat ${kubeconfig}: no such file or directory\n`)
    return atServer(call, words)
  }
  if (verb === 'kubectl') {
    const refused =
      'The connection to the server 127.0.0.1:6443 was refused - did you specify the right host or port?\n'
    if (host.disk.find('/etc/rancher/k3s/k3s.yaml') === undefined)
      return err(
        'time="1970-01-01T00:00:00Z" level=warning msg="Unable to read /etc/rancher/k3s/k3s.yaml, please start server with --write-kubeconfig-mode or --write-kubeconfig-group to modify kube config permissions"\n' +
          refused,
      )
    if (login.uid !== 0) return err('error: error loading config file "/etc/rancher/k3s/k3s.yaml": permission denied\n')
    if (host.unit('k3s')?.active !== true || host.node === undefined) return err(refused)
    if (adminCertificateExpired(host)) return err('error: You must be logged in to the server (Unauthorized)\n')
    return host.node.cluster.kubectl(words, Buffer.from(call.stdin, 'latin1').toString())
  }
  if (login.uid !== 0 && verb !== undefined) return fatal(`${verb} must be run as root`)
  if (verb === 'crictl') return k3sCrictl(host, words)
  if (verb === 'etcd-snapshot') return etcdSnapshot(host, words)
  if (verb === 'server' && words.includes('--cluster-reset')) return clusterReset(host, words, call.env)
  return err(`the simulator runs k3s ${verb ?? ''} through systemd only\n`)
}

/** True if this server's admin certificate has expired, so that authentication fails. */
function adminCertificateExpired(host: SimHost): boolean {
  const data = /client-certificate-data: (\S+)/.exec(host.disk.text('/etc/rancher/k3s/k3s.yaml') ?? '')?.[1] ?? ''
  return Date.parse(new X509Certificate(Buffer.from(data, 'base64')).validTo) < host.clock.now()
}

/**
 * The running server saves the snapshot to its snapshot directory. Requires embedded etcd. @see
 * https://docs.k3s.io/cli/etcd-snapshot
 */
function etcdSnapshot(host: SimHost, words: readonly string[]): CommandResult {
  const { rest, values } = parseFlags(words, ['--name', '--dir', '--etcd-snapshot-dir', '--data-dir'])
  const [verb, name = ''] = rest
  if (host.unit('k3s')?.active !== true || host.node === undefined)
    return fatal(
      'Error: see server log for details: Post https://127.0.0.1:6443/db/snapshot: connect: connection refused',
    )
  if (host.disk.names(`${SERVER}/db/etcd`).length === 0) return fatal('Error: etcd datastore disabled')
  const token = host.disk.text('/etc/rancher/k3s/token')?.trim() ?? ''
  const taken = `${values.get('--name')?.[0] ?? 'on-demand'}-${host.hostname}-${Math.floor(host.clock.now() / 1000)}`
  if (verb === 'save') {
    host.disk.put(`${SNAPSHOTS}/${taken}`, appendChecksum(serializeDatastore(host, token)), 0o600)
    host.mutated('k3s etcd-snapshot save')
    return { stdout: '', stderr: `time="1970-01-01T00:00:00Z" level=info msg="Snapshot ${taken} saved."\n`, exit: 0 }
  }
  if (verb !== 'delete') return err(`the simulator has no k3s etcd-snapshot ${verb ?? ''}\n`)
  if (host.disk.find(`${SNAPSHOTS}/${name}`) === undefined) return fatal(`Error: snapshot ${name} not found`)
  host.disk.remove(`${SNAPSHOTS}/${name}`)
  return out()
}

/**
 * `k3s server --cluster-reset`: exits once the datastore is ready for the service's next start. @see
 * https://docs.k3s.io/cli/etcd-snapshot#restoring-snapshots @see
 * https://github.com/k3s-io/k3s/blob/master/pkg/cli/server/server.go
 */
function clusterReset(host: SimHost, words: readonly string[], env: Call['env']): CommandResult {
  const wrong = words.find((word) => !isOption('server', word.replace(/^--/, '').replace(/=.*/, '')))
  if (wrong !== undefined) return fatal(`flag provided but not defined: ${wrong}`)
  const path = parseFlags(words, ['--cluster-reset-restore-path']).values.get('--cluster-reset-restore-path')?.[0] ?? ''
  if (host.unit('k3s')?.active === true)
    return fatal('cannot perform cluster-reset while server is running - please stop k3s and retry this operation')
  if (host.disk.find(RESET_FLAG) !== undefined)
    return fatal(
      `Managed etcd cluster membership was previously reset, please remove the cluster-reset flag and start k3s normally. If you need to perform another cluster reset, you must first manually delete the ${RESET_FLAG} file`,
    )
  const settings = readSettings(host, 'server')
  if (typeof settings === 'string') return fatal(settings)
  if (settings['server'] !== undefined)
    return fatal(
      'cannot perform cluster-reset while server URL is set - remove server from configuration before resetting',
    )
  // This check looks at `--token` only, not at `token-file`.
  const flag = settings['token']?.[0] ?? env['K3S_TOKEN'] ?? ''
  if (flag === '' && host.disk.find(`${SERVER}/token`) === undefined)
    return fatal(`${SERVER}/token does not exist, please pass --token to complete the restoration`)
  const file = host.disk.find(path)
  if (file === undefined)
    return fatal(`starting kubernetes: preparing server: etcd: snapshot path does not exist: ${path}`)
  const text = verifyChecksum(file.data)
  const saved = text === undefined ? undefined : parseDatastore(text)
  if (text === undefined || saved === undefined)
    return fatal('starting kubernetes: preparing server: snapshot restore: expected sha256 does not match')
  const token = host.disk.text(settings['token-file']?.[0] ?? '')?.trim() ?? flag
  if (saved.bootstrap.token !== digestOf(token))
    return fatal(
      'starting kubernetes: preparing server: bootstrap data already found and encrypted with different token',
    )
  host.node = undefined
  host.disk.put(`${SERVER}/db/etcd/restored`, text, 0o600)
  host.disk.put(RESET_FLAG, '', 0o600)
  host.disk.put(`${SERVER}/token`, `${token}\n`, 0o600)
  host.mutated('k3s server --cluster-reset')
  return {
    stdout: '',
    stderr:
      'time="1970-01-01T00:00:00Z" level=info msg="Managed etcd cluster membership has been reset, restart without --cluster-reset flag now. Backup and delete ${datadir}/server/db on each peer etcd server and rejoin the nodes"\n',
    exit: 0,
  }
}

/**
 * `sqlite3` on the datastore of a single-server K3s cluster, and on copies of it. @see https://www.sqlite.org/cli.html
 */
const sqlite3: Program = ({ host, argv, login }) => {
  const [file = '', statement = ''] = argv[0] === '-cmd' ? argv.slice(2) : argv
  const found = host.disk.find(file)
  if (login.uid !== 0 || found === undefined)
    return err(`Error: unable to open database "${file}": unable to open database file\n`)
  const live = file === `${SERVER}/db/state.db` && host.node?.controlPlane === true
  const text = live
    ? serializeDatastore(host, host.disk.text('/etc/rancher/k3s/token')?.trim() ?? '')
    : host.disk.text(file)!
  const saved = parseDatastore(text)
  if (saved === undefined) return err('Error: in prepare, file is not a database (26)\n')
  const into = /^VACUUM INTO '([^']+)'$/.exec(statement)?.[1]
  if (into !== undefined) {
    if (host.disk.find(into) !== undefined) return err('Runtime error near line 1: output file already exists\n')
    host.disk.put(into, text, 0o600)
    host.mutated('sqlite3 VACUUM INTO')
    return out()
  }
  if (statement === 'PRAGMA integrity_check') return out('ok\n')
  if (statement === 'SELECT MAX(id) FROM kine') return out(`${saved.revision}\n`)
  return err(`the simulator does not know this statement: ${statement}\n`)
}

export const k3sPrograms: Readonly<Record<string, Program>> = { k3s, sqlite3 }
