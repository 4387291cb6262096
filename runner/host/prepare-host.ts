import type { HostRecipe } from '../../src/core/model/steps/host.ts'
import type { Step } from '../../src/core/model/step.ts'
import { Problem } from '../../src/core/model/problem.ts'
import { EVICTION_MIB, memoryMebibytes, milliCpu } from '../../src/core/spec/quantity.ts'
import type { Action, ActionContext } from '../executor/action.ts'
import type { Lan } from '../lan/lan.ts'
import type { RemoteResult } from '../clients/remote.ts'
import { scriptProblem } from './script-problem.ts'
import { isJoined } from './is-joined.ts'
import { keyPinLines, repositoryLines } from './repository-lines.ts'
import { blockingFirewallProblem } from './firewall/existing-firewall.ts'
import { EXIT } from './exit-status.ts'
import { nftables } from './firewall/nftables.ts'
import { assertRunnerAdmitted } from './firewall/ssh-lockout.ts'
import { shellScript } from './shell-script.ts'
import { signingKeyExpired, signingKeyMismatch } from './signing-key.ts'

const PREPARATION = shellScript('host/scripts/prepare-host.sh')

/** Allows for 200 MB of packages over a home connection, after waiting minutes for the dpkg lock. */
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
    if (result.exit === EXIT.RESERVED_ALL) throw nothingLeftForPods(step, result)
    if (result.exit === EXIT.NO_MEMORY_CGROUP) throw noMemoryCgroup(step)
    if (result.exit === EXIT.RUNTIME_DIRECTORY) throw directoryInUse(step, result)
    if (result.exit !== 0 || !/^settled check$/m.test(result.stdout))
      throw scriptProblem(step.target.machine, `inspecting ${step.target.machine}`, result, HINT)
    const firewallProblem = blockingFirewallProblem(result.stdout, lan.spec, step.target.machine)
    if (firewallProblem !== undefined) throw firewallProblem
    return /^needed /m.test(result.stdout) ? 'needed' : 'done'
  },
  async apply(step, lan, context) {
    await assertRunnerAdmitted(step, lan, context)
    await lan.distribution.nodes.guardPreparation(step, lan, context, () => prepare(step, lan, context))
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
      remedy:
        'Correct the clock of the machine (`chronyc makestep`) or of the runner. Otherwise certificates would not be valid.',
      retry: 'later',
    })
  if (result.exit === EXIT.NO_VERSION)
    throw new Problem({
      code: 'host.no-version',
      what: `${step.target.machine}: ${result.stderr.trim()}`,
      where: step.target.machine,
      remedy: 'Choose a version that the package repository or its mirror has.',
      retry: 'later',
    })
  if (result.exit === EXIT.REMOVES_OTHERS)
    throw new Problem({
      code: 'host.removes-others',
      what: `${step.target.machine}: ${result.stderr.trim().replace(/^error: /, '')}`,
      where: step.target.machine,
      remedy:
        'Nothing was installed. Remove those packages if they are not needed, or use another machine. You can replace `docker.io` with `docker-ce`, which uses containerd.io too and keeps your containers.',
      retry: 'later',
    })
  if (result.exit === EXIT.CHECKSUM_MISMATCH)
    throw new Problem({
      code: 'host.wrong-sum',
      what: `${step.target.machine}: ${result.stderr.trim()}`,
      where: step.target.machine,
      remedy: 'The file was not installed. Check that the mirror serves the unmodified upstream release.',
      retry: 'later',
    })
  if (result.exit === EXIT.RESERVED_ALL) throw nothingLeftForPods(step, result)
  if (result.exit === EXIT.NO_MEMORY_CGROUP) throw noMemoryCgroup(step)
  if (result.exit === EXIT.KEY_MISMATCH) throw signingKeyMismatch(step.target.machine, result)
  if (result.exit === EXIT.KEY_EXPIRED) throw signingKeyExpired(step.target.machine, result)
  if (result.exit === EXIT.RUNTIME_DIRECTORY) throw directoryInUse(step, result)
  if (result.exit === 0) return
  const hint = SERVER_UNREACHABLE.test(result.stderr) ? UNREACHABLE_HINT : HINT
  throw scriptProblem(step.target.machine, `preparing ${step.target.machine}`, result, hint)
}

function directoryInUse({ target }: Step<'prepare-host'>, { stderr }: RemoteResult): Problem {
  return new Problem({
    code: 'host.runtime-directory',
    what: `${target.machine}: ${stderr.trim().replace(/^error: /, '')}`,
    where: target.machine,
    remedy:
      'Nothing was changed. Set `runtime.storageDir` and `runtime.stateDir` to the directories in use. Or, on a machine that has not joined, stop containerd, move its data and change its configuration to match the spec.',
    retry: 'later',
  })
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

function nothingLeftForPods({ target }: Step<'prepare-host'>, { stderr }: RemoteResult): Problem {
  return new Problem({
    code: 'host.reserved',
    what: `${target.machine}: ${stderr.trim().replace(/^error: /, '')}`,
    where: target.machine,
    remedy: 'Lower `reserved` for this machine, or `kubelet.systemReserved`.',
    retry: 'never',
  })
}

const HINT = {
  code: 'host.prepare',
  remedy: 'Fix the reported error on the machine, then comment `/slipway apply`. Completed work is not repeated.',
} as const

/** Messages from apt and curl for an unreachable server or a broken connection. */
const SERVER_UNREACHABLE =
  /(Could not|Unable to|Failed to) connect to|Connection (timed out|refused|reset)|Operation timed out|Temporary failure resolving/
const UNREACHABLE_HINT = {
  code: 'host.server-silent',
  remedy:
    'Check that the machine can reach that server, then comment `/slipway apply`. Completed work is not repeated.',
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
    WORKSTATION: recipe.workstation === true ? 'yes' : '',
    SWAP: recipe.swap,
    MODULES: recipe.modules.join('\n'),
    SYSCTLS: lines(Object.entries(recipe.sysctls)),
    REPOSITORIES: repositoryLines(recipe.repositories),
    KEY_PINS: keyPinLines(recipe.repositories),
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
    ...containerdParameters(recipe.runtime),
    RESERVED: recipe.reserved === undefined ? '' : reservedParameter(recipe.reserved),
    FIREWALL: recipe.firewall.kind === 'managed' ? nftables(recipe.firewall.rules) : '',
  }
}

function containerdParameters(runtime: HostRecipe['runtime']): Readonly<Record<string, string>> {
  if (runtime.kind !== 'containerd') return { CONTAINERD: '', STORAGE_DIR: '', STATE_DIR: '' }
  return { CONTAINERD: 'yes', STORAGE_DIR: runtime.storageDir ?? '', STATE_DIR: runtime.stateDir ?? '' }
}

/** Millicores and MiB. The memory includes the kubelet's eviction threshold. */
function reservedParameter({ cpu, memory }: NonNullable<HostRecipe['reserved']>): string {
  const mebibytes = memory === undefined ? 0 : (memoryMebibytes(memory) ?? 0) + EVICTION_MIB
  return `${cpu === undefined ? 0 : (milliCpu(cpu) ?? 0)} ${mebibytes}`
}

function lines(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => row.join(' ')).join('\n')
}

/** Escapes text for the last field of a line that the script splits with `read` and decodes with `printf %b`. */
export function escapeLastField(text: string): string {
  return text
    .replaceAll('\\', '\\\\')
    .replaceAll('\n', '\\n')
    .replace(/^\s|\s$/g, (blank) => `\\0${blank.charCodeAt(0).toString(8).padStart(3, '0')}`)
}
