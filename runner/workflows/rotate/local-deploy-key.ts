import type { Keystore } from '../../state/keystore.ts'
import { clusterDirectory } from '../../state/file-keys.ts'
import type { Lan } from '../../clients/lan.ts'
import { rotateDeployKey } from './rotate-deploy-key.ts'
import { readStateDocument } from '../../state/state-document.ts'
import { after } from '../../../src/app/app.ts'
import { eventOf, VERIFY_WITHIN_MS } from '../../../src/app/rotation/record-rotation.ts'
import type { Instant } from '../../../src/core/model/facts.ts'
import { Problem } from '../../../src/core/model/problem.ts'
import {
  advanceRotation,
  deployKeyTitle,
  isFinished,
  nextAction,
  type RecordedKey,
  Rotation,
  type RotationEvent,
} from '../../../src/core/rotation/deploy-key.ts'
import { sshFingerprint } from '../../../src/secrets/ssh-key.ts'
import { type AtForge, awaitDeployKey, awaitRemoval } from '../manual-deploy-key.ts'

/** What a key is replaced with from a person's machine. */
export interface LocalRotation extends AtForge {
  readonly lan: Lan
  readonly keys: Keystore
  /** Told whenever another state is reached. */
  readonly reached: (rotation: Rotation) => void
}

/**
 * Replaces a cluster's deploy key from a person's machine, through the same states as with an app: the person does at the
 * forge what the app would do. The state is kept beside the keys, so that after a stop anywhere the next call goes on.
 * @returns The rotation at its end.
 * @throws Problem that says what keeps it from going on; the cluster has a key that works meanwhile.
 */
export async function rotateFromHere(hands: LocalRotation): Promise<Rotation> {
  const { keys, lan, signal } = hands
  const file = `${clusterDirectory(lan.repository, lan.spec.name)}/rotation.json`
  let rotation: Rotation = readStateDocument(keys, file, Rotation) ?? (await begin(lan))
  let told: Rotation['state'] | undefined
  while (!isFinished(rotation)) {
    signal.throwIfAborted()
    keys.write(file, `${JSON.stringify(rotation)}\n`)
    if (rotation.state !== told) hands.reached(rotation)
    told = rotation.state
    const event = await nextEvent(rotation, hands)
    if (event !== undefined) rotation = advanceRotation(rotation, event)
  }
  keys.remove(file)
  return rotation
}

/** That this machine has the keys of a cluster. @throws Problem `rotation.no-key` */
export function needOwnKeys({ keys, spec }: Lan): void {
  if (keys.registeredKey() !== undefined) return
  throw new Problem({
    code: 'rotation.no-key',
    what: `this machine keeps no registered deploy key of ${spec.name}`,
    remedy: `Run slipway apply ${spec.name} first. Where an enrolled runner keeps the cluster's keys, comment /slipway rotate keys ${spec.name} instead.`,
    retry: 'later',
  })
}

async function begin(lan: Lan): Promise<Rotation> {
  const { name } = lan.spec
  const askedAt = now(lan)
  const { publicKey } = await lan.keys.deployKey()
  const old = [await recorded(name, publicKey, askedAt)]
  const cause = { kind: 'person', login: 'this machine' } as const
  return { id: askedAt, cluster: name, cause, askedAt, old, oldGone: false, state: 'asked' }
}

/** What brings a rotation further; `undefined` when the cluster has not fetched yet. */
async function nextEvent(rotation: Rotation, hands: LocalRotation): Promise<RotationEvent | undefined> {
  const { lan, signal } = hands
  const { id, cluster, old } = rotation
  if (rotation.state === 'minted') {
    const key = await recorded(cluster, rotation.publicKey, now(lan))
    await awaitDeployKey(hands, key, 'next')
    return { kind: 'registered', key }
  }
  const move = nextAction(rotation)
  if (move.by !== 'runner') {
    for (const { fingerprint } of old) await awaitRemoval(hands, fingerprint)
    return { kind: 'old-removed', at: now(lan) }
  }
  const result = await rotateDeployKey(
    {
      act: move.act,
      id,
      signal,
      ...('fresh' in rotation && { fingerprint: rotation.fresh.fingerprint }),
      ...(rotation.state === 'delivered' && { stamp: rotation.stamp }),
    },
    lan,
  )
  if (result.kind !== 'waiting') return eventOf(result, rotation, now(lan))
  if ('at' in rotation && after(rotation.at, VERIFY_WITHIN_MS) < now(lan))
    throw new Problem({
      code: 'rotation.not-verified',
      what: `${cluster} was given its new deploy key and has not fetched with it; its engine says: ${result.message ?? 'nothing newer'}`,
      remedy: 'Both keys are valid. See that the engine runs and reaches the forge, then run the same command again.',
      retry: 'later',
    })
  return undefined
}

/** Who registers a key by hand has no id of it. */
async function recorded(cluster: string, publicKey: string, registeredAt: Instant): Promise<RecordedKey> {
  const fingerprint = await sshFingerprint(publicKey)
  return { id: fingerprint, title: deployKeyTitle(cluster, fingerprint), publicKey, fingerprint, registeredAt }
}

function now({ clock }: Lan): Instant {
  return new Date(clock.now()).toISOString()
}
