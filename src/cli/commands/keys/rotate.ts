import { gitMirror } from '../../../../runner/agent/git-mirror.ts'
import { assertStepsAllowed } from '../../../../runner/agent/verification/accept-rotation.ts'
import { fileKeystore } from '../../../../runner/state/keystore.ts'
import { deployKeyFile } from '../../../../runner/state/file-keys.ts'
import { systemClock } from '../../../../runner/clients/system-clock.ts'
import { requestRotation } from '../../../app/rotation/deploy-key.ts'
import { requestCredentialRotation } from '../../../app/rotation/credential.ts'
import { requestIdentityRotation } from '../../../app/rotation/age-key.ts'
import { Problem } from '../../../core/model/problem.ts'
import type { Rotation } from '../../../core/rotation/deploy-key.ts'
import type { ClusterSpec } from '../../../core/spec/cluster-spec.ts'
import { LOCAL } from '../../../forge/local/index.ts'
import { DATABASE_OPTION, isAppNamed } from '../../session/app-database.ts'
import { clusterInApp, withApp } from '../../session/app-session.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import type { Call, CommandSpec } from '../../command.ts'
import { deployKeyPage } from '../../../../runner/workflows/manual-deploy-key.ts'
import { type IdentityRotated, rotateIdentityFromHere } from '../../../../runner/workflows/rotate/local-identity.ts'
import { needOwnKeys, rotateFromHere } from '../../../../runner/workflows/rotate/local-deploy-key.ts'
import { findRunnerConfig } from '../../workspace/runner-file.ts'
import { INTERRUPTED } from '../../output/terminal.ts'
import { needHostKeys } from '../../workspace/followed-address.ts'
import { lockWriter } from '../../../../runner/state/writer-lock.ts'

interface RotateOptions {
  readonly database?: string
  readonly secrets?: true
  readonly credential?: string
}

export const keysRotate: CommandSpec<RotateOptions> = {
  arguments: '<cluster>',
  argumentText: 'name of the cluster',
  options: [
    DATABASE_OPTION,
    ['--secrets', 'its age identity instead, by a pull that seals the repository anew'],
    ['--credential <component>', 'what this component declares instead, by a pull with a new value'],
  ],
  details:
    "Runs on the app's host with the app's settings. The runner makes the new pair; the old one is removed only after the cluster has fetched with the new one. `slipway keys status` shows how far it is.\n\nWhere no database is named, it works on a cluster that `slipway apply` made from this machine, and goes on where an earlier call stopped. It shows which key to register and which one to remove, and waits for both. With `--secrets` it seals the repository anew in the checkout; once that is on the default branch, the same command ends it.",
  output:
    "one JSON document { cluster: string, asked: 'started' | 'going-on' }, or, without an app, one per line for each state that is reached: { kind: 'rotation', rotation: Rotation }; with --secrets { cluster, fresh: string, state: 'sealed' | 'done', files?: string[] }",
  exits: {
    0: 'with an app, it goes on by itself from here; without one, the key is replaced',
    1: 'a problem',
    2: 'without an app: what is sealed anew has to be merged first',
    130: 'interrupted; the same command goes on',
  },
  async run(call) {
    const { options, names, terminal, say, json } = call
    const [cluster = ''] = names
    const { secrets, credential } = options
    if (!isAppNamed(options.database, terminal)) return rotateHere(cluster, call)
    const asked = await withApp(options.database, terminal, async (app) => {
      const repo = await clusterInApp(app, cluster)
      const cause = { kind: 'person', login: "the app's host" } as const
      if (credential !== undefined) return requestCredentialRotation(app, repo, cluster, credential, cause)
      return (secrets ? requestIdentityRotation : requestRotation)(app, repo, cluster, cause)
    })
    const what = credential !== undefined ? `credential for ${credential}` : secrets ? 'age identity' : 'deploy key'
    say(asked === 'started' ? `✔ ${cluster} gets a new ${what}.\n` : `✔ ${cluster} is getting a new ${what} already.\n`)
    say('Next: slipway keys status\n')
    json({ cluster, asked })
    return 0
  },
}

const STATES: Readonly<Record<Rotation['state'], string>> = {
  asked: 'making a new pair',
  minted: 'made; waiting until the repository lets the new key in',
  added: 'registered; giving it to the cluster',
  delivered: 'given to the cluster; waiting until it has fetched with it',
  verified: 'the cluster has fetched with it; waiting until the old key is removed',
  removed: 'the old key is gone',
  done: 'done',
}

/** Without an app: the keys of a cluster that `slipway apply` made from this machine. */
async function rotateHere(cluster: string, { options, globals, terminal, say, json }: Call<RotateOptions>) {
  if (options.credential !== undefined)
    throw new Problem({
      code: 'rotation.needs-app',
      what: "a component's credential is replaced through an app, and no database of one is named",
      remedy:
        "Run this on the app's host with its settings. By hand: slipway secrets set --generate 32, merge, restart what reads it.",
      retry: 'never',
    })
  const workspace = await openWorkspace(globals, terminal).catch((error: unknown) => {
    throw error instanceof Problem ? nothingNamed(error) : error
  })
  const config = await findRunnerConfig(workspace.copy.root, globals, terminal)
  if (config === undefined) throw nothingNamed()
  assertStepsAllowed(config)
  const spec = await readCluster(workspace, cluster)
  const keys = fileKeystore(config.state)
  const { withLan } = await import('../../../../runner/workflows/lan-session.ts')
  using lock = lockWriter(keys, spec.name, systemClock.now())
  const signal = terminal.interrupted
  return withLan(config, spec, { fence: lock.fence, repository: LOCAL.id }, async (lan) => {
    needOwnKeys(lan)
    needHostKeys(spec)
    try {
      if (options.secrets === true) {
        const mirror = gitMirror(
          keys.path(`git/${lan.repository}`),
          spec.gitops.repository,
          deployKeyFile(keys, lan.repository, spec.name),
          keys,
        )
        const rotated = await rotateIdentityFromHere({ lan, mirror, root: workspace.copy.root, signal })
        say(identityText(spec, rotated))
        json({ cluster: spec.name, ...rotated })
        return rotated.state === 'done' ? 0 : 2
      }
      const tell = (rotation: Rotation): void => {
        say(`${spec.name}: ${STATES[rotation.state]}\n`)
        json({ kind: 'rotation', rotation })
      }
      const page = deployKeyPage(workspace.copy.origin)
      tell(await rotateFromHere({ lan, keys, page, show: say, signal, reached: tell }))
      return 0
    } catch (error) {
      if (!signal.aborted) throw error
      say('\n✖ Stopped. The same command goes on from here.\n')
      return INTERRUPTED
    }
  })
}

function nothingNamed(cause?: Problem): Problem {
  return new Problem(
    {
      code: 'rotation.nothing-named',
      what: 'neither the database of an app is named here nor is this a checkout with a runner.yaml',
      remedy: "On the app's host, give its settings. Where slipway apply made the cluster, run this in that checkout.",
      retry: 'never',
    },
    { cause },
  )
}

function identityText({ name, gitops }: ClusterSpec, rotated: IdentityRotated): string {
  if (rotated.state === 'done') return `✔ ${name} opens secrets with its new identity alone: ${rotated.fresh}\n`
  const { branch } = gitops.repository
  return [
    `${name} has a new identity beside its old one. Sealed to it in this checkout:`,
    ...rotated.files.map((file) => `  ${file}`),
    `Next: commit them, bring them to ${branch}, and run the same command again. Until then the cluster opens both.`,
    '',
  ].join('\n')
}
