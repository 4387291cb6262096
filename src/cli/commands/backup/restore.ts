import { join, resolve } from 'node:path'
import { policyProblems } from '../../../../runner/agent/verification/policy.ts'
import { type BackupContents, openBackup } from '../../../../runner/backup/archive.ts'
import { fileStream } from '../../../../runner/backup/backup-directory.ts'
import { formerControlPlanes } from '../../../../runner/backup/former-control-planes.ts'
import { restoreCluster } from '../../../../runner/backup/restore-cluster.ts'
import { distributionOf } from '../../../../runner/distributions/registry.ts'
import { restoreState, type RestoreState } from '../../../../runner/backup/restore-state.ts'
import { restoreKeys } from '../../../../runner/backup/restore-keys.ts'
import { readIdentity } from '../../../../runner/state/identity.ts'
import { fileKeystore, type Keystore } from '../../../../runner/state/keystore.ts'
import type { Lan } from '../../../../runner/clients/lan.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { blueprint } from '../../../blueprint/blueprint.ts'
import type { Facts } from '../../../core/model/facts.ts'
import { planCluster } from '../../../core/planner/plan-cluster.ts'
import { withBackupVersion } from '../../../core/catalog/running-versions.ts'
import { Problem } from '../../../core/model/problem.ts'
import { terminalPlan, terminalProblems } from '../../../core/report/terminal.ts'
import { encryptedSecretFile } from '../../../core/encrypted-secret.ts'
import type { ClusterSpec } from '../../../core/spec/cluster-spec.ts'
import { LOCAL } from '../../../forge/local/index.ts'
import { ageRecipient } from '../../../secrets/age.ts'
import { readIdentityFile } from './identity-file.ts'
import { restorePlan } from '../../../../runner/workflows/restore/restore-plan.ts'
import { clusterState } from '../../output/cluster-state.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import type { Call, CommandSpec } from '../../command.ts'
import { progress } from '../../output/progress.ts'
import { needRunnerConfig } from '../../workspace/runner-file.ts'
import { INTERRUPTED } from '../../output/terminal.ts'
import { SopsConfigs } from '../../secrets/sops-config.ts'
import { lockWriter } from '../../../../runner/state/writer-lock.ts'

interface RestoreOptions {
  readonly from?: string
  readonly identity?: string
  readonly over?: string
  readonly yes?: boolean
}

export const backupRestore: CommandSpec<RestoreOptions> = {
  arguments: '<cluster>',
  argumentText: 'name of the cluster',
  options: [
    ['--from <file>', 'the sealed backup, …tar.age'],
    ['--identity <file>', 'age identity of a recipient; `-` reads it from standard input'],
    ['--over <cluster>', 'the name again: what the control plane that is there now holds may be lost'],
    ['--yes', 'do not ask'],
  ],
  details:
    "Needs the repository, a `runner.yaml`, the backup and an identity, and nothing that was lost. Prepares the machine as a plan would (a VM is made when there is none), puts back the cluster's keys and authorities, and restores etcd, or the file in which K3s keeps a cluster of one server. Everything since the backup is gone. Works for a file with one control plane; others join afterwards with `slipway apply`. Stop a `slipway runner` on this machine first.",
  output:
    "{ outcome: 'restored' | 'declined', cluster: string, takenAt: string, keys: { written: string[], kept: string[] }, unseenPlanes: string[] }",
  exits: {
    0: 'restored: the API answers with what was saved',
    1: 'a problem; the same command goes on',
    130: 'interrupted',
  },
  async run(call) {
    const { options, names, globals, terminal, say, json } = call
    const workspace = await openWorkspace(globals, terminal)
    const spec = await readCluster(workspace, names[0] ?? '')
    const config = await needRunnerConfig(workspace.copy.root, globals, terminal)
    const identities = await readIdentityFile(options.identity, terminal)
    if (options.from === undefined)
      throw new Problem({
        code: 'cli.argument',
        what: 'a restore needs a backup',
        remedy: 'Give --from FILE; see slipway backup list.',
        retry: 'never',
      })
    const file = resolve(terminal.folder, options.from)
    const contents = await openBackup(fileStream(file), identities, async (found) => found)
    needFitting(spec, contents)
    const over = needName(options.over, spec)

    const keys = fileKeystore(config.state)
    using lock = lockWriter(keys, spec.name, systemClock.now())
    const repository = repositoryFor(keys, contents)
    const { withLan } = await import('../../../../runner/workflows/lan-session.ts')
    const { runLocally, runId } = await import('../../../../runner/workflows/apply/local-run.ts')
    const restored = restoreKeys(keys, repository, contents)
    return withLan(config, spec, { fence: lock.fence, repository }, async (lan, access) => {
      const seen = await access.gather(spec, lan)
      const resolved = withBackupVersion(spec, contents.manifest.kubernetesVersion, seen)
      const made = planCluster(resolved, blueprint(resolved), asNew(seen))
      if (made.plan === undefined) {
        say(terminalProblems(made.problems))
        json({ problems: made.problems })
        return 1
      }
      const { preparation, init, whole } = restorePlan(made.plan)
      // Before a machine is made that it could not be restored on.
      distributionOf(spec).backup.assertRestorable(contents, init.target.machine)
      if (!over) needNobody(spec, seen, init.target.machine, await restoreState(lan, init, contents))
      const former = await formerControlPlanes(lan, contents, init.target.machine, config)
      needNoFormer(spec, former.holding)
      const denied = policyProblems(whole, seen, undefined, config)
      if (denied.length > 0) {
        say(terminalProblems(denied.map((problem) => problem.toJSON())))
        json({ problems: denied })
        return 1
      }
      if (preparation.steps.length > 0) say(terminalPlan(preparation, { steps: true }))
      const { takenAt } = contents.manifest
      say(`\n${init.target.machine} becomes the control plane of ${spec.name} as it was on ${takenAt}.\n`)
      if (former.unseen.length > 0) say(`\n${warningOf(spec, former.unseen)}\n`)
      if (options.yes !== true && !(await agreed(call))) {
        say('Nothing was changed on a machine.\n')
        json({ outcome: 'declined', cluster: spec.name, takenAt, keys: restored, unseenPlanes: former.unseen })
        return 1
      }
      const shown = progress(preparation, {
        interactive: terminal.interactive && !globals.json,
        columns: terminal.columns,
        write: say,
        now: () => systemClock.now(),
      })
      const { outcome } = await runLocally({
        plan: preparation,
        lan,
        keys,
        job: runId(spec.name, systemClock.now()),
        gather: () => access.gather(spec, lan),
        notes: () => [],
        onEvent: (event) => {
          shown.event(event)
          json({ ...event })
        },
        signal: terminal.interrupted,
      }).finally(() => shown.end())
      if (outcome.outcome !== 'succeeded') {
        say(`\n✖ ${init.target.machine} is not ready. The same command goes on from here.\n`)
        return terminal.interrupted.aborted ? INTERRUPTED : 1
      }
      await openBackup(fileStream(file), identities, (again, snapshot) => {
        if (again.manifest.snapshot.sha256 !== contents.manifest.snapshot.sha256)
          throw new Problem({ code: 'backup.archive', what: `${file} was replaced meanwhile`, retry: 'later' })
        return restoreCluster(lan, {
          step: init,
          contents: again,
          snapshot,
          over,
          progress: (text) => say(`◐ ${text}\n`),
          signal: terminal.interrupted,
        })
      })
      const facts = await access.gather(spec, lan)
      say(`\n✔ ${spec.name} is back as of ${takenAt}.\n\n${clusterState(facts)}`)
      const unnamed = await unnamedRecipient(workspace.copy.root, spec, lan)
      if (unnamed !== undefined)
        say(
          `! .sops.yaml does not name ${unnamed}, the recipient that ${spec.name} has from the backup: it opens nothing that is sealed by that file\n  → name it there, in the place of a later one, then seal anew with your own key or the recovery key: slipway secrets updatekeys .\n`,
        )
      for (const name of restored.kept) say(`! ${name} was here already and stays; the backup has another one\n`)
      say(
        repository === LOCAL.id
          ? `\nNext: slipway apply ${spec.name}, which brings the other machines back as well\n`
          : `\nNext: slipway runner start, then comment /slipway apply on the pull that was applied last\n`,
      )
      json({ outcome: 'restored', cluster: spec.name, takenAt, keys: restored, unseenPlanes: former.unseen })
      return 0
    })
  },
}

/** A cluster of that name, a control plane for it, and programs that can start its etcd. */
function needFitting(spec: ClusterSpec, { manifest }: BackupContents): void {
  const wrong = (what: string, remedy: string): Problem =>
    new Problem({ code: 'restore.other', what, remedy, retry: 'never' })
  if (manifest.cluster !== spec.name)
    throw wrong(
      `this is a backup of "${manifest.cluster}", not of "${spec.name}"`,
      'Name that cluster, or another file.',
    )
  if (spec.machines.filter(({ role }) => role === 'control-plane').length !== 1)
    throw wrong(
      `the file of ${spec.name} has several control planes, and one is restored`,
      'Leave one of them in the file for now, restore, then add the others again and apply.',
    )
  const datastore = distributionOf(spec).backup.snapshotSource(spec).datastore
  if (manifest.distribution !== spec.kubernetes.distribution || manifest.datastore !== datastore)
    throw wrong(
      `the backup is of ${manifest.distribution} with ${manifest.datastore}, the file asks for ${spec.kubernetes.distribution} with ${datastore}`,
      'Write the same into the file, restore, and change nothing else meanwhile.',
    )
  const minor = (version: string): string => version.split('.').slice(0, 2).join('.')
  if (minor(manifest.kubernetesVersion) !== minor(spec.kubernetes.version))
    throw wrong(
      `the backup is of Kubernetes ${manifest.kubernetesVersion}, the file asks for ${spec.kubernetes.version}`,
      `Write version ${manifest.kubernetesVersion}, restore, and upgrade afterwards.`,
    )
}

/** @returns whether somebody agreed, by its name, that a control plane which is there is lost. */
function needName(over: string | undefined, { name }: ClusterSpec): boolean {
  if (over === undefined || over === name) return over === name
  throw new Problem({
    code: 'restore.over',
    what: `--over says "${over}", the cluster is "${name}"`,
    remedy: `Give --over ${name} when what it holds now may be lost.`,
    retry: 'never',
  })
}

/** @throws Problem `restore.occupied` when something lives that the restore would take the place of. */
function needNobody(spec: ClusterSpec, seen: Facts, machine: string, state: RestoreState): void {
  if (state === 'begun' || state === 'done') return
  // A note of another restore says nothing of a cluster that answers: it may have been made after it.
  if (state !== 'occupied' && seen.kubernetes === undefined) return
  throw new Problem({
    code: 'restore.occupied',
    what:
      seen.kubernetes === undefined
        ? `${machine} has a control plane of ${spec.name} on its disk, although its API does not answer`
        : `${spec.name} is alive: its API answers`,
    where: machine,
    remedy: `If what it holds now may be lost, give --over ${spec.name}.`,
    retry: 'never',
  })
}

/**
 * Two of three are a cluster that goes on beside the restored one, at the same address: no word on the first one allows that.
 * @throws Problem `restore.former-planes`
 */
function needNoFormer({ name, kubernetes }: ClusterSpec, former: readonly string[]): void {
  if (former.length === 0) return
  throw new Problem({
    code: 'restore.former-planes',
    what: `control planes of ${name} are still there with a datastore of their own: ${former.join(', ')}`,
    remedy: `Bring the cluster back with them. Or, if what they hold may be lost, run as root on each: ${forgetting(kubernetes)}`,
    retry: 'never',
  })
}

/** Two of three that are only switched off would go on as the old cluster when they come back. */
function warningOf({ kubernetes }: ClusterSpec, unseen: readonly string[]): string {
  return `! These control planes could not be looked at: ${unseen.join(', ')}. One that is only switched off still has the old cluster: keep it off the network until you have run there, as root: ${forgetting(kubernetes)}`
}

const forgetting = (kubernetes: ClusterSpec['kubernetes']): string =>
  distributionOf({ kubernetes }).backup.wipeControlPlaneCommand

/** What was seen of the machines; the cluster on them is no more. */
function asNew({ kubernetes: _kubernetes, gitops: _gitops, apiSilent: _apiSilent, ...facts }: Facts): Facts {
  return facts
}

/** The cluster's age recipient, when what is sealed for the cluster from now on would not be sealed to it. */
async function unnamedRecipient(root: string, spec: ClusterSpec, { keys }: Lan): Promise<string | undefined> {
  if (!spec.gitops.secrets.sops) return undefined
  const own = await Promise.all((await keys.ageIdentities()).split('\n').map(ageRecipient))
  const file = join(root, encryptedSecretFile(spec, { secret: 'any', namespace: 'default' }))
  try {
    const rule = new SopsConfigs().rule(file)
    return rule === undefined || rule.keyGroups.flat().some((one) => own.includes(one)) ? undefined : own[0]
  } catch (error) {
    // An invalid .sops.yaml is reported by the commands that encrypt with it.
    if (error instanceof Problem) return undefined
    throw error
  }
}

/** Where a runner of this machine would look for the cluster's keys. */
function repositoryFor(keys: Keystore, { manifest }: BackupContents): string {
  const enrolled = readIdentity(keys)?.repositories.some(({ repository }) => repository === manifest.repository)
  return enrolled === true ? manifest.repository : LOCAL.id
}

async function agreed({ terminal, globals }: Call<unknown>): Promise<boolean> {
  if (terminal.interactive && !globals.json) return /^y(es)?$/i.test((await terminal.ask('\nGo on? [y/N] ')).trim())
  throw new Problem({
    code: 'restore.not-confirmed',
    what: 'nobody can be asked here whether to go on',
    remedy: 'Look at the backup with slipway backup show, then give --yes.',
    retry: 'never',
  })
}
