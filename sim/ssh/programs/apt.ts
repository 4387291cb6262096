import type { SimHost } from '../host.ts'
import { isPinned } from '../nvidia-packages.ts'
import type { Os } from '../os.ts'
import type { AvailablePackage, Source } from '../package.ts'
import { compareVersions, LOCK_FRONTEND, matchesVersion } from '../package.ts'
import { keyringAccepts, keyringExpired, repositoryAt, sourcesIn } from '../package-catalogue.ts'
import type { CommandResult } from '../script.ts'
import type { Call, Program } from '../program.ts'
import { err, out, parseFlags } from '../program.ts'

/** apt's durations on a small machine near a mirror. */
const UPDATE_MS = 1_500
const READ_LISTS_MS = 400
const INSTALL_PACKAGE_MS = 900
const DOWNLOAD_KB_PER_MS = 20
const LOCK_POLL_MS = 1_000
/** How long unattended-upgrades holds the lock in the `aptLock` fault. */
const FAULT_LOCK_MS = 30_000

const READING = 'Reading package lists...\n'
const BUILDING = 'Building dependency tree...\nReading state information...\n'

interface Candidate {
  readonly offered: AvailablePackage
  readonly source: Source
}

export function sourcesOf(host: SimHost): Source[] {
  const paths = [
    '/etc/apt/sources.list',
    ...host.disk.names('/etc/apt/sources.list.d').map((name) => `/etc/apt/sources.list.d/${name}`),
  ]
  return sourcesIn(
    paths.filter((path) => /\.(list|sources)$/.test(path)).map((path) => ({ path, text: host.disk.text(path) ?? '' })),
  )
}

/** apt's error if two sources list the same repository with different keys. It then reads no source at all. */
function conflictingKeys(host: SimHost): string | undefined {
  const keys = new Map<string, string>()
  for (const { uri, suite, signedBy = '' } of sourcesOf(host)) {
    const repository = `${uri.replace(/\/*$/, '/')} ${suite}`
    const first = keys.get(repository)
    if (first !== undefined && first !== '' && first !== signedBy)
      return `E: Conflicting values set for option Signed-By regarding source ${repository}: ${first} != ${signedBy}\n`
    keys.set(repository, signedBy)
  }
  return undefined
}

const listKey = (source: Source): string => `${source.uri} ${source.suite}`

/** All versions of a package in the fetched lists: pinned ones first, then newest first. */
export function candidates(host: SimHost, name: string): Candidate[] {
  const priority = ({ offered }: Candidate): number => Number(isPinned((pin) => isInstalled(host, pin), offered))
  return sourcesOf(host)
    .filter((source) => host.lists.has(listKey(source)))
    .flatMap((source) =>
      (repositoryAt(source.uri, source.suite)?.packages(host.spec.os) ?? [])
        .filter((offered) => offered.name === name)
        .map((offered) => ({ offered, source })),
    )
    .toSorted((a, b) => priority(b) - priority(a) || compareVersions(b.offered.version, a.offered.version))
}

const aptGet: Program = async (call) => {
  const { flags, values, rest } = parseFlags(call.argv, ['-o', '--option', '-c', '-t'])
  const [verb, ...names] = rest
  const yes =
    ['-y', '--yes', '--assume-yes'].some((flag) => flags.has(flag)) ||
    (values.get('-o') ?? []).includes('APT::Get::Assume-Yes=true')
  const options = new Map(
    [...(values.get('-o') ?? []), ...(values.get('--option') ?? [])].map(
      (each) => each.toLowerCase().split('=', 2) as [string, string],
    ),
  )
  const waitMs = Number(options.get('dpkg::lock::timeout') ?? '0') * 1_000
  const release = values.get('-t')?.[0]
  const asked: Asked = { names, yes, flags, ...(release === undefined ? {} : { release }) }
  const run = actions[verb ?? '']
  const conflict = conflictingKeys(call.host)
  if (conflict !== undefined) return err(`${conflict}E: The list of sources could not be read.\n`, 100)
  if (verb === undefined || verb === 'moo') return err('apt-get: no command given\n', 100)
  if (run === undefined) return err(`E: Invalid operation ${verb}\n`, 100)
  const simulated = flags.has('-s') || flags.has('--dry-run') || flags.has('--simulate')
  const needsLock = verb !== 'download' && verb !== 'changelog' && !simulated
  if (!needsLock) return run(call, { ...asked, simulated })
  const lock = await takeLock(call, verb, waitMs)
  if ('exit' in lock) return lock
  const answer = await run(call, { ...asked, simulated })
  return { ...answer, stdout: lock.waited + answer.stdout }
}

interface Asked {
  readonly names: readonly string[]
  readonly yes: boolean
  readonly flags: ReadonlySet<string>
  readonly simulated?: boolean
  /** The target release. Only patterns such as `/-security$/` are supported. */
  readonly release?: string
}

/** Acquires dpkg's lock, or reports its holder. */
async function takeLock(
  call: Call,
  verb: string,
  waitMs: number,
): Promise<{ readonly waited: string } | CommandResult> {
  const { host, login } = call
  if (login.uid !== 0) {
    const path = verb === 'update' ? '/var/lib/apt/lists/lock' : LOCK_FRONTEND
    const what =
      verb === 'update'
        ? `E: Unable to lock directory /var/lib/apt/lists/\n`
        : `E: Unable to acquire the dpkg frontend lock (${LOCK_FRONTEND}), are you root?\n`
    return err(`E: Could not open lock file ${path} - open (13: Permission denied)\n${what}`, 100)
  }
  if (host.world.faults.strikes('aptLock', `${call.name} ${call.argv.join(' ')}`))
    host.aptLock = { pid: host.nextPid(), program: 'unattended-upgr', untilMs: host.clock.now() + FAULT_LOCK_MS }
  let waited = ''
  let leftMs = waitMs
  while (host.aptLock !== undefined && host.aptLock.untilMs > host.clock.now()) {
    const { pid, program } = host.aptLock
    const holder = `Could not get lock ${LOCK_FRONTEND}. It is held by process ${pid} (${program})`
    if (leftMs <= 0)
      return err(
        `E: ${holder}\nE: Unable to acquire the dpkg frontend lock (${LOCK_FRONTEND}), is another process using it?\n`,
        100,
        waited,
      )
    waited += `Waiting for cache lock: ${holder}...\n`
    await host.clock.sleep(LOCK_POLL_MS)
    // A scaled clock does not advance timestamps, so subtract the wait from the holder's deadline.
    if (host.aptLock !== undefined) host.aptLock.untilMs -= LOCK_POLL_MS
    leftMs -= LOCK_POLL_MS
  }
  host.aptLock = undefined
  if (host.dpkgInterrupted && verb !== 'update')
    return err(
      "E: dpkg was interrupted, you must manually run 'sudo dpkg --configure -a' to correct the problem. \n",
      100,
    )
  return { waited }
}

/** How apt reports a source that it could not refresh. */
interface FetchFailure {
  readonly why: string
  readonly messages: string
  /** False if apt only warns, and exits 0. */
  readonly isError: boolean
}

/** As observed with apt 2.6.2: the old lists of a source that fails stay in use, and only some failures are errors. */
async function update({ host, argv }: Call): Promise<CommandResult> {
  await host.clock.work(UPDATE_MS)
  const isStrict = argv.some((word) => /^(--error-on|APT::Update::Error-Mode)=any$/i.test(word))
  const before = new Set(host.lists)
  let stdout = ''
  let stderr = ''
  let exit = 0
  host.lists.clear()
  for (const [index, source] of sourcesOf(host).entries()) {
    const hasLists = before.has(listKey(source))
    const failure = fetchFailure(host, source, hasLists, isStrict)
    if (failure === undefined || hasLists) host.lists.add(listKey(source))
    const item = `${index + 1} ${labelOf(source)} InRelease`
    stdout += failure === undefined ? `Get:${item} [151 kB]\n` : `Err:${item}\n  ${failure.why}\n`
    stderr += failure?.messages ?? ''
    if (failure?.isError === true) exit = 100
  }
  if (stderr.includes('Failed to fetch'))
    stderr += `${exit === 0 ? 'W' : 'E'}: Some index files failed to download. They have been ignored, or old ones used instead.\n`
  host.mutated('apt-get update')
  return { stdout: `${stdout}${READING}`, stderr, exit }
}

const labelOf = ({ uri, suite }: Source): string => `${uri.replace(/\/$/, '')} ${suite === '/' ? '' : suite}`

function fetchFailure(host: SimHost, source: Source, hasLists: boolean, isStrict: boolean): FetchFailure | undefined {
  const { uri, suite } = source
  const label = labelOf(source)
  const url = `${uri.replace(/\/$/, '')}/${suite.endsWith('/') ? '' : `dists/${suite}/`}InRelease`
  const error = (why: string, messages: string): FetchFailure => ({ why, messages, isError: true })
  const warning = (why: string, cause = ''): FetchFailure => ({
    why,
    messages: `${cause}${isStrict ? 'E' : 'W'}: Failed to fetch ${url}  ${why}\n`,
    isError: isStrict,
  })
  const unsigned = `E: The repository '${label} InRelease' is not signed.\n`
  if (host.unreachableArchives.has(uri)) return warning(`Temporary failure resolving '${new URL(uri).hostname}'`)
  if (uri.startsWith('file:'))
    return error(
      `File not found - ${uri.slice(5)}/./Release (2: No such file or directory)`,
      `E: The repository '${label} Release' does not have a Release file.\n`,
    )
  const repository = repositoryAt(uri, suite)
  if (repository === undefined) return error('403  Forbidden', `E: Failed to fetch ${url}  403  Forbidden\n${unsigned}`)
  if (source.trusted || keyFound(host, source)) return undefined
  const expired = keyringExpired(host.disk.text(source.signedBy ?? '') ?? '', repository)
  const [failed, why] =
    host.spec.os.version === '13'
      ? [
          'OpenPGP signature verification failed',
          `Sub-process /usr/bin/sqv returned an error code (1), error message is: ${expired ? `Signing key on ${repository.keyId} is bad:            The primary key is not live   because: Expired on 2026-12-29T00:00:00Z` : `Missing key ${repository.keyId}, which is needed to verify signature.`}`,
        ]
      : [
          'GPG error',
          expired
            ? `The following signatures were invalid: EXPKEYSIG ${repository.keyId} ${repository.key}`
            : `The following signatures couldn't be verified because the public key is not available: NO_PUBKEY ${repository.keyId}`,
        ]
  const cause = `${failed}: ${label} InRelease: ${why}\n`
  if (!hasLists) return error(why, `W: ${cause}${unsigned}`)
  return warning(
    why,
    `W: An error occurred during the signature verification. The repository is not updated and the previous index files will be used. ${cause}`,
  )
}

function keyFound(host: SimHost, source: Source): boolean {
  const repository = repositoryAt(source.uri, source.suite)
  if (repository === undefined) return false
  if (repository.key === 'distribution') return true
  const paths =
    source.signedBy === undefined
      ? host.disk.names('/etc/apt/trusted.gpg.d').map((name) => `/etc/apt/trusted.gpg.d/${name}`)
      : [source.signedBy]
  if (source.signedBy?.includes('-----BEGIN') === true) return true
  return paths.some((path) => {
    const file = host.disk.find(path)
    if (file === undefined || file.kind !== 'file' || (file.mode & 0o004) === 0) return false
    return keyringAccepts(file.data, path.endsWith('.asc'), repository)
  })
}

interface Choice {
  readonly candidate: Candidate
  readonly auto: boolean
}

/** Resolves an install, or returns apt's error. */
function choose(
  host: SimHost,
  names: readonly string[],
): { readonly chosen: Map<string, Choice>; readonly said: string } | CommandResult {
  const chosen = new Map<string, Choice>()
  let said = ''
  let missing = ''
  const add = (name: string, auto: boolean, version?: string): string | undefined => {
    const offers = candidates(host, name)
    if (offers.length === 0) {
      const installed = host.packages.get(name)
      if (installed !== undefined && installed.configOnly !== true && version === undefined) return undefined
      if (auto) return undefined
      return `E: Unable to locate package ${name}\n`
    }
    const candidate =
      version === undefined ? offers[0]! : offers.find(({ offered }) => matchesVersion(offered.version, version))
    if (candidate === undefined) {
      said += `Package ${name} is not available, but is referred to by another package.\nThis may mean that the package is missing, has been obsoleted, or\nis only available from another source\n\n`
      return `E: Version '${version}' for '${name}' was not found\n`
    }
    chosen.set(name, { candidate, auto })
    for (const depends of candidate.offered.depends)
      if (!chosen.has(depends) && !isInstalled(host, depends)) add(depends, true)
    return undefined
  }
  for (const word of names) {
    const [name, version] = word.split('=', 2) as [string, string | undefined]
    missing += add(name, false, version) ?? ''
  }
  return missing === '' ? { chosen, said } : err(missing, 100, `${READING}${BUILDING}${said}`)
}

export const isInstalled = (host: SimHost, name: string): boolean => {
  const found = host.packages.get(name)
  return found !== undefined && found.configOnly !== true
}

const block = (title: string, names: readonly string[]): string =>
  names.length === 0 ? '' : `${title}\n  ${names.toSorted().join(' ')}\n`

/** Upgrades installed packages, except held ones. New dependencies are not simulated. */
async function upgrade({ host }: Call, asked: Asked): Promise<CommandResult> {
  await host.clock.work(READ_LISTS_MS)
  const preferred = asked.release === undefined ? /$^/ : new RegExp(asked.release.slice(1, -1))
  if (asked.release !== undefined && !sourcesOf(host).some(({ suite }) => preferred.test(suite)))
    return err(
      `E: The value '${asked.release}' is invalid for APT::Default-Release as such a release is not available in the sources\n`,
      100,
    )
  const newer = [...host.packages.values()].flatMap(({ name, version, auto, held, configOnly }): Choice[] => {
    const all = candidates(host, name)
    const candidate = all.find(({ source }) => preferred.test(source.suite)) ?? all[0]
    if (candidate === undefined || held || configOnly === true) return []
    return compareVersions(candidate.offered.version, version) > 0 ? [{ candidate, auto }] : []
  })
  const names = newer.map(({ candidate }) => candidate.offered.name)
  const head = `${READING}${BUILDING}Calculating upgrade...\n${block('The following packages will be upgraded:', names)}${newer.length} upgraded, 0 newly installed, 0 to remove and 0 not upgraded.\n`
  if (asked.simulated === true) return out(head + simulation(host, newer, []))
  if (!asked.yes && newer.length > 0) return err('Abort.\n', 1, head)
  return carryOut(host, newer, [], head)
}

/** The output of a simulated (`-s`) run. */
function simulation(host: SimHost, chosen: readonly Choice[], removed: readonly string[]): string {
  const old = (name: string) => (isInstalled(host, name) ? ` [${host.packages.get(name)?.version}]` : '')
  const lines = chosen.map(({ candidate: { offered } }) => {
    const places = candidates(host, offered.name).filter((one) => one.offered.version === offered.version)
    const archives = places.map(({ source }) => archiveOf(source, host.spec.os)).join(', ')
    return { name: offered.name, version: `(${offered.version} ${archives} [amd64])` }
  })
  return [
    ...removed.map((name) => `Remv ${name}${old(name)}\n`),
    ...lines.map(({ name, version }) => `Inst ${name}${old(name)} ${version}\n`),
    ...lines.map(({ name, version }) => `Conf ${name} ${version}\n`),
  ].join('')
}

/** An archive name as apt prints it after a version: `Debian-Security:12/oldstable-security`. */
function archiveOf({ uri, suite }: Source, { id, version, codename }: Os): string {
  if (id === 'ubuntu') return `Ubuntu:${version}/${suite}`
  const name = suite.replace(codename, version === '13' ? 'stable' : 'oldstable')
  if (suite.endsWith('-security')) return `Debian-Security:${version}/${name}`
  return suite.startsWith(codename) ? `Debian:${version}.12/${name}` : uri
}

async function install(call: Call, asked: Asked): Promise<CommandResult> {
  const { host } = call
  const { flags } = asked
  await host.clock.work(READ_LISTS_MS)
  const removeMarked = asked.names.filter((name) => name.endsWith('-')).map((name) => name.slice(0, -1))
  const choice = choose(
    host,
    asked.names.filter((name) => !name.endsWith('-')),
  )
  if ('exit' in choice) return choice
  let said = ''
  const fresh: Choice[] = []
  const upgraded: Choice[] = []
  const downgraded: Choice[] = []
  for (const [name, each] of choice.chosen) {
    const installed = host.packages.get(name)
    const { version } = each.candidate.offered
    if (installed === undefined || installed.configOnly === true) {
      if (!flags.has('--only-upgrade')) fresh.push(each)
    } else if (installed.version === version) {
      said += each.auto ? '' : `${name} is already the newest version (${version}).\n`
      if (!each.auto) installed.auto = false
    } else if (compareVersions(version, installed.version) > 0) upgraded.push(each)
    // Only an explicit version or a pin of priority 1000 downgrades a package (apt_preferences(5)).
    else if (asked.names.includes(name) && !isPinned((pin) => isInstalled(host, pin), each.candidate.offered))
      said += `${name} is already the newest version (${installed.version}).\n`
    else downgraded.push(each)
  }
  const removed = withDependants(host, [
    ...removeMarked,
    ...[...fresh, ...upgraded].flatMap(({ candidate }) => candidate.offered.conflicts),
  ])
  const heldChanged = [
    ...[...upgraded, ...downgraded].map(({ candidate }) => candidate.offered.name),
    ...removed,
  ].filter((name) => host.packages.get(name)?.held === true)
  const extra = fresh.filter(({ auto }) => auto).map(({ candidate }) => candidate.offered.name)
  const stdout =
    `${READING}${BUILDING}${said}` +
    block('The following additional packages will be installed:', extra) +
    block('The following packages will be REMOVED:', removed) +
    block(
      'The following NEW packages will be installed:',
      fresh.map(({ candidate }) => candidate.offered.name),
    ) +
    block('The following held packages will be changed:', heldChanged) +
    block(
      'The following packages will be upgraded:',
      upgraded.map(({ candidate }) => candidate.offered.name),
    ) +
    block(
      'The following packages will be DOWNGRADED:',
      downgraded.map(({ candidate }) => candidate.offered.name),
    ) +
    `${upgraded.length} upgraded, ${fresh.length} newly installed, ${downgraded.length === 0 ? '' : `${downgraded.length} downgraded, `}${removed.length} to remove and 0 not upgraded.\n`
  const refusal = refuse(asked, heldChanged, downgraded.length > 0, fresh.length + upgraded.length + removed.length)
  if (refusal !== undefined) return err(refusal, refusal.startsWith('Abort') ? 1 : 100, stdout)
  const changed = [...fresh, ...upgraded, ...downgraded]
  if (asked.simulated === true) return out(stdout + simulation(host, changed, removed))
  return carryOut(host, changed, removed, stdout)
}

/** The installed packages among `names`, preceded by those that depend on them. */
function withDependants(host: SimHost, names: readonly string[]): string[] {
  const gone = names.filter((name) => isInstalled(host, name))
  const dependants = [...host.packages.keys()].filter(
    (name) =>
      isInstalled(host, name) &&
      !gone.includes(name) &&
      candidates(host, name)[0]?.offered.depends.some((depends) => gone.includes(depends)) === true,
  )
  return dependants.length === 0 ? gone : withDependants(host, [...dependants, ...gone])
}

function refuse(asked: Asked, held: readonly string[], downgrades: boolean, changes: number): string | undefined {
  const { flags } = asked
  const forced = flags.has('--force-yes')
  if (asked.yes && held.length > 0 && !flags.has('--allow-change-held-packages') && !forced)
    return 'E: Held packages were changed and -y was used without --allow-change-held-packages.\n'
  if (asked.yes && downgrades && !flags.has('--allow-downgrades') && !forced)
    return 'E: Packages were downgraded and -y was used without --allow-downgrades.\n'
  if (!asked.yes && changes > 0) return 'Abort.\n'
  return undefined
}

async function carryOut(
  host: SimHost,
  chosen: readonly Choice[],
  removed: readonly string[],
  head: string,
): Promise<CommandResult> {
  if (chosen.length === 0 && removed.length === 0) return out(head)
  const kb = chosen.reduce((sum, { candidate }) => sum + candidate.offered.kb, 0)
  const disk = chosen.reduce((sum, { candidate }) => sum + candidate.offered.installedKb, 0)
  const size = (amount: number): string => (amount >= 1000 ? `${(amount / 1000).toFixed(1)} MB` : `${amount} kB`)
  let stdout = head
  if (chosen.length > 0)
    stdout += `Need to get ${size(kb)} of archives.\nAfter this operation, ${size(disk)} of additional disk space will be used.\n`
  if (disk * 1024 > host.disk.freeBytes)
    return err(`E: You don't have enough free space in /var/cache/apt/archives/.\n`, 100, stdout)
  await host.clock.work(kb / DOWNLOAD_KB_PER_MS)
  chosen.forEach(({ candidate: { offered, source } }, n) => {
    stdout += `Get:${n + 1} ${source.uri} ${source.suite} ${offered.name} amd64 ${offered.version} [${size(offered.kb)}]\n`
  })
  // A power loss between here and the end leaves dpkg interrupted.
  host.dpkgInterrupted = true
  const power = host.powerSignal
  for (const name of removed) {
    remove(host, name, false)
    stdout += `Removing ${name} ...\n`
  }
  for (const { candidate, auto } of chosen) {
    await host.clock.work(INSTALL_PACKAGE_MS)
    if (power.aborted) return err('', 100, stdout)
    stdout += setUp(host, candidate.offered, auto)
  }
  host.dpkgInterrupted = false
  return { stdout, stderr: 'debconf: delaying package configuration, since apt-utils is not installed\n', exit: 0 }
}

/** Unpacks and configures a package: files, units, and what its maintainer scripts do. */
function setUp(host: SimHost, offered: AvailablePackage, auto: boolean): string {
  const before = host.packages.get(offered.name)
  const upgrade = before !== undefined && before.configOnly !== true
  const now = {
    name: offered.name,
    version: offered.version,
    held: before?.held ?? false,
    auto: upgrade ? before.auto : auto,
  }
  host.packages.set(offered.name, now)
  host.disk.freeBytes -= offered.installedKb * 1024
  for (const path of offered.programs) host.disk.program(path)
  for (const name of offered.units) {
    const exec = name === 'kubelet.service' ? '/usr/bin/kubelet' : undefined
    const at = host.addUnit(name, true, exec)
    host.disk.put(
      `/lib/systemd/system/${name}`,
      `[Unit]\nDescription=${name}\n[Service]\nExecStart=${at.exec}\n[Install]\nWantedBy=multi-user.target\n`,
    )
    if (!at.masked && (!at.active || upgrade) && name !== 'crio.service') host.startUnit(at)
    if (name === 'crio.service') at.enabled = upgrade && at.enabled
  }
  if (offered.name === 'containerd.io' && host.disk.find('/etc/containerd/config.toml') === undefined)
    host.disk.put(
      '/etc/containerd/config.toml',
      'disabled_plugins = ["cri"]\n\n#root = "/var/lib/containerd"\n#state = "/run/containerd"\n',
    )
  if (offered.name === 'containerd.io' || offered.name === 'containerd') {
    const at = host.unit('containerd')
    if (at !== undefined && !at.masked) host.startUnit(at)
  }
  if (offered.name === 'kubelet') {
    host.disk.put(
      '/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf',
      '[Service]\nEnvironment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"\nEnvironment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"\nEnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env\nEnvironmentFile=-/etc/default/kubelet\nExecStart=\nExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS\n',
    )
    host.disk.dir('/etc/kubernetes/manifests')
    host.disk.dir('/var/lib/kubelet')
    // The package leaves the unit disabled. kubeadm starts it, and an upgrade takes effect only after a restart.
    const at = host.unit('kubelet')
    if (at !== undefined && !upgrade) {
      at.enabled = false
      host.stopUnit(at)
    }
  }
  if (offered.name.startsWith('linux-image')) host.disk.put(`/boot/vmlinuz-${offered.version}`, '')
  host.mutated(`apt-get install ${offered.name}=${offered.version}`)
  const unpacked = upgrade
    ? `Unpacking ${offered.name} (${offered.version}) over (${before.version}) ...\n`
    : `Unpacking ${offered.name} (${offered.version}) ...\n`
  return `${upgrade ? '' : `Selecting previously unselected package ${offered.name}.\n`}Preparing to unpack .../${offered.name}_${offered.version}_amd64.deb ...\n${unpacked}Setting up ${offered.name} (${offered.version}) ...\n`
}

function remove(host: SimHost, name: string, purge: boolean): void {
  const offered = candidates(host, name)[0]?.offered
  for (const path of offered?.programs ?? []) host.disk.remove(path)
  for (const unitOf of offered?.units ?? []) {
    const at = host.units.get(unitOf)
    if (at !== undefined) host.stopUnit(at)
    host.units.delete(unitOf)
    host.disk.remove(`/lib/systemd/system/${unitOf}`)
  }
  const installed = host.packages.get(name)
  if (installed === undefined) return
  if (purge) {
    host.packages.delete(name)
    if (name === 'containerd.io') host.disk.remove('/etc/containerd/config.toml')
  } else installed.configOnly = true
  host.mutated(`apt-get remove ${name}`)
}

async function removeVerb(call: Call, asked: Asked, purge: boolean): Promise<CommandResult> {
  const { host } = call
  await host.clock.work(READ_LISTS_MS)
  const unknown = asked.names.filter((name) => !host.packages.has(name) && candidates(host, name).length === 0)
  if (unknown.length > 0)
    return err(unknown.map((name) => `E: Unable to locate package ${name}\n`).join(''), 100, `${READING}${BUILDING}`)
  const gone = asked.names.filter((name) => isInstalled(host, name) || (purge && host.packages.has(name)))
  const absent = asked.names
    .filter((name) => !gone.includes(name))
    .map((name) => `Package '${name}' is not installed, so not removed\n`)
  const held = gone.filter((name) => host.packages.get(name)?.held === true)
  const orphans = orphaned(host, gone)
  let stdout = `${READING}${BUILDING}${absent.join('')}`
  if (orphans.length > 0)
    stdout += `The following package${orphans.length === 1 ? ' was' : 's were'} automatically installed and ${orphans.length === 1 ? 'is' : 'are'} no longer required:\n  ${orphans.join(' ')}\nUse 'sudo apt autoremove' to remove ${orphans.length === 1 ? 'it' : 'them'}.\n`
  if (gone.length > 0)
    stdout += `The following packages will be REMOVED:\n  ${gone.map((name) => (purge ? `${name}*` : name)).join(' ')}\n`
  if (held.length > 0) stdout += `The following held packages will be changed:\n  ${held.join(' ')}\n`
  stdout += `0 upgraded, 0 newly installed, ${gone.length} to remove and 0 not upgraded.\n`
  const refusal = refuse(asked, held, false, gone.length)
  if (refusal !== undefined) return err(refusal, refusal.startsWith('Abort') ? 1 : 100, stdout)
  if (asked.simulated === true) return out(stdout)
  for (const name of gone) {
    await host.clock.work(INSTALL_PACKAGE_MS / 2)
    remove(host, name, purge)
    stdout += `Removing ${name} ...\n`
  }
  return out(stdout)
}

function orphaned(host: SimHost, gone: readonly string[]): string[] {
  const needed = [...host.packages.values()]
    .filter(({ name, configOnly }) => configOnly !== true && !gone.includes(name))
    .flatMap(({ name }) => candidates(host, name)[0]?.offered.depends ?? [])
  return gone
    .flatMap((name) => candidates(host, name)[0]?.offered.depends ?? [])
    .filter((name) => host.packages.get(name)?.auto === true && isInstalled(host, name) && !needed.includes(name))
}

const actions: Readonly<Record<string, (call: Call, asked: Asked) => Promise<CommandResult>>> = {
  update: (call) => update(call),
  install,
  remove: (call, asked) => removeVerb(call, asked, false),
  purge: (call, asked) => removeVerb(call, asked, true),
  autoremove: async () => out(`${READING}${BUILDING}0 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.\n`),
  upgrade,
  'dist-upgrade': upgrade,
  clean: async () => out(),
  autoclean: async () => out(READING),
  check: async () => out(`${READING}${BUILDING}`),
  download: async () => out(),
}

const aptCache: Program = ({ host, argv }) => {
  const [verb, ...names] = argv.filter((word) => !word.startsWith('-'))
  if (verb === 'pkgnames') {
    const offered = sourcesOf(host)
      .filter((source) => host.lists.has(listKey(source)))
      .flatMap(({ uri, suite }) => repositoryAt(uri, suite)?.packages(host.spec.os) ?? [])
    return out(
      [...new Set(offered.map(({ name }) => `${name}\n`))].filter((line) => line.startsWith(names[0] ?? '')).join(''),
    )
  }
  if (verb === 'madison')
    return out(
      names
        .flatMap((name) => candidates(host, name))
        .map(({ offered, source }) => `${offered.name} | ${offered.version} | ${placeOf(source)}\n`)
        .join(''),
    )
  if (verb === 'show') {
    const found = names.map((name) => candidates(host, name)[0]?.offered)
    const missing = names.filter((_, n) => found[n] === undefined)
    const stdout = found
      .filter((offered) => offered !== undefined)
      .map((offered) => `Package: ${offered.name}\nVersion: ${offered.version}\nArchitecture: amd64\n\n`)
      .join('')
    return { stdout, stderr: missing.length > 0 ? 'E: No packages found\n' : '', exit: missing.length > 0 ? 100 : 0 }
  }
  if (verb !== 'policy') return err(`E: Invalid operation ${verb}\n`, 100)
  let stdout = ''
  for (const name of names) {
    const offers = candidates(host, name)
    const installed = isInstalled(host, name) ? host.packages.get(name)!.version : undefined
    if (offers.length === 0 && installed === undefined) continue
    stdout += `${name}:\n  Installed: ${installed ?? '(none)'}\n  Candidate: ${offers[0]?.offered.version ?? installed ?? '(none)'}\n  Version table:\n`
    for (const { offered, source } of offers) {
      stdout += ` ${offered.version === installed ? '***' : '   '} ${offered.version} 500\n        500 ${placeOf(source)}\n`
      if (offered.version === installed) stdout += '        100 /var/lib/dpkg/status\n'
    }
    if (installed !== undefined && !offers.some(({ offered }) => offered.version === installed))
      stdout += ` *** ${installed} 100\n        100 /var/lib/dpkg/status\n`
  }
  return out(stdout)
}

function placeOf({ uri, suite, components }: Source): string {
  const flat = components.length === 0
  return `${uri} ${flat ? ` ${suite}`.replace(' /', '') : `${suite}/${components[0]} amd64`} Packages`
}

const aptMark: Program = ({ host, argv, login }) => {
  const [verb, ...names] = argv.filter((word) => !word.startsWith('-'))
  const all = [...host.packages.values()].filter(({ configOnly }) => configOnly !== true)
  const listed = (keep: (each: (typeof all)[number]) => boolean): CommandResult =>
    out(
      all
        .filter((each) => keep(each) && (names.length === 0 || names.includes(each.name)))
        .map(({ name }) => `${name}\n`)
        .toSorted()
        .join(''),
    )
  switch (verb ?? '') {
    case 'showhold':
      return listed(({ held }) => held)
    case 'showmanual':
      return listed(({ auto }) => !auto)
    case 'showauto':
      return listed(({ auto }) => auto)
    case 'hold':
    case 'unhold':
    case 'manual':
    case 'auto': {
      if (login.uid !== 0)
        return err(`E: Could not open lock file ${LOCK_FRONTEND} - open (13: Permission denied)\n`, 100)
      let stdout = ''
      for (const name of names) {
        const found = host.packages.get(name)
        if (found === undefined && candidates(host, name).length === 0)
          return err(`E: Unable to locate package ${name}\nE: No packages found\n`, 100, stdout)
        const hold = verb === 'hold'
        if (verb === 'manual' || verb === 'auto') {
          if (found !== undefined) found.auto = verb === 'auto'
          stdout += `${name} set to ${verb === 'auto' ? 'automatically' : 'manually'} installed.\n`
        } else if (found === undefined || found.held === hold)
          stdout += `${name} was already ${hold ? 'set on hold' : 'not on hold'}.\n`
        else {
          found.held = hold
          host.mutated(`apt-mark ${verb} ${name}`)
          stdout += hold ? `${name} set on hold.\n` : `Canceled hold on ${name}.\n`
        }
      }
      return out(stdout)
    }
    default:
      return err(`E: Invalid operation ${verb}\n`, 100)
  }
}

export const aptPrograms: Readonly<Record<string, Program>> = {
  'apt-get': aptGet,
  apt: aptGet,
  'apt-cache': aptCache,
  'apt-mark': aptMark,
  'apt-config': () => out(),
}
