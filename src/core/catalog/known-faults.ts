// Upstream releases that lose data or lack a security fix. "Releases" in CONTRIBUTING.md says how to keep this current.
import { getOwn } from '../base/records.ts'
import { minorOf } from './catalog.ts'

interface KnownFault {
  /** The first version, of the chart if there is one, with the fix in each minor that has one, oldest first. */
  readonly fixedIn: readonly string[]
  /** Continues a sentence whose subject is the faulty version. */
  readonly fault: string
  /** Continues "The upgrade restarts". */
  readonly restarts: string
}

/** By component, CNI or GitOps engine. */
export const KNOWN_FAULTS: Readonly<Record<string, KnownFault>> = {
  argocd: {
    fixedIn: ['3.4.10', '3.5.4'],
    fault: 'lets any user who can read an Application run commands in the repo server (CVE-2026-113708)',
    restarts: 'Argo CD, but not your workloads',
  },
  authentik: {
    fixedIn: ['2026.5.9', '2026.8.7'],
    fault: 'lets a token from a federated source sign in as an existing user (GHSA-6v2c-352p-ghmw)',
    restarts: "Authentik's server and worker, but not its database",
  },
  cilium: {
    fixedIn: ['1.18.12', '1.19.6'],
    fault: "lets one namespace bypass another's L7 network policy (GHSA-xqhm-7xhv-6ppj)",
    restarts: 'Cilium on every node, which closes connections through its proxy',
  },
  fleet: {
    fixedIn: ['0.15.8', '0.16.3'],
    fault: 'lets any user who can create a Fleet Cluster become cluster-admin (CVE-2026-94290)',
    restarts: 'Fleet and its agent',
  },
  jupyterhub: {
    // JupyterHub 5.5.3 has the security fixes too, but rejects tokens of 64 characters.
    fixedIn: ['4.4.4'],
    fault:
      'lacks fixes up to JupyterHub 5.5.4, such as for user input that keeps the hub from starting (GHSA-hx46-2cv3-mh6g)',
    restarts: 'the hub and its proxy. Notebooks keep running, and their users reconnect',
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
  traefik: {
    fixedIn: ['41.5.0'],
    fault: 'lets a crafted request bypass routing rules and authentication middleware (CVE-2026-88008, CVE-2026-88009)',
    restarts: 'Traefik, which closes open connections',
  },
  valkey: {
    fixedIn: ['8.1.10', '9.0.5', '9.1.1'],
    fault: 'lacks fixes for code execution by a client (CVE-2026-63639) or for lost writes (valkey-io/valkey#4342)',
    restarts: 'Valkey, which empties it unless it has `storage`',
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
