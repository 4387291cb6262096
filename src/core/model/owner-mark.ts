import type { ClusterSpec } from '../spec/cluster-spec.ts'

type Owner = Pick<ClusterSpec, 'name' | 'repository'>

/**
 * The line that says whose a machine is: `slipway:cluster=home;machine=w-1;repo=git.example/owner/name`. A VM carries
 * it as one line of its description, a host in `/var/lib/slipway/cluster`; what does not carry it is never touched.
 * The repository that the file lies in stands in it: two with a cluster of the same name stay apart, and no file can
 * call machines of another repository its own.
 */
export function ownerMark(spec: Owner, machine: string): string {
  return `slipway:cluster=${spec.name};machine=${machine};repo=${repositoryPath(spec.repository.sshUrl)}`
}

/** What a mark says, whoever wrote it; `undefined` for text of any other kind. */
export function readMark(
  line: string,
): { readonly cluster: string; readonly machine: string; readonly repository: string } | undefined {
  const [, cluster, machine, repository] = /^slipway:cluster=([^;]*);machine=([^;]*);repo=(.*)$/.exec(line.trim()) ?? []
  if (cluster === undefined || machine === undefined || repository === undefined) return undefined
  return { cluster, machine, repository }
}

/** The machine that a mark names, when it is a mark of this cluster; `undefined` for text of any other kind. */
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
