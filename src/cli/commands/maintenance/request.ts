import {
  fileKeystore,
  type MaintenanceRequest,
  storedClusterNames,
  storedSpec,
  systemClock,
} from '../../../../runner/index.ts'
import { listNames } from '../../../core/base/name-list.ts'
import { visible } from '../../../core/report/escape.ts'
import { builtSpec } from '../../../core/spec/built-spec.ts'
import { durationSeconds } from '../../../core/spec/notation.ts'
import { redact } from '../../../secrets/redact.ts'
import type { Call } from '../../call.ts'
import { invalidOption } from '../../init/invalid-option.ts'
import { findConfigRoot, openWorkspace, readCluster } from '../../workspace/clusters.ts'
import { requireRunnerConfig } from '../../workspace/runner-file.ts'

export interface MaintenanceOptions {
  readonly timeout?: string
  readonly force?: true
}

const TIMEOUT_SECONDS = { least: 10, most: 24 * 3_600 }

/** Prefers the spec that was applied, because the working copy may be on any branch, or missing. */
export async function maintenanceRequest(
  { args: [cluster = ''], options, globals, terminal, printError }: Call<MaintenanceOptions>,
  defaultTimeout: string,
): Promise<MaintenanceRequest> {
  const seconds = durationSeconds(options.timeout ?? defaultTimeout)
  if (seconds < TIMEOUT_SECONDS.least || seconds > TIMEOUT_SECONDS.most)
    throw invalidOption(`--timeout ${options.timeout} is not a duration from 10s to 24h`, 'Write it like 90s or 5m.')
  const config = await requireRunnerConfig(await findConfigRoot(globals, terminal), globals, terminal)
  const keys = fileKeystore(config.state)
  const stored = await storedSpec(keys, cluster)
  if (stored === undefined) {
    const known = storedClusterNames(keys)
    printError(`· no applied spec of ${visible(cluster)} is stored; reading the working copy\n`)
    if (known.length > 0 && !known.includes(cluster)) printError(`· this runner's clusters: ${listNames(known)}\n`)
  }
  return {
    config,
    spec: builtSpec(stored ?? (await readCluster(await openWorkspace(globals, terminal), cluster))),
    timeoutMs: seconds * 1_000,
    force: options.force === true,
    progress: (text) => printError(`· ${visible(redact(text))}\n`),
    signal: terminal.interrupted,
    clock: systemClock,
  }
}
