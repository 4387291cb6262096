import { Problem } from '../../../src/core/model/problem.ts'
import type { RunnerAction } from '../../../src/core/rotation/deploy-key.ts'
import type { RotationResult } from '../../../src/core/model/wire.ts'
import { sshFingerprint } from '../../../src/secrets/ssh-key.ts'
import { applyEngineCredentials } from '../../cluster/gitops/engine-credentials.ts'
import { sendFetchRequests } from '../../cluster/gitops/request-reconcile.ts'
import { awaitAccess } from '../../cluster/gitops/await-access.ts'
import { writeRecord } from '../../cluster/gitops/record.ts'
import type { Lan } from '../../clients/lan.ts'

/** How long one look for a fetch lasts; the app asks again, and gives jobs their turn in between. */
const LOOK_FOR_MS = 20_000
const LOOK_AGAIN_MS = 1_000
/** An engine takes a request in within seconds. After this long it was lost, and is made again. */
const ASK_AGAIN_MS = 300_000

/** What becomes of an act that met no problem. */
export type DeployKeyResult = Extract<
  RotationResult,
  { readonly kind: 'minted' | 'delivered' | 'fetched' | 'waiting' | 'forgotten' }
>

/** One act of a rotation, as the app asks for it. */
export interface RotationTask {
  readonly act: RunnerAction
  /** Of the rotation, `mint` only. */
  readonly id?: string
  /** Fingerprint of the new key, once there is one. */
  readonly fingerprint?: string
  /** Mark of the fetch that is looked for, `verify` only. */
  readonly stamp?: string
  readonly signal: AbortSignal
}

/**
 * Performs one act of a deploy key's rotation. Each may be cut off anywhere and asked for again; no private half leaves
 * the keystore but into the cluster's Secret, and the old one stays in use until the new one was let in by the forge.
 * @throws Problem that says what keeps it from going on; both keys stay valid then.
 */
export async function rotateDeployKey(task: RotationTask, lan: Lan): Promise<DeployKeyResult> {
  switch (task.act) {
    case 'mint': {
      const { publicKey } = await lan.keys.nextDeployKey(task.id)
      return { kind: 'minted', publicKey: publicKey.split(' ').slice(0, 2).join(' ') }
    }
    case 'deliver':
      return deliver(await expected(task), task.signal, lan)
    case 'verify':
      return verify(await expected(task), task.stamp ?? '', task.signal, lan)
    case 'forget':
      await mustBeInUse(await expected(task), lan)
      lan.keys.forgetOldDeployKey()
      return { kind: 'forgotten' }
    default:
      return task.act satisfies never
  }
}

async function expected({ act, fingerprint }: RotationTask): Promise<string> {
  if (fingerprint !== undefined) return fingerprint
  throw new Problem({ code: 'rotation.order', what: `"${act}" was asked without naming the key`, retry: 'never' })
}

/** Gives the cluster the new key in one update of its Secret, then asks the engine to fetch. */
async function deliver(fingerprint: string, signal: AbortSignal, lan: Lan): Promise<DeployKeyResult> {
  const pending = await lan.keys.pendingDeployKey()
  const letIn = pending !== undefined && (await sshFingerprint(pending.publicKey)) === fingerprint
  if (letIn) await awaitAccess(lan, 'next', { progress: () => undefined, signal })
  // Also when a switch was cut off at its very end.
  if (letIn || pending === undefined) await lan.keys.switchDeployKey()
  await mustBeInUse(fingerprint, lan)
  lan.keys.recordRegisteredKey(fingerprint)
  const kube = await lan.kube()
  await applyEngineCredentials(lan, kube, { sops: lan.spec.gitops.secrets.sops, signal })
  await writeRecord(kube, { 'engine.key': fingerprint })
  const stamp = new Date(lan.clock.now()).toISOString()
  await sendFetchRequests(lan.engine.requestFetch(lan.spec, stamp), lan, kube, signal)
  return { kind: 'delivered', stamp }
}

async function verify(fingerprint: string, stamp: string, signal: AbortSignal, lan: Lan): Promise<DeployKeyResult> {
  await mustBeInUse(fingerprint, lan)
  const kube = await lan.kube()
  const until = lan.clock.now() + LOOK_FOR_MS
  if (lan.clock.now() > Date.parse(stamp) + ASK_AGAIN_MS)
    await sendFetchRequests(lan.engine.requestFetch(lan.spec, stamp), lan, kube, signal)
  for (;;) {
    const objects = await Promise.all(lan.engine.watched(lan.spec).map((ref) => kube.get(ref)))
    const fetch = lan.engine.readFetch(
      objects.filter((object) => object !== undefined),
      stamp,
    )
    if (fetch.state === 'fetched') return { kind: 'fetched' }
    if (lan.clock.now() > until)
      return { kind: 'waiting', ...(fetch.state === 'failed' ? { message: fetch.message } : {}) }
    await lan.clock.sleep(LOOK_AGAIN_MS, signal)
  }
}

async function mustBeInUse(fingerprint: string, lan: Lan): Promise<void> {
  const present = await sshFingerprint((await lan.keys.deployKey()).publicKey)
  if (present === fingerprint) return
  throw new Problem({
    code: 'rotation.other-key',
    what: `this runner keeps deploy key ${present} for ${lan.spec.name}, the rotation is about ${fingerprint}`,
    remedy: `If this runner lost its state folder, comment \`/slipway apply\` to give ${lan.spec.name} a key anew.`,
    retry: 'later',
  })
}
