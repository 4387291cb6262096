import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { promisify } from 'node:util'
import { gitKeyFile } from '../../runner/state/identity.ts'
import { REPOSITORY, type E2eEnvironment } from './environment.ts'

/** A secret that must not leak. One line of a key is enough to detect it. */
export interface Canary {
  readonly name: string
  readonly text: string
}

/** A location that others can read, with its full contents. */
export interface LeakLocation {
  readonly name: string
  readonly texts: readonly string[]
}

/** The files in the runner's state directory that hold secrets, by name. */
const SECRET_FILES: readonly (readonly [RegExp, string])[] = [
  [/(^|\/)git\/[^/]+\/key$/, 'key of the runner for Git'],
  [/(^|\/)site\/[^/]*key$/, 'key for machines'],
  [/(^|\/)deploy-key[\w-]*(\.next|\.old)?$/, 'deploy key'],
  [/(^|\/)age-key[\w-]*(\.next)?$/, 'age identity'],
  [/(^|\/)bootstrap-token$/, 'bootstrap token'],
  [/(^|\/)kubeconfig$/, 'kubeconfig'],
  [/(^|\/)signing-key\.pem$/, 'signing key of the runner'],
  [/(^|\/)key$/, 'other key'],
]
const PAGE = 1000
const run = promisify(execFile)

/** Every secret of the app, the forge, the runner, its machines and Proxmox. */
export function canariesOf(site: E2eEnvironment): readonly Canary[] {
  const files = filesBelow(site.keys.directory).flatMap((name) => {
    const kind = SECRET_FILES.find(([pattern]) => pattern.test(name))?.[1]
    return kind === undefined ? [] : linesOf(name, readFileSync(site.keys.path(name), 'utf8'), kind)
  })
  const app = Object.entries(site.appSecrets).flatMap(([name, text]) =>
    text.trim().includes('\n') ? linesOf(name, text, name) : [{ name, text: text.trim() }],
  )
  return [
    ...files,
    ...app,
    { name: 'Proxmox token', text: site.world.proxmox.authorization.split('=').at(-1)! },
    { name: 'enrollment token', text: site.enrollmentToken },
  ]
}

/** The lines of a secret that are long enough to be unique. */
function linesOf(file: string, text: string, name: string): readonly Canary[] {
  return text
    .split('\n')
    .map((line) => (file.endsWith('bootstrap-token') ? (line.split(' ')[0] ?? '') : line.trim()))
    .map((line) => line.replace(/^client-key-data: /, ''))
    .filter((line) => !line.includes(': ') && !line.startsWith('-----') && line.length >= 16)
    .slice(0, 3)
    .map((line) => ({ name, text: line }))
}

/** Every location that a secret could leak to, read from the outside. */
export async function leakLocations(site: E2eEnvironment): Promise<readonly LeakLocation[]> {
  const pulls = await site.forge.pulls(REPOSITORY)
  const each = async (read: (pull: (typeof pulls)[number]) => Promise<unknown>) =>
    (await Promise.all(pulls.map(read))).map((value) => JSON.stringify(value))
  const own = (name: string): boolean => !SECRET_FILES.some(([pattern]) => pattern.test(name))
  return [
    { name: 'database', texts: databaseOf(join(site.folder, 'app.sqlite')) },
    {
      name: 'files of the database',
      texts: readdirSync(site.folder)
        .filter((name) => name.startsWith('app.sqlite'))
        .map((name) => readFileSync(join(site.folder, name), 'latin1')),
    },
    { name: 'logs', texts: site.logs },
    { name: 'comments', texts: await each(({ number }) => site.forge.comments(REPOSITORY, number)) },
    { name: 'checks', texts: await each(({ headSha }) => site.forge.checks(REPOSITORY, headSha)) },
    { name: 'annotations', texts: await each(({ headSha }) => site.forge.annotations(REPOSITORY, headSha)) },
    { name: 'deployments', texts: [JSON.stringify(await site.forge.deployments(REPOSITORY))] },
    { name: 'deploy keys', texts: [JSON.stringify(await site.forge.deployKeys(REPOSITORY))] },
    { name: 'run pages', texts: await runPages(site) },
    { name: 'repository', texts: [await committed(site)] },
    { name: 'arguments and environment of programs', texts: [readFileSync(site.spied, 'utf8')] },
    { name: 'commands on machines', texts: site.world.hosts.commands().map(({ command }) => command) },
    { name: 'process lists of machines', texts: site.world.hosts.processes() },
    {
      name: 'what the runner keeps',
      texts: filesBelow(site.keys.directory)
        .filter(own)
        .map((name) => readFileSync(site.keys.path(name), 'latin1')),
    },
  ]
}

/** Lists `secret in place` for each secret that appears in plaintext, base64 or hex. */
export function leaks(canaries: readonly Canary[], places: readonly LeakLocation[]): readonly string[] {
  const found = canaries.flatMap(({ name, text }) => {
    const bytes = Buffer.from(text)
    // The last base64 characters depend on the bytes that follow.
    const forms = [text, bytes.toString('base64').replace(/.{0,4}=*$/, ''), bytes.toString('hex')]
    return places
      .filter(({ texts }) => texts.some((place) => forms.some((form) => place.includes(form))))
      .map((place) => `${name} in ${place.name}`)
  })
  return [...new Set(found)].toSorted()
}

function filesBelow(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.isFile(),
  )
}

/** Every column of every row of every table. */
function databaseOf(path: string): readonly string[] {
  const database = new DatabaseSync(path, { readOnly: true })
  try {
    const tables = database.prepare(`SELECT name FROM sqlite_schema WHERE type = 'table'`).all()
    return tables.flatMap(({ name }) =>
      database
        .prepare(`SELECT * FROM "${String(name)}"`)
        .all()
        .flatMap((row) =>
          Object.values(row).map((value) =>
            value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : String(value),
          ),
        ),
    )
  } finally {
    database.close()
  }
}

async function runPages(site: E2eEnvironment): Promise<readonly string[]> {
  const { host, port } = site.serving.address
  const jobs = await site.serving.app.store.list('job/', { limit: PAGE })
  return Promise.all(
    jobs.map(async ({ key }) => (await fetch(`http://${host}:${port}/runs/${key.slice('job/'.length)}`)).text()),
  )
}

/** Every object in the repository: the files of all branches and all commit messages. */
async function committed(site: E2eEnvironment): Promise<string> {
  const folder = mkdtempSync(join(site.folder, 'clone-'))
  const ssh = ['ssh', '-i', site.keys.path(gitKeyFile(site.repo.id)), '-F', '/dev/null', '-o', 'IdentitiesOnly=yes']
  const env = {
    PATH: process.env['PATH'] ?? '',
    HOME: folder,
    GIT_SSH_COMMAND: [...ssh, '-o', 'StrictHostKeyChecking=no', '-o', 'UserKnownHostsFile=/dev/null'].join(' '),
  }
  try {
    await run('git', ['clone', '--quiet', '--mirror', await site.forge.sshUrl(REPOSITORY), folder], { env })
    const { stdout } = await run('git', ['-C', folder, 'cat-file', '--batch-all-objects', '--batch'], {
      env,
      encoding: 'latin1',
      maxBuffer: 256 * 1024 * 1024,
    })
    return stdout
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
