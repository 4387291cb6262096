// Upstream releases that lose data or lack a security fix. "Releases" in CONTRIBUTING.md says how to keep this current.
import { getOwn } from '../base/records.ts'
import { minorOf } from './catalog.ts'

interface KnownFault {
  /** The first chart version with the fix in each minor that has one, oldest first. */
  readonly fixedIn: readonly string[]
  /** Continues a sentence whose subject is the faulty version. */
  readonly fault: string
  /** Continues "The upgrade restarts". */
  readonly restarts: string
}

/** By component. */
export const KNOWN_FAULTS: Readonly<Record<string, KnownFault>> = {
  authentik: {
    fixedIn: ['2026.5.9', '2026.8.7'],
    fault: 'lets a token from a federated source sign in as an existing user (GHSA-6v2c-352p-ghmw)',
    restarts: "Authentik's server and worker, but not its database",
  },
  longhorn: {
    fixedIn: ['1.12.2', '1.13.1'],
    fault: 'can lose acknowledged writes while it rebuilds a replica (longhorn/longhorn#14451)',
    restarts:
      "Longhorn's manager, CSI driver and UI. Volumes stay attached, and get the fix when you upgrade their engine in Longhorn",
  },
  rancher: {
    fixedIn: ['2.13.11', '2.14.7', '2.15.3'],
    fault: 'lets any Rancher user become cluster-admin through Fleet (CVE-2026-94290)',
    restarts: 'Rancher, its Fleet and their agents',
  },
  velero: {
    fixedIn: ['12.2.1'],
    fault: 'runs a Velero in which one timeout makes all volumes of a backup unrestorable (velero-io/velero#9999)',
    restarts: 'Velero and its node agents, which fails a running backup',
  },
}

/** Orders chart versions, with or without a leading `v`. */
export function compareVersions(a: string, b: string): number {
  return a.replace(/^v/, '').localeCompare(b.replace(/^v/, ''), 'en', { numeric: true })
}

/** The fault of a component's version, with the nearest version that fixes it. */
export function knownFault(component: string, version: string): (KnownFault & { readonly fix: string }) | undefined {
  const known = getOwn(KNOWN_FAULTS, component)
  const fix = known?.fixedIn.find((one) => compareVersions(minorOf(one), minorOf(version)) >= 0)
  return known === undefined || fix === undefined || compareVersions(version, fix) >= 0 ? undefined : { ...known, fix }
}

/** The minors that upstream no longer patches. */
export const END_OF_LIFE: Readonly<Record<'kubernetes' | 'containerd', readonly string[]>> = {
  kubernetes: ['1.34'],
  containerd: ['1.7', '2.1', '2.2'],
}
