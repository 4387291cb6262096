import { instantAt } from '../../../src/core/base/instant.ts'
import { messageOf, type ProblemFields } from '../../../src/core/base/problem.ts'
import type { Keystore } from '../../state/keystore.ts'
import {
  forgetMaintenance,
  type MaintenanceRecord,
  readMaintenance,
  recordMaintenance,
} from '../../state/maintenance.ts'
import type { MaintenanceRequest } from './session.ts'

/** The record of a pause, as one call of `maintenance start` writes it. */
interface PauseRecord {
  /** @returns the record as it was before. */
  update(change: (record: MaintenanceRecord) => Partial<MaintenanceRecord>): MaintenanceRecord
  /** Handles another error of the state directory in the same way as a failed update. */
  readonly tolerate: (error: unknown) => undefined
  /** Problem `maintenance.not-recorded`, if an error was tolerated. */
  failure(): ProblemFields | undefined
  /** Ends the pause unless another call has joined it, or something is left for `maintenance end` to undo. */
  forgetIfUntouched(): void
}

/** @param isOptional - Go on if the state directory is full or read-only, or the record is invalid. */
export function pauseRecord(
  { spec: { name }, clock, signal }: Pick<MaintenanceRequest, 'spec' | 'clock' | 'signal'>,
  keys: Keystore,
  isOptional: boolean,
): PauseRecord {
  let cause: string | undefined
  const tolerate = (error: unknown): undefined => {
    if (!isOptional || signal.aborted) throw error
    cause ??= messageOf(error)
  }
  return {
    update(change) {
      let record: MaintenanceRecord = {
        since: instantAt(clock.now()),
        starts: 0,
        stopped: [],
        wereOff: [],
        drained: [],
      }
      try {
        record = readMaintenance(keys, name) ?? record
        recordMaintenance(keys, name, { ...record, ...change(record) })
      } catch (error) {
        tolerate(error)
      }
      return record
    },
    tolerate,
    failure() {
      if (cause === undefined) return undefined
      return {
        code: 'maintenance.not-recorded',
        what: `the shutdown of ${name} was not recorded, so jobs may not be paused: ${cause}`,
        remedy: `Fix ${keys.directory}. If \`slipway maintenance end ${name}\` does not start the VMs, start them in Proxmox.`,
        retry: 'later',
      }
    },
    forgetIfUntouched() {
      if (cause !== undefined) return
      const record = readMaintenance(keys, name)
      if (record?.starts === 1 && record.stopped.length + record.drained.length === 0) forgetMaintenance(keys, name)
    },
  }
}
