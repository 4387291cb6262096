import type { ClusterSpec } from '../spec/cluster-spec.ts'

type Owner = Pick<ClusterSpec, 'name' | 'repository'>

/**
 * The line that records who owns a machine: `slipway:cluster=home;machine=w-1;repo=git.example/owner/name`. It is
 * stored in a VM's description and in `/var/lib/slipway/cluster` on a host. Slipway never touches a machine without it.
 * The mark includes the repository, so clusters with the same name in two repositories stay separate, and a spec cannot
 * claim another repository's machines.
 */
export function ownerMark(spec: Owner, machine: string): string {
  return `slipway:cluster=${spec.name};machine=${machine};repo=${repositoryPath(spec.repository.sshUrl)}`
}

/** Parses an owner mark of any cluster. Returns `undefined` for other text. */
export function readMark(
  line: string,
): { readonly cluster: string; readonly machine: string; readonly repository: string } | undefined {
  const [, cluster, machine, repository] = /^slipway:cluster=([^;]*);machine=([^;]*);repo=(.*)$/.exec(line.trim()) ?? []
  if (cluster === undefined || machine === undefined || repository === undefined) return undefined
  return { cluster, machine, repository }
}

/** Returns the machine name if the line is an owner mark of this cluster. */
export function markedMachine(spec: Owner, line: string): string | undefined {
  const machine = readMark(line)?.machine
  return machine !== undefined && line.trim() === ownerMark(spec, machine) ? machine : undefined
}

/** `ssh://git@git.example:2222/owner/name.git` → `git.example/owner/name`. */
export function repositoryPath(sshUrl: string): string {
  const match = /^(?:ssh:\/\/)?(?:[^@/]*@)?([^:/]+)(?::\d+)?[:/]+(.+?)(?:\.git)?\/*$/.exec(sshUrl)
  const [, host, path] = match ?? []
  return host === undefined || path === undefined ? sshUrl : `${host.toLowerCase()}/${path}`
}
