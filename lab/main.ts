import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { diskImage } from './disk-image.ts'
import { askKeeper, keepLab, labPlace, MACHINE_KINDS, type LabStatus } from './keeper.ts'
import { missingForLab, missingForSupplies, missingForVirtualMachines, missingPackages } from './requirements.ts'
import { rootFilesystem } from './root-filesystem.ts'
import { ALL_SUPPLIES, DEPARTURES, LEAST_SUPPLIES } from './supplies/catalogue.ts'
import { KUBERNETES_VERSIONS, type KubernetesVersion } from './supplies/kubernetes.ts'
import { ensureSupplies, inOrder, leftOver, supplyId, supplyStates } from './supplies/supply.ts'

/** Cache of root file systems, packages and artifacts, shared with the tests. */
const KEPT = process.env['LAB_KEPT'] ?? '/var/tmp/debian-lab'
const LOOK_AGAIN_MS = 300

const USAGE = `npm run lab -- COMMAND

  needs [--install]        what this machine lacks; with --install, shows and runs what installs it
  build [--all] [NAME…]    builds what a site serves: one Kubernetes, its node and Flux; with --all, everything;
                           and what machines start from; with --list, only names what is not there yet
  status                   machines, mirrors, and which supplies are there
  up N [--kubernetes V,V]  N blank Debian machines with a site's mirrors; they stay until \`down\`
     [--kind qemu]         new ones are virtual machines with kernels of their own, instead of containers
  ssh NAME [COMMAND…]      into a machine
  crash NAME               cuts its power; what it had written stays
  off NAME, on NAME        shuts it down, switches it on
  console NAME             what it said on its console
  save NAME, restore NAME  keeps the memory and disk of a virtual machine; goes back there in seconds
  down                     removes the machines and all that belongs to them
  clean                    removes what earlier versions of the lab have built

Kubernetes: ${KUBERNETES_VERSIONS.join(', ')}`

const COMMANDS: Readonly<Record<string, (parameters: readonly string[]) => Promise<number>>> = {
  needs,
  build,
  status,
  up,
  ssh,
  crash: (parameters) => tell('crash', parameters),
  off: (parameters) => tell('off', parameters),
  on: (parameters) => tell('on', parameters),
  console: (parameters) => tell('console', parameters),
  save: (parameters) => tell('save', parameters),
  restore: (parameters) => tell('restore', parameters),
  down,
  clean,
  // Started by `up`, in the background.
  keep: async (versions) => (await keepLab(KEPT, versions.map(known)), 0),
}

async function needs([flag]: readonly string[]): Promise<number> {
  const packages = missingPackages()
  if (flag === '--install') {
    if (packages.lab.length + packages.virtualMachines.length > 0) aptGet('update')
    if (!install(packages.lab)) return 1
    install(packages.virtualMachines)
  }
  const lacking = [missingForLab(), missingForSupplies()].filter((line) => line !== undefined)
  for (const line of lacking) console.log(line)
  if (lacking.length === 0) console.log('nothing is missing')
  const further = missingForVirtualMachines()
  if (further !== undefined) console.log(`without \`--kind qemu\`: ${further}`)
  return lacking.length === 0 ? 0 : 1
}

function install(packages: readonly string[]): boolean {
  return packages.length === 0 || aptGet('install', '-y', '--no-install-recommends', ...packages)
}

function aptGet(...parameters: readonly string[]): boolean {
  console.log(`apt-get ${parameters.join(' ')}`)
  return spawnSync('apt-get', parameters, { stdio: 'inherit' }).status === 0
}

async function build(parameters: readonly string[]): Promise<number> {
  const missing = missingForSupplies()
  if (missing !== undefined) throw new Error(missing)
  const names = parameters.filter((one) => !one.startsWith('--'))
  const all = inOrder(ALL_SUPPLIES)
  const unknown = names.find((name) => !all.some((supply) => [supply.name, supplyId(supply)].includes(name)))
  if (unknown !== undefined) throw new Error(`there is no supply ${unknown}: ${all.map(supplyId).join(', ')}`)
  const wanted =
    names.length > 0
      ? all.filter((supply) => names.includes(supply.name) || names.includes(supplyId(supply)))
      : parameters.includes('--all')
        ? all
        : LEAST_SUPPLIES
  if (parameters.includes('--list')) {
    for (const { supply, state } of supplyStates(KEPT, inOrder(wanted)))
      if (state === 'missing') console.log(supplyId(supply))
    return 0
  }
  const states = await ensureSupplies(KEPT, wanted, (line) => console.log(line))
  for (const { supply, state, why } of states)
    console.log(`${supplyId(supply)}: ${state}${why === undefined ? '' : `: ${why}`}`)
  if (names.length === 0 && missingForLab() === undefined) {
    console.log(`${await rootFilesystem(KEPT)}: there`)
    if (missingForVirtualMachines() === undefined) console.log(`${(await diskImage(KEPT)).disk}: there`)
  }
  return states.every(({ state }) => state === 'there') ? 0 : 1
}

async function status(): Promise<number> {
  const lab = (await askKeeper(KEPT, 'status')) as LabStatus | undefined
  if (lab === undefined) console.log('no lab is up')
  else show(lab)
  console.log('\nsupplies:')
  for (const { supply, state, why } of supplyStates(KEPT, inOrder(ALL_SUPPLIES)))
    console.log(`  ${supplyId(supply).padEnd(34)} ${state}${why === undefined ? '' : `: ${why}`}`)
  console.log(`\ndepartures:\n  ${DEPARTURES.join('\n  ')}`)
  return 0
}

async function up(parameters: readonly string[]): Promise<number> {
  const { count, kind, versions } = wantedMachines(parameters)
  const missing = missingForLab() ?? missingForSupplies() ?? (kind === 'qemu' ? missingForVirtualMachines() : undefined)
  if (missing !== undefined) throw new Error(missing)
  const kubernetes = versions.split(',').map(known)
  if ((await askKeeper(KEPT, 'status')) === undefined) await startKeeper(kubernetes)
  show((await askKeeper(KEPT, `up/${count}/${kind}`)) as LabStatus)
  return 0
}

function wantedMachines(parameters: readonly string[]) {
  try {
    const { values, positionals } = parseArgs({
      args: [...parameters],
      allowPositionals: true,
      options: {
        kubernetes: { type: 'string', default: KUBERNETES_VERSIONS[0] },
        kind: { type: 'string', default: MACHINE_KINDS[0] },
      },
    })
    const [count = '', ...more] = positionals
    const kind = MACHINE_KINDS.find((one) => one === values.kind)
    if (kind !== undefined && /^[1-9][0-9]?$/.test(count) && more.length === 0)
      return { count, kind, versions: values.kubernetes }
  } catch {
    // Fall through to the usage message.
  }
  throw new Error(USAGE)
}

/** Starts the lab daemon and prints its log until it responds. */
async function startKeeper(kubernetes: readonly KubernetesVersion[]): Promise<void> {
  const { folder, log } = labPlace(KEPT)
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
  while ((await askKeeper(KEPT, 'status')) === undefined) {
    const text = existsSync(log) ? readFileSync(log, 'utf8') : ''
    process.stdout.write(text.slice(shown))
    shown = text.length
    if (ended) throw new Error('the lab could not be started')
    await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS))
  }
  keeper.unref()
}

function show({ machines, files, registry, debian, pid }: LabStatus): void {
  for (const { name, state, user, address, hostKey } of machines)
    console.log(`${name}  ${state.padEnd(3)}  ${user}@${address}  ${hostKey}`)
  console.log(`\nmirrors (process ${pid}):`)
  console.log(`  ${debian}  Debian's packages`)
  for (const host of ['pkgs.k8s.io', 'download.docker.com']) console.log(`  ${files}/${host}  https://${host}`)
  console.log(`  ${registry}  registry.k8s.io, ghcr.io, docker.io`)
}

async function ssh([name = '', ...command]: readonly string[]): Promise<number> {
  const lab = (await askKeeper(KEPT, 'status')) as LabStatus | undefined
  const machine = lab?.machines.find((one) => one.name === name)
  if (machine === undefined) throw new Error(lab === undefined ? 'no lab is up' : `there is no machine ${name}`)
  const { key, knownHosts } = labPlace(KEPT)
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
  for (const name of leftOver(KEPT, ALL_SUPPLIES)) {
    console.log(name)
    rmSync(join(KEPT, 'supplies', name), { recursive: true, force: true })
  }
  return 0
}

async function tell(verb: string, [name]: readonly string[]): Promise<number> {
  if (name === undefined) throw new Error(`${verb} needs the name of a machine`)
  const answer = await askKeeper(KEPT, `${verb}/${name}`)
  if (answer === undefined) throw new Error('no lab is up')
  if (typeof answer === 'string') console.log(answer)
  return 0
}

async function down(): Promise<number> {
  if ((await askKeeper(KEPT, 'down')) === undefined) {
    console.log('no lab is up')
    return 0
  }
  const { folder } = labPlace(KEPT)
  while (existsSync(folder)) await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS))
  return 0
}

function known(version: string): KubernetesVersion {
  const found = KUBERNETES_VERSIONS.find((one) => one === version)
  if (found === undefined) throw new Error(`Kubernetes ${version} is not among ${KUBERNETES_VERSIONS.join(', ')}`)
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
