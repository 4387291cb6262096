import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { StepId } from '../../src/core/model/step.ts'
import type { RealEnvironment } from './environment.ts'

/** The journal's poll interval, far shorter than any step that a fault interrupts. */
const POLL_MS = 20
/** Long enough to fail an image pull or a download, and short enough to end within the step. */
const GONE_MS = 8_000
const OFF_MS = 1_500
/** The time that an operator would take to notice the fault. */
const FULL_MS = 30_000
/** Mounts a full disk on apt's download directory. */
const FILL = 'mount -t tmpfs -o size=64k tmpfs /var/cache/apt/archives && mkdir /var/cache/apt/archives/partial'
/** A machine that has rebooted since no longer has the mount. */
const CLEAR = 'umount --lazy /var/cache/apt/archives 2>/dev/null || true'
/** The timeout for a machine to boot after another fault. */
const BOOT_MS = 240_000
const AGAIN_MS = 500

/** A fault that is injected once, when the runner's journal records the start or end of a step. */
export interface Fault {
  readonly what: 'runner' | 'power' | 'sshd' | 'registry' | 'mirror' | 'disk'
  readonly step: StepId
  readonly when: 'intent' | 'done'
  /** The delay after that entry: 0 is the step boundary, and more is within the step. */
  readonly afterMs: number
}

export function faultName({ what, step, when, afterMs }: Fault): string {
  const did = {
    runner: 'the runner is killed',
    power: 'its machine loses power',
    sshd: 'sshd starts again',
    registry: `the registry is gone for ${GONE_MS / 1_000} s`,
    mirror: `the mirror of packages is gone for ${GONE_MS / 1_000} s`,
    disk: `its disk is full for ${FULL_MS / 1_000} s`,
  }[what]
  return `${did} ${afterMs === 0 ? '' : `${afterMs / 1_000} s `}after the ${when} of ${step}`
}

export interface Watch {
  /** Stops watching and returns the faults that were injected. */
  end(): Promise<readonly Fault[]>
  /**
   * Awaits a result, but fails if the watch does. A runner that was killed and could not restart would never finish.
   */
  meanwhile<T>(work: Promise<T>): Promise<T>
}

/** Injects each fault when its step is reached. */
export function watchFor(site: RealEnvironment, faults: readonly Fault[]): Watch {
  const waiting = new Set(faults)
  const happened: Fault[] = []
  const stop = new AbortController()
  const going = (async () => {
    while (!stop.signal.aborted && waiting.size > 0) {
      const journal = readJournal(site)
      for (const fault of waiting) {
        if (!journal.some(({ step, kind }) => step === fault.step && kind === fault.when)) continue
        waiting.delete(fault)
        await sleep(fault.afterMs)
        await happen(site, fault)
        happened.push(fault)
      }
      await sleep(POLL_MS)
    }
  })()
  const broken = going.then(() => new Promise<never>(() => undefined))
  broken.catch(() => undefined)
  return {
    async end() {
      stop.abort()
      await going
      return happened
    },
    meanwhile: (work) => Promise.race([work, broken]),
  }
}

interface Entry {
  readonly step: string
  readonly kind: string
}

function readJournal(site: RealEnvironment): readonly Entry[] {
  const file = join(site.folder, 'state/journal.jsonl')
  if (!existsSync(file)) return []
  // The last line may be half written.
  return readFileSync(file, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Entry)
}

async function happen(site: RealEnvironment, { what, step }: Fault): Promise<void> {
  const machine = (): ReturnType<RealEnvironment['machine']> => site.machine(step.slice(step.indexOf('/') + 1))
  /** Waits for the machine first, because it may just have lost power. */
  const onMachine = async (script: string): Promise<void> => {
    for (const start = Date.now(); ; await sleep(AGAIN_MS)) {
      try {
        await machine().run(script)
        return
      } catch (error) {
        if (Date.now() > start + BOOT_MS) throw error
      }
    }
  }
  switch (what) {
    case 'runner':
      await site.runner.kill()
      await site.startRunner()
      return
    case 'power':
      await machine().cutPower()
      await sleep(OFF_MS)
      machine().powerOn()
      return
    case 'sshd':
      await onMachine('systemctl restart ssh')
      return
    case 'registry':
      await site.lab.stopRegistry()
      await sleep(GONE_MS)
      await site.lab.startRegistry()
      return
    case 'mirror':
      await site.lab.stopFiles()
      await sleep(GONE_MS)
      await site.lab.startFiles()
      return
    case 'disk':
      await onMachine(FILL)
      await sleep(FULL_MS)
      await onMachine(CLEAR)
      return
    default:
      return what satisfies never
  }
}
