import type { FirewallRule, HostRecipe, MarkRule } from '../../src/core/model/steps/host.ts'
import type { Step } from '../../src/core/model/step.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { EVICTION_MIB, memoryMebibytes, milliCpu } from '../../src/core/spec/quantity.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import type { Lan } from '../clients/lan.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { scriptProblem } from './script-problem.ts'
import { distributionOf } from '../distributions/registry.ts'
import { isJoined } from './is-joined.ts'
import { repositoryLines } from './repository-lines.ts'
import { blockingFirewallProblem } from './existing-firewall.ts'
import { EXIT } from './exit-status.ts'
import { shellScript } from './shell-script.ts'
import { signingKeyExpired } from './signing-key.ts'

const PREPARATION = shellScript('host/scripts/prepare-host.sh')

/** Packages of some two hundred megabytes over a home connection, behind a lock that may be held for minutes. */
const TIMEOUT_MS = 25 * 60_000
const CHECK_TIMEOUT_MS = 2 * 60_000

export const prepareHost: Action<'prepare-host', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check(step, lan, context) {
    if (step.onlyNew === true && (await isJoined(step.target, lan, context))) return 'done'
    if (await hasEarlierRecipe(step, lan, context)) return 'done'
    const result = await lan.remote.run(step.target, PREPARATION, parameters(step, lan, 'check'), {
      timeoutMs: CHECK_TIMEOUT_MS,
      signal: context.signal,
    })
    if (result.exit === EXIT.RESERVED_ALL) throw reservedAll(step, result)
    if (result.exit === EXIT.NO_MEMORY_CGROUP) throw noMemoryCgroup(step)
    if (result.exit !== 0 || !/^settled check$/m.test(result.stdout))
      throw scriptProblem(step.target.machine, `looking at ${step.target.machine}`, result, HINT)
    const shut = blockingFirewallProblem(result.stdout, lan.spec, step.target.machine)
    if (shut !== undefined) throw shut
    return /^needed /m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    await distributionOf(lan.spec).nodes.guardPreparation(step, lan, context, () => prepare(step, lan, context))
  },
}

const RECORDED_DIGEST = 'if [ -r /var/lib/slipway/prepared ]; then cat /var/lib/slipway/prepared; fi\n'

/** True if the node differs from the recipe only by fixes that wait for its next restart. */
async function hasEarlierRecipe(
  { target, earlierDigests }: Step<'prepare-host'>,
  lan: Lan,
  { signal }: ActionContext,
): Promise<boolean> {
  if (earlierDigests === undefined) return false
  const result = await lan.remote.run(target, RECORDED_DIGEST, {}, { timeoutMs: CHECK_TIMEOUT_MS, signal })
  if (result.exit !== 0) throw scriptProblem(target.machine, `inspecting ${target.machine}`, result, HINT)
  return earlierDigests.includes(result.stdout.trim())
}

async function prepare(step: Step<'prepare-host'>, lan: Lan, context: ActionContext): Promise<void> {
  context.progress('installing packages and settings')
  const result = await lan.remote.run(step.target, PREPARATION, parameters(step, lan, 'apply'), {
    timeoutMs: TIMEOUT_MS,
    signal: context.signal,
  })
  if (result.exit === EXIT.CLOCK_WRONG)
    throw new Problem({
      code: 'host.clock',
      what: `${step.target.machine}: ${result.stderr.trim()}`,
      where: step.target.machine,
      remedy: "Set its clock (chronyc makestep) or the runner's: certificates would not be valid.",
      retry: 'later',
    })
  if (result.exit === EXIT.NO_VERSION)
    throw new Problem({
      code: 'host.no-version',
      what: `${step.target.machine}: ${result.stderr.trim()}`,
      where: step.target.machine,
      remedy: 'Name a version that the repository or its mirror has.',
      retry: 'later',
    })
  if (result.exit === EXIT.REMOVES_OTHERS)
    throw new Problem({
      code: 'host.removes-others',
      what: `${step.target.machine}: ${result.stderr.trim().replace(/^error: /, '')}`,
      where: step.target.machine,
      remedy:
        "Nothing was installed. Remove it by hand if nobody needs it, or take another machine. Docker's own `docker-ce` can take the place of `docker.io`: it shares containerd.io, and keeps your containers.",
      retry: 'later',
    })
  if (result.exit === EXIT.CHECKSUM_MISMATCH)
    throw new Problem({
      code: 'host.wrong-sum',
      what: `${step.target.machine}: ${result.stderr.trim()}`,
      where: step.target.machine,
      remedy: 'Nothing of it was installed. See what the mirror has; it must be the release as its publisher made it.',
      retry: 'later',
    })
  if (result.exit === EXIT.RESERVED_ALL) throw reservedAll(step, result)
  if (result.exit === EXIT.NO_MEMORY_CGROUP) throw noMemoryCgroup(step)
  if (result.exit === EXIT.KEY_EXPIRED) throw signingKeyExpired(step.target.machine, result)
  if (result.exit === 0) return
  const hint = SERVER_SILENT.test(result.stderr) ? SILENT_HINT : HINT
  throw scriptProblem(step.target.machine, `preparing ${step.target.machine}`, result, hint)
}

function noMemoryCgroup({ target }: Step<'prepare-host'>): Problem {
  return new Problem({
    code: 'host.memory-cgroup',
    what: `${target.machine}: the kernel's memory cgroup is disabled, and Kubernetes cannot start without it`,
    where: target.machine,
    remedy:
      'Append `cgroup_memory=1 cgroup_enable=memory` to the kernel command line (on Raspberry Pi OS, the single line of /boot/firmware/cmdline.txt), reboot, then comment `/slipway apply`.',
    retry: 'later',
  })
}

function reservedAll({ target }: Step<'prepare-host'>, { stderr }: RemoteResult): Problem {
  return new Problem({
    code: 'host.reserved',
    what: `${target.machine}: ${stderr.trim().replace(/^error: /, '')}`,
    where: target.machine,
    remedy: 'Write less into `reserved` of this machine, or into `kubelet.systemReserved`.',
    retry: 'never',
  })
}

const HINT = {
  code: 'host.prepare',
  remedy: 'Mend what it names on the machine, then comment `/slipway apply`: what is done already is not done again.',
} as const

/** What apt and curl say of a server of packages or files that is away, or of a line that is cut. */
const SERVER_SILENT =
  /(Could not|Unable to|Failed to) connect to|Connection (timed out|refused|reset)|Operation timed out|Temporary failure resolving/
const SILENT_HINT = {
  code: 'host.server-silent',
  remedy:
    'See that the machine reaches that server, then comment `/slipway apply`: what is done already is not done again.',
  retry: 'now',
} as const

function parameters(
  { recipe, recipeDigest, mark }: Step<'prepare-host'>,
  lan: Lan,
  mode: 'check' | 'apply',
): Readonly<Record<string, string>> {
  return {
    MODE: mode,
    FENCE: String(lan.fence),
    MARK: mark,
    NOW: String(Math.round(lan.clock.now() / 1_000)),
    DIGEST: recipeDigest,
    HOST_NAME: recipe.hostname,
    MODULES: recipe.modules.join('\n'),
    SYSCTLS: lines(Object.entries(recipe.sysctls)),
    REPOSITORIES: repositoryLines(recipe.repositories),
    PACKAGES: lines(recipe.packages.map(({ name, version, hold }) => [name, version ?? '-', hold ? 'hold' : '-'])),
    DOWNLOADS: lines(
      (recipe.downloads ?? []).map(({ mode: fileMode, path, url, sums, restarts }) => [
        fileMode,
        path,
        url,
        sums,
        restarts.join(',') || '-',
      ]),
    ),
    FILES: lines(
      recipe.files.map(({ mode: fileMode, path, content, restarts }) => [
        fileMode,
        path,
        restarts.join(',') || '-',
        escapeLastField(content),
      ]),
    ),
    UNITS: lines(recipe.services.map(({ unit, state }) => [unit, state])),
    RESERVED: recipe.reserved === undefined ? '' : reservedWords(recipe.reserved),
    FIREWALL: recipe.firewall.kind === 'managed' ? nftables(recipe.firewall.rules) : '',
  }
}

/** Thousandths of a core, and MiB with what the kubelet holds free itself. */
function reservedWords({ cpu, memory }: NonNullable<HostRecipe['reserved']>): string {
  const mebibytes = memory === undefined ? 0 : (memoryMebibytes(memory) ?? 0) + EVICTION_MIB
  return `${cpu === undefined ? 0 : (milliCpu(cpu) ?? 0)} ${mebibytes}`
}

function lines(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => row.join(' ')).join('\n')
}

/** The end of a line that `read` takes apart, as `printf %b` makes the text of it again. */
export function escapeLastField(text: string): string {
  return text
    .replaceAll('\\', '\\\\')
    .replaceAll('\n', '\\n')
    .replace(/^\s|\s$/g, (blank) => `\\0${blank.charCodeAt(0).toString(8).padStart(3, '0')}`)
}

/** Our own table, so that rules of others stay as they are; replaced whole in one transaction. */
export function nftables(rules: Extract<HostRecipe['firewall'], { kind: 'managed' }>['rules']): string {
  const rule = (one: FirewallRule | MarkRule): string => `    ${matching(one)} accept comment "${one.why}"`
  return [
    'table inet slipway',
    'delete table inet slipway',
    'table inet slipway {',
    '  chain input {',
    '    type filter hook input priority filter; policy drop;',
    '    ct state established,related accept',
    '    iifname "lo" accept',
    '    meta l4proto { icmp, ipv6-icmp } accept',
    ...rules.map(rule),
    '  }',
    '}',
    '',
  ].join('\n')
}

function matching(rule: FirewallRule | MarkRule): string {
  if ('mark' in rule) {
    const [value = '', mask = ''] = rule.mark.split('/')
    return `meta mark & ${mask} == ${value}`
  }
  const { protocol, ports, from } = rule
  return `${from.length === 0 ? '' : `ip saddr { ${from.join(', ')} } `}${protocol} dport ${ports}`
}
