import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { newAgeKey } from '../src/secrets/age.ts'

export const FILES = 200
/** One `slipway secrets decrypt` call must be this many times as fast as one `sops` process per file, by wall time. */
export const GOAL_RATIO = 5
/** The two programs alternate, so that both see the same background load. */
const ROUNDS = 3
const TIMEOUT_MS = 120_000

const SLIPWAY = join(import.meta.dirname, '../bin/slipway.js')

export interface Timing {
  readonly wallMs: number
  readonly cpuMs: number
}

export interface Round {
  readonly slipway: Timing
  readonly sops: Timing
}

export function findSops(): string | undefined {
  return (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((directory) => join(directory, 'sops'))
    .find((path) => existsSync(path))
}

/** Times both programs decrypting the same small Kubernetes Secrets, including process startup. */
export async function measureSecrets(sops: string): Promise<Round[]> {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-bench-secrets-'))
  try {
    const { identity, recipient } = await newAgeKey()
    const time = (script: string, ...args: readonly string[]): Timing => {
      const { status, stderr } = spawnSync('bash', ['-ec', `TIMEFORMAT="%3R %3U %3S"; time ${script}`, ...args], {
        cwd: directory,
        env: { HOME: directory, PATH: process.env['PATH'], SOPS_AGE_KEY: identity },
        encoding: 'utf8',
        timeout: TIMEOUT_MS,
        stdio: ['ignore', 'ignore', 'pipe'],
      })
      if (status !== 0) throw new Error(`${args[0]} exited with status ${status}: ${stderr.slice(0, 500)}`)
      const [wall = 0, user = 0, system = 0] = (stderr.trim().split('\n').at(-1) ?? '').split(' ').map(Number)
      return { wallMs: wall * 1_000, cpuMs: (user + system) * 1_000 }
    }

    writeFileSync(join(directory, 'secret.yaml'), 'kind: Secret\nstringData:\n    user: app\n    password: x\n')
    time('"$0" encrypt -i --age "$1" --encrypted-regex "^stringData$" secret.yaml', sops, recipient)
    const files = Array.from({ length: FILES }, (_, i) => `${i}.yaml`)
    for (const file of files) copyFileSync(join(directory, 'secret.yaml'), join(directory, file))

    const runSlipway = (): Timing => time('"$0" "$@"', process.execPath, SLIPWAY, 'secrets', 'decrypt', ...files)
    const runSops = (): Timing => time('for file; do "$0" decrypt "$file"; done', sops, ...files)
    runSlipway() // Warms the caches, as the encryption above did for sops.
    return Array.from({ length: ROUNDS }, () => ({ slipway: runSlipway(), sops: runSops() }))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
