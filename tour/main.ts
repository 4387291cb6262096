import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { choose, USAGE, type Choices } from './choices.ts'
import { openScreen, type Screen } from './screen.ts'
import { freePort, openSite, REPOSITORY, type Site, SPEED } from './site.ts'
import { firstFiles, tellStory } from './story.ts'

const FORGES = { github: 'GitHub', gitlab: 'GitLab' } as const

async function main(): Promise<number> {
  let choices: Choices | undefined
  try {
    choices = choose(process.argv.slice(2))
    if (choices.help) {
      process.stdout.write(USAGE)
      return 0
    }
    mustBeThere('git', '--version', 'git')
    mustBeThere('ssh', '-V', 'the OpenSSH client (ssh)')
    await freePort(choices.port)
  } catch (error) {
    process.stderr.write(`✖ ${wordsOf(error)}\n${choices === undefined ? `\n${USAGE}` : ''}`)
    return 1
  }
  return tour(choices)
}

async function tour(choices: Choices): Promise<number> {
  const started = Date.now()
  const { forge, engine, port, keep } = choices
  const screen = openScreen(process.stdout, choices.plain)
  const folder = mkdtempSync(join(tmpdir(), 'slipway-tour-'))
  let site: Site | undefined
  let over = false
  let stopped = false
  const interrupted = new Promise<void>((done) => {
    for (const name of ['SIGINT', 'SIGTERM'] as const)
      process.once(name, () => {
        over = true
        done()
      })
  })
  try {
    screen.chapter('', 'Slipway: merge a pull request, launch a cluster')
    screen.say(
      `The Slipway app and a runner are the real ones. Around them a ${FORGES[forge]}, a Proxmox VE with two nodes and the machines on it are simulated, ${SPEED} times as fast as real ones. Each is a process of its own on this machine, and nothing leaves it.`,
    )
    site = await openSite({ forge, folder, port }, resolve(import.meta.dirname, '..'), firstFiles)
    const runPage = await Promise.race([tellStory(site, screen, engine), interrupted])
    if (over) return 130
    screen.chapter('✔', `Told in ${Math.round((Date.now() - started) / 1_000)} s. What exists now`)
    sayWhatExists(screen, choices, site, runPage ?? site.appUrl)
    if (keep) await interrupted
    return 0
  } catch (error) {
    // Ctrl-C reaches the other processes as well, and what was waiting for one of them fails.
    if (over) return 130
    stopped = true
    screen.settle()
    process.stderr.write(
      `\n✖ The tour stopped: ${wordsOf(error)}\nWhat each process said is in ${join(folder, 'log')}\n`,
    )
    return 1
  } finally {
    await site?.close()
    // What the processes said is kept when something went wrong.
    if (!stopped) rmSync(folder, { recursive: true, force: true })
  }
}

function sayWhatExists(screen: Screen, { forge, keep }: Choices, site: Site, runPage: string): void {
  screen.say('cluster     home: 1 control plane and 3 workers, described in clusters/home/cluster.yaml')
  screen.say(
    `repository  ${REPOSITORY} on the simulated ${FORGES[forge]}${keep ? `, API at ${site.forge.apiUrl}` : ''}`,
  )
  if (keep) {
    screen.say(`last run    ${runPage}`)
    screen.say(
      `files       ${site.folder}: the app's database, the runner's settings and state, what each process says`,
    )
  } else screen.say('It all ends with the tour; `npm run tour -- --keep` leaves it running, to look around.')
  screen.say('')
  screen.say('Next, install Slipway (docs/how-to/install.md) and run these in a clone of your repository:')
  screen.say('  slipway init   writes a cluster to edit, and what belongs to it')
  screen.say('  slipway plan   says what it would do, from the text alone')
  screen.say(`From there docs/tutorials/proxmox-${forge}.md leads to the first merge.`)
  if (keep) {
    screen.say('')
    screen.say('Everything keeps running. Ctrl-C ends it.')
  }
}

function mustBeThere(program: string, question: string, name: string): void {
  try {
    execFileSync(program, [question], { stdio: 'ignore' })
  } catch {
    throw new Error(`the tour needs ${name}, and it is not on this machine. Install it and start again.`)
  }
}

function wordsOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

process.exitCode = await main()
