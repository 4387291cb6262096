import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { bundle, ROOT } from '../scripts/bundle.ts'
import { FILE, siteWithApp } from '../test/e2e/environment.ts'
import { freePort } from '../test/support/free-port.ts'
import { goal } from './measure.ts'

const GOAL_MB = 200

/** Includes a poll of the forge. */
const IDLE_SECONDS = 30
/** V8 keeps freed pages until its memory reducer runs, which can be 100 seconds after the last major collection. */
const SETTLED_SECONDS = 180

/** Prints the resident memory of the bundled `slipway up` when it is idle, before and after it builds a cluster. */
export async function benchMemory(): Promise<void> {
  console.log('resident memory of the bundled `slipway up` when idle')
  await using cleanup = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'slipway-bench-'))
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  for (const name of ['bin', 'package.json']) cpSync(join(ROOT, name), join(directory, name), { recursive: true })
  await bundle(join(directory, 'dist'))
  const site = cleanup.use(await siteWithApp({}, (settings) => upProcess(directory, settings)))

  const report = async (when: string, waitSeconds: number): Promise<void> => {
    await sleep(waitSeconds * 1_000)
    const [resident, peak] = [site.serving.megabytes('VmRSS'), site.serving.megabytes('VmHWM')]
    console.log(`  ${when}: ${resident} MB ${goal(`under ${GOAL_MB}`, resident < GOAL_MB)}, peak ${peak} MB`)
  }
  await report(`${IDLE_SECONDS} s after the start`, IDLE_SECONDS)
  const comment = await site.run(await site.mergedPullRequest({ [FILE]: site.spec }))
  if (!comment.includes('`home`: done')) throw new Error(`the cluster was not built:\n${comment}`)
  await report(`${IDLE_SECONDS} s after building three nodes`, IDLE_SECONDS)
  await report(`${SETTLED_SECONDS} s after it`, SETTLED_SECONDS - IDLE_SECONDS)
}

/** Runs the package in `directory` with the default settings, apart from the forge, the port and the admin token. */
async function upProcess(directory: string, settings: Readonly<Record<string, string>>) {
  const listen = `127.0.0.1:${await freePort()}`
  const env = {
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => /_(GITHUB|ADMIN)_(?!WEBHOOK)/.test(name))),
    PATH: process.env['PATH'],
    XDG_CACHE_HOME: join(directory, 'cache'),
    SLIPWAY_LISTEN: listen,
  }
  let child: ChildProcess | undefined
  return {
    url: `http://${listen}`,
    startWithRunner: (runnerYaml: string) =>
      new Promise<void>((resolve, reject) => {
        const args = [join(directory, 'bin/slipway.js'), 'up']
        child = spawn(process.execPath, args, { cwd: dirname(runnerYaml), env, stdio: ['ignore', 'pipe', 'inherit'] })
        let output = ''
        child.stdout?.setEncoding('utf8').on('data', (text: string) => {
          output += text
          if (output.includes('for pull requests')) resolve()
        })
        child.once('exit', () => reject(new Error(`slipway up exited:\n${output}`)))
      }),
    megabytes(field: 'VmRSS' | 'VmHWM'): number {
      const status = readFileSync(`/proc/${child?.pid}/status`, 'utf8')
      return Math.round((Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1]) * 1_024) / 1_000_000)
    },
    async stop() {
      if (child?.kill('SIGTERM')) await once(child, 'exit')
    },
  }
}
