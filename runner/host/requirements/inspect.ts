import { blueprint } from '../../../src/blueprint/blueprint.ts'
import { Problem } from '../../../src/core/base/problem.ts'
import type { RequirementFacts } from '../../../src/core/model/facts/host-requirements.ts'
import { ownerMark } from '../../../src/core/model/owner-mark.ts'
import type { SshTarget } from '../../../src/core/model/steps/host.ts'
import { requirementsDigest } from '../../../src/core/planner/hosts/new-hosts.ts'
import { unmetRequirements } from '../../../src/core/planner/hosts/requirements.ts'
import type { Lan } from '../../lan/lan.ts'
import { readScript } from '../run-script.ts'
import { shellScript } from '../shell-script.ts'
import { parseInspection } from './parse.ts'

const INSPECT = shellScript('host/requirements/scripts/inspect.sh')
/** Enough for a login and a few commands. */
const TIMEOUT_MS = 30_000

interface Options {
  readonly signal?: AbortSignal
  /** Also applies the requirements that members must meet before they are prepared again. */
  readonly members?: true
}

/**
 * Checks a machine against the host requirements, without changing it.
 * @returns `undefined` for a member, and for a machine that the spec does not ask to join.
 * @throws Problem `host.look`, or from SSH.
 */
export async function inspectRequirements(
  target: SshTarget,
  lan: Pick<Lan, 'spec' | 'clock' | 'remote' | 'fence'>,
  { signal, members }: Options = {},
): Promise<RequirementFacts | undefined> {
  const { spec, clock } = lan
  const needs = spec.lifecycle === 'destroy' ? undefined : blueprint(spec).hostNeeds?.(target.machine)
  if (needs === undefined) return undefined
  const from = clock.now()
  const stdout = await readScript(lan, target, INSPECT, {
    timeoutMs: TIMEOUT_MS,
    signal,
    parameters: {
      OWN_MARK: ownerMark(spec, target.machine),
      IMAGE_DIRECTORY: needs.imageDirectory,
      INHERITS: needs.inheritsImageDirectory ? 'yes' : '',
      MODULES: needs.modules.join(' '),
      SYSCTLS: needs.sysctls.join(' '),
      PACKAGES: needs.conflictingPackages.join(' '),
    },
    // The output holds the host's firewall rules.
    quotable: () => '',
  })
  const host = parseInspection(stdout, { from, to: clock.now() })
  if (host.isMember && members !== true) return undefined
  return { digest: requirementsDigest(target, needs), unmet: unmetRequirements(target.machine, host, needs) }
}

/** @throws Problem with the code of the first unmet requirement, and the text of all. */
export async function assertRequirements(target: SshTarget, lan: Lan, options: Options): Promise<void> {
  const unmet = (await inspectRequirements(target, lan, options))?.unmet ?? []
  if (unmet[0] === undefined) return
  throw new Problem({
    code: unmet[0].code,
    what: unmet.map(({ what }) => what).join('; '),
    where: target.machine,
    remedy: unmet.map(({ remedy }) => remedy).join(' '),
    next: 'apply',
    retry: 'later',
  })
}
