import type { Facts } from '../../core/model/facts.ts'
import { Problem } from '../../core/model/problem.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import type { WorkingCopy } from '../../forge/local/working-copy.ts'
import { NO_ORIGIN } from './clusters.ts'

/** What every machine may know: `git.lan`, an address, but no `nas` and no `github.com-work`. */
const KNOWN_HOST = /:|\.(?:xn--)?[^.-]+$|^localhost$/

interface Warning {
  readonly what: string
  readonly remedy: string
}

/** What to say of clusters whose engines might follow something else than is meant. None is a refusal: each may be right. */
export function followWarnings(copy: WorkingCopy, specs: readonly ClusterSpec[]): readonly Warning[] {
  return specs.flatMap((spec) => [...aliasWarning(spec), ...branchWarning(copy, spec)])
}

/** The same, for a terminal. */
export function followNotes(copy: WorkingCopy, specs: readonly ClusterSpec[]): string {
  return followWarnings(copy, specs)
    .map(({ what, remedy }) => `! ${what}\n  → ${remedy}\n`)
    .join('')
}

/** An alias of `~/.ssh/config` is known to no other machine. */
function aliasWarning({ name, gitops }: ClusterSpec): readonly Warning[] {
  const { sshUrl } = gitops.repository
  const host = new URL(sshUrl).hostname
  if (KNOWN_HOST.test(host)) return []
  return [
    {
      what: `the GitOps engine of ${name} is to follow ${sshUrl}, and the cluster may not know a host called "${host}"`,
      remedy:
        'Give the address that every machine knows: git remote set-url origin git@github.com:OWNER/NAME.git, or gitops.repository in the spec.',
    },
  ]
}

function branchWarning({ branchGuessed, repository }: WorkingCopy, { name, gitops }: ClusterSpec): readonly Warning[] {
  const { sshUrl, branch } = gitops.repository
  if (branchGuessed !== true || sshUrl !== repository?.sshUrl || branch !== repository.branch) return []
  return [
    {
      what: `the GitOps engine of ${name} is to follow "${branch}", the current branch: this checkout does not know the default one`,
      remedy: 'Ask the forge: git remote set-head origin --auto',
    },
  ]
}

/** Without the host keys of a forge of one's own no engine can be pointed at it. */
export function unknownHostKeys({ gitops: { repository } }: ClusterSpec): Problem | undefined {
  if (repository.knownHosts.length > 0) return undefined
  return new Problem({
    code: 'git.known-hosts',
    what: `the SSH host keys of ${new URL(repository.sshUrl).host} are not known, and the cluster must not trust whoever answers`,
    remedy: 'Give them with --known-hosts FILE, from a source that you trust.',
    retry: 'never',
  })
}

/** Before an engine is given its keys. @throws Problem `git.known-hosts` */
export function needHostKeys(spec: ClusterSpec): void {
  const unknown = unknownHostKeys(spec)
  if (unknown !== undefined) throw unknown
}

/** An engine that is pointed already cannot be compared without them: it would seem to differ. */
export function incomparable(spec: ClusterSpec, facts: Facts): Problem | undefined {
  const hasOrigin = spec.gitops.repository.sshUrl !== NO_ORIGIN.sshUrl
  return hasOrigin && facts.gitops?.pointedDigest !== undefined ? unknownHostKeys(spec) : undefined
}
