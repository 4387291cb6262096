import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { DEBIAN_VERSIONS } from './debian-release.ts'
import { diskImage } from './disk-image.ts'
import { callDaemon, runDaemon, labPaths, MACHINE_KINDS, type LabStatus } from './daemon.ts'
import { missingForLab, missingForArtifacts, missingForVirtualMachines, missingPackages } from './requirements.ts'
import { rootFilesystem } from './root-filesystem.ts'
import { ALL_ARTIFACTS, UPSTREAM_DIFFERENCES, DEFAULT_ARTIFACTS } from './artifacts/catalog.ts'
import { KUBERNETES_VERSIONS, type KubernetesVersion } from './artifacts/kubernetes.ts'
import {
  artifactsRoot,
  ensureArtifacts,
  inBuildOrder,
  outdatedEntries,
  artifactId,
  artifactStates,
} from './artifacts/artifact.ts'

/** Cache of root file systems, packages and artifacts, shared with the tests. */
const CACHE_DIR = process.env['LAB_KEPT'] || '/var/tmp/debian-lab'
const POLL_INTERVAL_MS = 300

const USAGE = `npm run lab -- COMMAND

  needs [--install]        List missing prerequisites; --install installs them with apt-get
  build [NAME…]            Build the named artifacts, or the default set (one Kubernetes release,
                           the node artifacts and Flux) and the machine images
     [--all]               Build all artifacts
     [--list]              List the artifacts that are not built yet, without building them
  status                   Show machines, mirrors and artifacts
  up N [--kubernetes V,V]  Start N blank Debian machines and the mirrors; they run until \`down\`
     [--kind qemu]         Create new machines as virtual machines instead of containers
     [--debian 13]         Create new containers with Debian 13 instead of 12
  ssh NAME [COMMAND…]      Open a shell or run a command on a machine
  crash NAME               Cut a machine's power; its disk is preserved
  off NAME, on NAME        Shut down or start a machine
  console NAME             Print a machine's console output
  save NAME, restore NAME  Save or restore a snapshot of a virtual machine's memory and disk
  down                     Stop the lab and remove its machines
  clean                    Remove outdated artifacts from the cache

Kubernetes: ${KUBERNETES_VERSIONS.join(', ')}`

const COMMANDS: Readonly<Record<string, (parameters: readonly string[]) => Promise<number>>> = {
  needs,
  build,
  status,
  up,
  ssh,
  crash: (parameters) => controlMachine('crash', parameters),
  off: (parameters) => controlMachine('off', parameters),
  on: (parameters) => controlMachine('on', parameters),
  console: (parameters) => controlMachine('console', parameters),
  save: (parameters) => controlMachine('save', parameters),
  restore: (parameters) => controlMachine('restore', parameters),
  down,
  clean,
  // Started by `up`, in the background.
  keep: async (versions) => (await runDaemon(CACHE_DIR, versions.map(parseVersion)), 0),
}

async function needs([flag]: readonly string[]): Promise<number> {
  const packages = missingPackages()
  if (flag === '--install') {
    if (packages.lab.length + packages.virtualMachines.length > 0) aptGet('update')
    if (!install(packages.lab)) return 1
    install(packages.virtualMachines)
  }
  const missing = [missingForLab(), missingForArtifacts()].filter((line) => line !== undefined)
  for (const line of missing) console.log(line)
  if (missing.length === 0) console.log('all prerequisites are installed')
  const missingForQemu = missingForVirtualMachines()
  if (missingForQemu !== undefined) console.log(`without \`--kind qemu\`: ${missingForQemu}`)
  return missing.length === 0 ? 0 : 1
}

function install(packages: readonly string[]): boolean {
  return packages.length === 0 || aptGet('install', '-y', '--no-install-recommends', ...packages)
}

function aptGet(...parameters: readonly string[]): boolean {
  console.log(`apt-get ${parameters.join(' ')}`)
  return spawnSync('apt-get', parameters, { stdio: 'inherit' }).status === 0
}

async function build(parameters: readonly string[]): Promise<number> {
  const missing = missingForArtifacts()
  if (missing !== undefined) throw new Error(missing)
  const names = parameters.filter((one) => !one.startsWith('--'))
  const all = inBuildOrder(ALL_ARTIFACTS)
  const unknown = names.find((name) => !all.some((artifact) => [artifact.name, artifactId(artifact)].includes(name)))
  if (unknown !== undefined)
    throw new Error(`unknown artifact ${unknown}; choose from: ${all.map(artifactId).join(', ')}`)
  const selected =
    names.length > 0
      ? all.filter((artifact) => names.includes(artifact.name) || names.includes(artifactId(artifact)))
      : parameters.includes('--all')
        ? all
        : DEFAULT_ARTIFACTS
  if (parameters.includes('--list')) {
    for (const { artifact, state } of artifactStates(CACHE_DIR, inBuildOrder(selected)))
      if (state === 'missing') console.log(artifactId(artifact))
    return 0
  }
  const states = await ensureArtifacts(CACHE_DIR, selected, (line) => console.log(line))
  for (const { artifact, state, why } of states)
    console.log(`${artifactId(artifact)}: ${state}${why === undefined ? '' : `: ${why}`}`)
  if (names.length === 0 && missingForLab() === undefined) {
    for (const debian of DEBIAN_VERSIONS) console.log(`${await rootFilesystem(CACHE_DIR, debian)}: built`)
    if (missingForVirtualMachines() === undefined) console.log(`${(await diskImage(CACHE_DIR)).disk}: built`)
  }
  return states.every(({ state }) => state === 'built') ? 0 : 1
}

async function status(): Promise<number> {
  const lab = (await callDaemon(CACHE_DIR, 'status')) as LabStatus | undefined
  if (lab === undefined) console.log('the lab is not running')
  else printStatus(lab)
  console.log('\nartifacts:')
  for (const { artifact, state, why } of artifactStates(CACHE_DIR, inBuildOrder(ALL_ARTIFACTS)))
    console.log(`  ${artifactId(artifact).padEnd(34)} ${state}${why === undefined ? '' : `: ${why}`}`)
  console.log(`\ndifferences from upstream builds:\n  ${UPSTREAM_DIFFERENCES.join('\n  ')}`)
  return 0
}

async function up(parameters: readonly string[]): Promise<number> {
  const { count, kind, debian, versions } = parseUpArguments(parameters)
  const missing =
    missingForLab() ?? missingForArtifacts() ?? (kind === 'qemu' ? missingForVirtualMachines() : undefined)
  if (missing !== undefined) throw new Error(missing)
  const kubernetes = versions.split(',').map(parseVersion)
  if ((await callDaemon(CACHE_DIR, 'status')) === undefined) await startDaemon(kubernetes)
  printStatus((await callDaemon(CACHE_DIR, `up/${count}/${kind}/${debian}`)) as LabStatus)
  return 0
}

function parseUpArguments(parameters: readonly string[]) {
  try {
    const { values, positionals } = parseArgs({
      args: [...parameters],
      allowPositionals: true,
      options: {
        kubernetes: { type: 'string', default: KUBERNETES_VERSIONS[0] },
        kind: { type: 'string', default: MACHINE_KINDS[0] },
        debian: { type: 'string', default: '12' },
      },
    })
    const [count = '', ...more] = positionals
    const kind = MACHINE_KINDS.find((one) => one === values.kind)
    const debian = DEBIAN_VERSIONS.find((one) => one === values.debian && (kind !== 'qemu' || one === '12'))
    if (kind !== undefined && debian !== undefined && /^[1-9][0-9]?$/.test(count) && more.length === 0)
      return { count, kind, debian, versions: values.kubernetes }
  } catch {
    // Fall through to the usage message.
  }
  throw new Error(USAGE)
}

/** Starts the lab daemon and prints its log until it responds. */
async function startDaemon(kubernetes: readonly KubernetesVersion[]): Promise<void> {
  const { folder, log } = labPaths(CACHE_DIR)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const output = openSync(log, 'a')
  const keeper = spawn(process.execPath, [import.meta.filename, 'keep', ...kubernetes], {
    detached: true,
    stdio: ['ignore', output, output],
  })
  let ended = false
  keeper.once('exit', () => (ended = true))
  let shown = 0
  while ((await callDaemon(CACHE_DIR, 'status')) === undefined) {
    const text = existsSync(log) ? readFileSync(log, 'utf8') : ''
    process.stdout.write(text.slice(shown))
    shown = text.length
    if (ended) throw new Error('the lab could not be started')
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
  }
  keeper.unref()
}

function printStatus({ machines, files, registry, debian, pid }: LabStatus): void {
  for (const { name, state, user, address, hostKey } of machines)
    console.log(`${name}  ${state.padEnd(3)}  ${user}@${address}  ${hostKey}`)
  console.log(`\nmirrors (process ${pid}):`)
  console.log(`  ${debian}  Debian packages`)
  for (const host of ['pkgs.k8s.io', 'download.docker.com']) console.log(`  ${files}/${host}  https://${host}`)
  console.log(`  ${registry}  registry.k8s.io, ghcr.io, docker.io`)
}

async function ssh([name = '', ...command]: readonly string[]): Promise<number> {
  const lab = (await callDaemon(CACHE_DIR, 'status')) as LabStatus | undefined
  const machine = lab?.machines.find((one) => one.name === name)
  if (machine === undefined) throw new Error(lab === undefined ? 'the lab is not running' : `unknown machine ${name}`)
  const { key, knownHosts } = labPaths(CACHE_DIR)
  const settings = [`UserKnownHostsFile=${knownHosts}`, 'StrictHostKeyChecking=yes', 'IdentitiesOnly=yes']
  const { status: ended } = spawnSync(
    'ssh',
    [
      '-F',
      'none',
      '-i',
      key,
      ...settings.flatMap((one) => ['-o', one]),
      `${machine.user}@${machine.address}`,
      ...command,
    ],
    { stdio: 'inherit' },
  )
  return ended ?? 1
}

async function clean(): Promise<number> {
  for (const name of outdatedEntries(CACHE_DIR, ALL_ARTIFACTS)) {
    console.log(name)
    rmSync(join(artifactsRoot(CACHE_DIR), name), { recursive: true, force: true })
  }
  return 0
}

async function controlMachine(verb: string, [name]: readonly string[]): Promise<number> {
  if (name === undefined) throw new Error(`${verb} needs a machine name`)
  const answer = await callDaemon(CACHE_DIR, `${verb}/${name}`)
  if (answer === undefined) throw new Error('the lab is not running')
  if (typeof answer === 'string') console.log(answer)
  return 0
}

async function down(): Promise<number> {
  if ((await callDaemon(CACHE_DIR, 'down')) === undefined) {
    console.log('the lab is not running')
    return 0
  }
  const { folder } = labPaths(CACHE_DIR)
  while (existsSync(folder)) await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
  return 0
}

function parseVersion(version: string): KubernetesVersion {
  const found = KUBERNETES_VERSIONS.find((one) => one === version)
  if (found === undefined)
    throw new Error(`Kubernetes ${version} is not available; choose from: ${KUBERNETES_VERSIONS.join(', ')}`)
  return found
}

const [name = '', ...parameters] = process.argv.slice(2)
const command = parameters.includes('--help') && name !== 'ssh' ? undefined : COMMANDS[name]
if (command === undefined) {
  console.log(USAGE)
  process.exitCode = ['', 'help', '--help'].includes(name) || parameters.includes('--help') ? 0 : 2
} else {
  try {
    process.exitCode = await command(parameters)
  } catch (error) {
    console.error(error instanceof Error ? error.message : error)
    process.exitCode = 1
  }
}
