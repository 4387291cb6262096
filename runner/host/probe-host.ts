import { existsSync, readFileSync } from 'node:fs'
import type { Lan } from '../lan/lan.ts'
import { outputField, readScript } from './run-script.ts'
import { shellScript } from './shell-script.ts'
import { targetOf } from './ssh-target.ts'

const PROBE = shellScript('host/scripts/probe.sh')
const TIMEOUT_MS = 30_000
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id'

export interface HostProbe {
  /** Changes with every boot. */
  readonly bootId: string
  /** This process runs on the host. The boot ID also shows that from inside a Docker container or a pod. */
  readonly isRunnerHost: boolean
  /** No package is half installed, and no reboot has been started. */
  readonly isSettled: boolean
}

/** @throws Problem `host.look`, or from SSH. */
export async function probeHost(name: string, lan: Lan): Promise<HostProbe> {
  const machine = lan.spec.machines.find((one) => one.name === name)
  if (machine === undefined) throw new TypeError(`${lan.spec.name} has no machine ${name}`)
  const stdout = await readScript(lan, targetOf(machine, lan), PROBE, { timeoutMs: TIMEOUT_MS })
  const ownBootId = existsSync(BOOT_ID_FILE) ? readFileSync(BOOT_ID_FILE, 'utf8').trim() : undefined
  const bootId = outputField(stdout, 'boot')
  return {
    bootId,
    isRunnerHost: bootId === ownBootId,
    isSettled: outputField(stdout, 'settled') === 'yes',
  }
}
