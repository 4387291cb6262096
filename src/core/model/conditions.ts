import { isRecord, text } from '../base/records.ts'
import type { KubeObject } from './component.ts'

/** A status condition as controllers write it. */
export interface Condition {
  readonly type: string
  readonly status: string
  readonly reason: string
  readonly message: string
}

/** The length limit for an engine's message: enough for a cause, short enough for a comment. */
const MESSAGE_CHARACTERS = 600

/** `status` of an object as plain data; empty when the controller has not written one. */
export function statusOf(object: KubeObject | undefined): Readonly<Record<string, unknown>> {
  const status = object?.['status']
  return isRecord(status) ? status : {}
}

export function conditionOf(object: KubeObject | undefined, type: string): Condition | undefined {
  const conditions = statusOf(object)['conditions']
  if (!Array.isArray(conditions)) return undefined
  const found: unknown = conditions.find((condition: unknown) => isRecord(condition) && condition['type'] === type)
  if (!isRecord(found)) return undefined
  return { type, status: text(found['status']), reason: text(found['reason']), message: text(found['message']) }
}

/** For a pod, a Node, or any other object with the condition `Ready`. */
export function isReady(object: KubeObject | undefined): boolean {
  return conditionOf(object, 'Ready')?.status === 'True'
}

export function hasTerminated(pod: KubeObject): boolean {
  return ['Succeeded', 'Failed'].includes(text(statusOf(pod)['phase']))
}

/** Truncates a controller's message and marks the cut with an ellipsis. */
export function shortMessage(message: string): string {
  const flat = message.trim()
  return flat.length <= MESSAGE_CHARACTERS ? flat : `${flat.slice(0, MESSAGE_CHARACTERS - 1)}…`
}

/** The `message` field for an object that is not ready. Empty if its controller has reported none. */
export function messageField(message = ''): { readonly message?: string } {
  return message.trim() === '' ? {} : { message: shortMessage(message) }
}

/** True if an apply failed for want of a CRD or a webhook, which a component may be about to install. */
export function lacksCrdOrWebhook(message: string): boolean {
  return /no matches for kind|could not find the requested resource|failed calling webhook/.test(message)
}
