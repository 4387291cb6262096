import {
  assertStepsAllowed,
  clusterMirror,
  type IdentityRotated,
  rotateDeployKeyLocally,
  rotateIdentityLocally,
  withLocalRotation,
} from '../../../../runner/index.ts'
import { Problem } from '../../../core/base/problem.ts'
import { AGE_RECIPIENT } from '../../../core/rotation/age-key.ts'
import type { Rotation } from '../../../core/rotation/deploy-key.ts'
import type { ClusterSpec } from '../../../core/spec/cluster-spec.ts'
import { openWorkspace, readCluster } from '../../workspace/clusters.ts'
import type { Call } from '../../call.ts'
import { ADMIN_OPTIONS, type AdminOptions, callAdmin, hasApp } from '../../session/admin.ts'
import { withUpSettings } from '../../session/up-settings.ts'
import type { CommandSpec } from '../../command.ts'
import { findRunnerConfig } from '../../workspace/runner-file.ts'
import { INTERRUPTED } from '../../terminal/terminal.ts'
import { assertHostKeysKnown } from '../../workspace/gitops-source.ts'
import { deployKeyPage } from '../../workspace/deploy-key-page.ts'
import { writeFileAtomic } from '../../workspace/file-io.ts'

interface RotateOptions extends AdminOptions {
  readonly ageKey?: true
  /** The former name of `ageKey`. */
  readonly secrets?: true
  readonly credential?: string
  readonly remove?: string
}

export const keysRotate: CommandSpec<RotateOptions> = {
  arguments: '<cluster>',
  argumentText: 'Cluster name',
  options: [
    ...ADMIN_OPTIONS,
    ['--age-key', 'Rotate the age identity instead, with a pull request that re-encrypts the SOPS files'],
    ['--secrets', 'Same as `--age-key`'],
    [
      '--remove <recipient>',
      'With `--age-key`, also remove this age key of your own from the Flux of an imported cluster',
    ],
    [
      '--credential <component>',
      "Rotate this component's credential instead, with a pull request that sets a new value",
    ],
  ],
  details:
    "Needs the admin API, or the app's database and settings. The runner generates the new key pair, and the old key is removed only after the cluster has fetched with the new one. `slipway keys status` shows the progress.\n\nIf neither is configured, the command works on a cluster that `slipway apply` created from this machine, and resumes an interrupted rotation. It prints the key to register and the key to remove, and waits for you to do both. With `--age-key`, it re-encrypts the files in the checkout; once they are on the default branch, run the same command again to finish.",
  output:
    "one JSON document { cluster: string, asked: 'started' | 'going-on' }, or, without an app, one line for each state reached: { kind: 'rotation', rotation: Rotation }; with --age-key { cluster, fresh: string, state: 'sealed' | 'done', files?: string[] }",
  exits: {
    0: 'with the app, the rotation was requested; without it, the key was replaced',
    1: 'error',
    2: 'without the app: the re-encrypted files must be merged first',
    130: 'interrupted; run the same command to resume',
  },
  async run(given) {
    const call = await withUpSettings(given)
    const { options, args, terminal, print, json } = call
    const [cluster = ''] = args
    const { credential, remove } = options
    const secrets = ageKeyFlag(options)
    if (remove !== undefined) assertRemoval(remove, options, hasApp(options, terminal))
    if (!hasApp(options, terminal)) return rotateWithoutApp(cluster, call)
    const { asked } = await callAdmin(call, 'rotate-key', { cluster, secrets, credential, remove })
    const what = credential !== undefined ? `credential for ${credential}` : secrets ? 'age identity' : 'deploy key'
    print(
      asked === 'started'
        ? `✔ Started rotating the ${what} of ${cluster}.\n`
        : `✔ The ${what} of ${cluster} is already being rotated.\n`,
    )
    print('Next: slipway keys status\n')
    json({ cluster, asked })
    return 0
  },
}

function ageKeyFlag({ ageKey, secrets }: RotateOptions): true | undefined {
  return ageKey ?? secrets
}

const STATES: Readonly<Record<Rotation['state'], string>> = {
  asked: 'generating a new key pair',
  minted: 'waiting for the repository to accept the new key',
  added: 'registered; delivering it to the cluster',
  delivered: 'delivered; waiting for the cluster to fetch with it',
  verified: 'verified; waiting for the old key to be removed',
  removed: 'the old key is removed',
  done: 'done',
  abandoned: 'the old key is back; removing the new one',
  stopped: 'stopped',
}

/** The message never quotes the value, which may be a secret key given by mistake. */
function assertRemoval(recipient: string, options: RotateOptions, withApp: boolean): void {
  if (AGE_RECIPIENT.test(recipient) && ageKeyFlag(options) && options.credential === undefined && withApp) return
  throw new Problem({
    code: 'rotation.unknown-recipient',
    what: '--remove needs --age-key, the app, and an age recipient (age1…)',
    remedy: 'Print the recipient of a key file with age-keygen -y.',
    retry: 'never',
  })
}

/** Rotates without the app, for a cluster that `slipway apply` created from this machine. */
async function rotateWithoutApp(cluster: string, { options, globals, terminal, print, json }: Call<RotateOptions>) {
  if (options.credential !== undefined)
    throw new Problem({
      code: 'rotation.needs-app',
      what: "rotating a component's credential requires the app, but neither its admin API nor its database is configured",
      remedy:
        "Set SLIPWAY_ADMIN_URL, or run this on the app's host with its settings. To rotate manually, run slipway secrets set --generate 32, merge, and restart the workloads that use it.",
      retry: 'never',
    })
  const workspace = await openWorkspace(globals, terminal).catch((error: unknown) => {
    throw error instanceof Problem ? noAppOrCheckout(error) : error
  })
  const config = await findRunnerConfig(workspace.copy.root, globals, terminal)
  if (config === undefined) throw noAppOrCheckout()
  assertStepsAllowed(config)
  const spec = await readCluster(workspace, cluster)
  const signal = terminal.interrupted
  return withLocalRotation(config, spec, async (lan, keys) => {
    assertHostKeysKnown(spec)
    try {
      if (ageKeyFlag(options)) {
        const rotated = await rotateIdentityLocally({
          lan,
          mirror: clusterMirror(lan, keys),
          root: workspace.copy.root,
          writeFile: writeFileAtomic,
          signal,
        })
        print(identityText(spec, rotated))
        json({ cluster: spec.name, ...rotated })
        return rotated.state === 'done' ? 0 : 2
      }
      const report = (rotation: Rotation): void => {
        print(`${spec.name}: ${STATES[rotation.state]}\n`)
        json({ kind: 'rotation', rotation })
      }
      const page = deployKeyPage(workspace.copy.origin)
      report(await rotateDeployKeyLocally({ lan, keys, page, show: print, signal, onStateChange: report }))
      return 0
    } catch (error) {
      if (!signal.aborted) throw error
      print('\n✖ Stopped. Run the same command to resume.\n')
      return INTERRUPTED
    }
  })
}

function noAppOrCheckout(cause?: Problem): Problem {
  return new Problem(
    {
      code: 'rotation.nothing-named',
      what: 'no app is configured, and this is not a checkout with a runner.yaml',
      remedy:
        "Set SLIPWAY_ADMIN_URL, or run this on the app's host with its settings. If slipway apply created the cluster, run it in that checkout.",
      retry: 'never',
    },
    { cause },
  )
}

function identityText({ name, gitops }: ClusterSpec, rotated: IdentityRotated): string {
  if (rotated.state === 'done') return `✔ ${name} now decrypts secrets with only its new identity: ${rotated.fresh}\n`
  const { branch } = gitops.repository
  return [
    `${name} now has a new identity in addition to the old one. These files were re-encrypted to it in this checkout:`,
    ...rotated.files.map((file) => `  ${file}`),
    `Next: commit them, merge them into ${branch}, and run the same command again. Until then, the cluster keeps both identities.`,
    '',
  ].join('\n')
}
