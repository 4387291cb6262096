import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseOptions, USAGE, type TourOptions } from './options.ts'
import { openScreen, type Screen } from './screen.ts'
import { freePort, startEnvironment, REPOSITORY, type TourEnvironment, SPEED } from './environment.ts'
import { initialFiles, runChapters } from './chapters.ts'

const FORGES = { github: 'GitHub', gitlab: 'GitLab' } as const

async function main(): Promise<number> {
  let options: TourOptions | undefined
  try {
    options = parseOptions(process.argv.slice(2))
    if (options.help) {
      process.stdout.write(USAGE)
      return 0
    }
    assertInstalled('git', '--version', 'git')
    assertInstalled('ssh', '-V', 'the OpenSSH client (ssh)')
    await freePort(options.port)
  } catch (error) {
    process.stderr.write(`✖ ${errorMessage(error)}\n${options === undefined ? `\n${USAGE}` : ''}`)
    return 1
  }
  return tour(options)
}

async function tour(options: TourOptions): Promise<number> {
  const started = Date.now()
  const { forge, engine, port, keep } = options
  const screen = openScreen(process.stdout, options.plain)
  const folder = mkdtempSync(join(tmpdir(), 'slipway-tour-'))
  let site: TourEnvironment | undefined
  let cancelled = false
  let failed = false
  const interrupted = new Promise<void>((done) => {
    for (const name of ['SIGINT', 'SIGTERM'] as const)
      process.once(name, () => {
        cancelled = true
        done()
      })
  })
  try {
    screen.chapter('', 'Slipway: merge a pull request, launch a cluster')
    screen.say(
      `This tour runs the real Slipway app and runner. ${FORGES[forge]}, a two-node Proxmox VE cluster and its VMs are simulated, and the VMs run ${SPEED} times faster than real ones. Everything runs in local processes, and no traffic leaves this machine.`,
    )
    site = await startEnvironment({ forge, folder, port }, resolve(import.meta.dirname, '..'), initialFiles)
    const runPage = await Promise.race([runChapters(site, screen, engine), interrupted])
    if (cancelled) return 130
    screen.chapter('✔', `Finished in ${Math.round((Date.now() - started) / 1_000)} s`)
    printSummary(screen, options, site, runPage ?? site.appUrl)
    if (keep) await interrupted
    return 0
  } catch (error) {
    // Ctrl-C also reaches the child processes, so anything that waits for one of them fails.
    if (cancelled) return 130
    failed = true
    screen.settle()
    process.stderr.write(`\n✖ The tour failed: ${errorMessage(error)}\nThe logs are in ${join(folder, 'log')}\n`)
    return 1
  } finally {
    await site?.close()
    // Keep the logs after a failure.
    if (!failed) rmSync(folder, { recursive: true, force: true })
  }
}

function printSummary(screen: Screen, { forge, keep }: TourOptions, site: TourEnvironment, runPage: string): void {
  screen.say('cluster     home: 1 control plane and 3 workers, defined in clusters/home/cluster.yaml')
  screen.say(
    `repository  ${REPOSITORY} on the simulated ${FORGES[forge]}${keep ? `, API at ${site.forge.apiUrl}` : ''}`,
  )
  if (keep) {
    screen.say(`dashboard   ${site.dashboardUrl}`)
    screen.say(`last run    ${runPage}`)
    screen.say(`files       ${site.folder}: the app's database, the runner's configuration and state, and the logs`)
  } else
    screen.say('The simulation stops now. Run `npm run tour -- --keep` to leave it running and open the dashboard.')
  screen.say('')
  screen.say('Next, install Slipway (docs/how-to/install.md) and run these in a clone of your repository:')
  screen.say('  slipway init   Create a starter cluster spec and its supporting files')
  screen.say('  slipway plan   Preview the plan without contacting any machine')
  screen.say('Then follow docs/tutorials/first-cluster.md to your first merge.')
  if (keep) {
    screen.say('')
    screen.say('Everything is still running. Press Ctrl-C to stop.')
  }
}

function assertInstalled(command: string, versionFlag: string, name: string): void {
  try {
    execFileSync(command, [versionFlag], { stdio: 'ignore' })
  } catch {
    throw new Error(`the tour needs ${name}, which was not found. Install it and try again.`)
  }
}

function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

process.exitCode = await main()
