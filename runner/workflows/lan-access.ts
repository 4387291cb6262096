import { join } from 'node:path'
import type { Instant } from '../../src/core/base/instant.ts'
import type { Facts } from '../../src/core/model/facts.ts'
import type { ClusterHealth } from '../../src/core/model/health.ts'
import type { RotationResult, RotationTaskRequest } from '../../src/core/protocol/wire.ts'
import type { DeployKeyOutcome } from '../../src/core/protocol/wire.ts'
import type { ClusterSpec } from '../../src/core/spec/cluster-spec.ts'
import { backupCluster } from '../backup/backup-cluster.ts'
import { fileBackups } from '../state/backup-directory.ts'
import { LONG_COPY_TIMEOUT_MS, tryCopyBackups } from '../backup/copy-backups.ts'
import type { ClusterLan } from '../lan/lan.ts'
import { readHealth } from './observe/health.ts'
import { openLan } from './open-lan.ts'
import { systemClock } from '../clients/system-clock.ts'
import type { RunnerConfig } from '../config.ts'
import { fileJournal, type Journal } from '../executor/journal.ts'
import type { Gate } from '../executor/gate.ts'
import { type GateOptions, workloadGate } from '../cluster/workload-gate.ts'
import { gatherFacts } from '../facts/gather.ts'
import type { OnRefusal } from '../lan/provider.ts'
import { type HostProbe, probeHost } from '../host/probe-host.ts'
import { factsArchive } from '../state/facts-archive.ts'
import type { Keystore } from '../state/keystore.ts'
import { rotate, type RotationContext } from './rotate/rotate.ts'
import { withHostAddresses } from '../../src/core/planner/hosts/names.ts'
import { requireMachines } from './require-machines.ts'

/** The operations on the LAN that the agent and the CLI share. A connection is opened for one job and then closed. */
export interface LanAccess<Lan> {
  open(input: {
    readonly repository: string
    readonly spec: ClusterSpec
    readonly fence: number
    readonly registerDeployKey: (title: string, publicKey: string) => Promise<DeployKeyOutcome>
    readonly removeDeployKey?: (fingerprint: string) => Promise<DeployKeyOutcome>
  }): Promise<Lan & AsyncDisposable>
  gather(spec: ClusterSpec, lan: Lan, onRefusal?: OnRefusal): Promise<Facts>
  /** Reads usage and the state of workloads for the dashboard. */
  health?(lan: Lan): Promise<ClusterHealth>
  /** Guards the workloads during one run. */
  gate?(options: GateOptions): Gate<Lan>
  /** Inspects a machine before or after an unattended update. */
  probe(machine: string, lan: Lan): Promise<HostProbe>
  /** Performs one action of a key rotation. */
  rotate(request: RotationTaskRequest, context: RotationContext, lan: Lan): Promise<RotationResult>
  /** When this runner's latest backup of a cluster was taken. */
  newestBackup(repository: string, cluster: string): Instant | undefined
  /** Takes a scheduled backup and copies it to the bucket. A failed copy is only a warning. */
  backUp(lan: Lan, warn: (text: string) => void, signal: AbortSignal): Promise<void>
  /** Notes for the user at the end of a successful run. They contain no secrets. */
  notes(spec: ClusterSpec, facts: Facts): readonly string[]
}

/** Access to the real LAN, as configured in `runner.yaml`. */
export function lanAccess(config: RunnerConfig, keys: Keystore): LanAccess<ClusterLan> {
  const archive = factsArchive(keys)
  return {
    open: (input) => openLan(config, keys, input),
    gather: (spec, lan, onRefusal) => gatherFacts(spec, lan, archive.last(lan.repository, spec.name), onRefusal),
    health: readHealth,
    gate: workloadGate,
    probe: async (machine, lan) => probeHost(machine, requireMachines(lan)),
    rotate,
    newestBackup: (repository, cluster) => fileBackups(keys, repository, cluster).newest(systemClock.now())?.takenAt,
    async backUp(opened, warn, signal) {
      const lan = requireMachines(opened)
      await backupCluster(lan, 'by schedule', signal)
      await tryCopyBackups(lan, warn, signal, LONG_COPY_TIMEOUT_MS)
    },
    notes: resultNotes,
  }
}

/** The journal, which records the intent and outcome of every step. */
export const journalOf = (keys: Keystore): Journal => fileJournal(join(keys.directory, 'journal.jsonl'))

/** Tells the user how to reach the cluster. */
export function resultNotes(spec: ClusterSpec, facts: Facts): readonly string[] {
  if (facts.kubernetes === undefined || spec.imported !== undefined) return []
  const { host, port } = withHostAddresses(spec, facts).endpoint
  return [
    `The API server is at ${host}:${port}; run \`slipway kubeconfig ${spec.name}\` on the runner to get the admin kubeconfig`,
  ]
}
