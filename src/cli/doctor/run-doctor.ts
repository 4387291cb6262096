import type { RunnerConfig } from '../../../runner/index.ts'
import { blueprint } from '../../blueprint/blueprint.ts'
import { count } from '../../core/base/count.ts'
import type { ClusterSpec } from '../../core/spec/cluster-spec.ts'
import { openWorkspace, readBuildable } from '../workspace/clusters.ts'
import type { Call } from '../call.ts'
import type { Finding } from '../../core/health/finding.ts'
import { findingText, runCheck, summaryText } from './finding.ts'
import { forgeFindings } from './forges/index.ts'
import { binaryFindings } from './programs.ts'
import { remoteFindings } from './remote.ts'
import { findRunnerConfig } from '../workspace/runner-file.ts'
import { maintenanceProblem } from '../../core/model/maintenance.ts'
import { describeDetached } from '../../core/model/detached.ts'
import { siteDenials } from '../../core/policy/runner-denials.ts'
import { howToAllow } from '../../core/report/denials.ts'

/** The app's health endpoint responds immediately. */
const APP_TIMEOUT_MS = 10_000

export interface DoctorOptions {
  readonly skipApp?: boolean
}

/** Runs every check, and prints each finding as it arrives. Returns the exit status. */
export async function runDoctor({
  options,
  args,
  globals,
  terminal,
  print,
  json,
}: Call<DoctorOptions>): Promise<number> {
  const workspace = await openWorkspace(globals, terminal)
  const findings: Finding[] = []
  const show = (found: readonly Finding[]): void => {
    findings.push(...found)
    for (const finding of found) print(findingText(finding))
  }
  let config: RunnerConfig | undefined
  const settings = await runCheck('runner.yaml', async () => {
    config = await findRunnerConfig(workspace.copy.root, globals, terminal)
    return [
      config === undefined
        ? { about: 'runner.yaml', state: 'not-looked-at', what: 'not found, so machine checks are skipped' }
        : { about: 'runner.yaml', state: 'fine', what: `${config.file} is valid` },
    ]
  })
  const specs: ClusterSpec[] = []
  const clusters = await runCheck('clusters', async () => {
    const read = await readBuildable(workspace, args)
    specs.push(...read.flatMap(({ spec }) => spec ?? []))
    return read.map(({ cluster, problems }) =>
      problems.length === 0
        ? { about: `cluster ${cluster}`, state: 'fine', what: 'the spec is valid' }
        : {
            about: `cluster ${cluster}`,
            state: 'problem',
            what: `the spec has ${count(problems.length, 'problem')}`,
            remedy: `slipway validate ${cluster}`,
          },
    )
  })
  const remote = await runCheck('remote', async () => remoteFindings(workspace.copy, specs))
  const helm = config?.tools.helm
  // Helm is not needed on this machine if a runner elsewhere applies the plans.
  const needed = config !== undefined && specs.some(hasCharts)
  show(await binaryFindings({ needed, path: helm, previews: config?.previews?.charts === true }))
  show(settings)
  show(clusters)
  show(remote)
  show(await forgeFindings(terminal.environment, config, workspace.copy))
  if (config?.app !== undefined && options.skipApp !== true)
    show(await runCheck('app', () => appFindings(config?.app ?? '')))
  if (config !== undefined)
    for (const spec of specs) {
      await checkMachines(spec, config, show)
      show(denialFindings(spec, config))
    }
  json({ findings })
  print(`\n${summaryText(findings)}`)
  return findings.some(({ state }) => state === 'problem') ? 1 : 0
}

/** Only a warning, because another runner may serve the cluster. */
function denialFindings(spec: ClusterSpec, config: RunnerConfig): readonly Finding[] {
  const denials = siteDenials(spec, undefined, config)
  if (denials.length === 0) return []
  const remedy = `In ${config.file}, ${howToAllow(denials)}.`
  return [
    { about: 'runner.yaml', state: 'warning', what: `this runner would deny every plan for ${spec.name}`, remedy },
  ]
}

function hasCharts(spec: ClusterSpec): boolean {
  const { components, engine } = blueprint(spec)
  return [...components.filter(({ owner }) => owner === 'runner'), ...engine.install].some(
    ({ source }) => source.from === 'chart',
  )
}

async function appFindings(app: string): Promise<readonly Finding[]> {
  const url = new URL('/healthz', app)
  const answer = await fetch(url, { signal: AbortSignal.timeout(APP_TIMEOUT_MS), redirect: 'error' }).catch(
    () => undefined,
  )
  if (answer?.ok === true) return [{ about: 'app', state: 'fine', what: `${url.origin} is reachable` }]
  const what =
    answer === undefined ? `${url.origin} is unreachable` : `${url.origin} responded with HTTP ${answer.status}`
  return [
    {
      about: 'app',
      state: 'problem',
      what,
      remedy: 'Check that the app is running and that `app` in runner.yaml is correct.',
    },
  ]
}

async function checkMachines(
  spec: ClusterSpec,
  config: RunnerConfig,
  show: (found: readonly Finding[]) => void,
): Promise<void> {
  const {
    backupFindings,
    diagnoseCluster,
    dryRunFindings,
    egressFindings,
    fileKeystore,
    hasMachines,
    isInMaintenance,
    providers,
    withLan,
  } = await import('../../../runner/index.ts')
  // The state directory may belong to another user.
  const state = await runCheck('state', async () => {
    if (isInMaintenance(fileKeystore(config.state), spec.name)) {
      const { what, remedy } = maintenanceProblem(spec.name)
      show([
        {
          about: `cluster ${spec.name}`,
          state: 'warning',
          what: `${what}, so the checks of its stopped machines fail`,
          ...(remedy && { remedy }),
        },
      ])
    }
    await withLan(config, spec, { fence: 0 }, async (lan) => {
      if (lan.detached !== undefined)
        return show([
          {
            about: `cluster ${spec.name}`,
            state: 'not-looked-at',
            what: describeDetached(spec.name, lan.detached.since),
          },
        ])
      if (hasMachines(lan))
        for (const provider of providers) show(await runCheck(provider.name, () => provider.doctor(spec, lan, config)))
      if (hasMachines(lan)) show(await runCheck('egress', async () => egressFindings(lan)))
      const failure = await runCheck(`cluster ${spec.name}`, async () => {
        for await (const finding of diagnoseCluster(lan)) show([finding])
        return []
      })
      show(failure)
      // A cluster that Slipway builds is reached as its administrator.
      if (config.previews?.dryRun === true && !hasMachines(lan) && spec.lifecycle !== 'destroy')
        show(await dryRunFindings(spec.name, lan))
      show(await backupFindings(lan, config.state))
    })
    return []
  })
  show(state)
}
