import { shortMessage } from '../model/conditions.ts'
import type { Symptom } from '../model/rollout.ts'

/** An engine retries after about a minute, so an error that lasts this long has happened twice. */
export const RETRIED_MS = 90_000

/** Errors that end when another unit has installed something. */
export const AWAITS_OTHER_UNIT: readonly string[] = ['NoMatchesForKind', 'WebhookFailed', 'NamespaceNotFound']

/** The API server's, kustomize's and SOPS's messages, as all engines pass them on. The first match wins. */
const REASONS: readonly (readonly [pattern: RegExp, reason: string, graceMs: number])[] = [
  [
    /no matches for kind|could not find the requested resource|could not find \S+ for requested resource/,
    'NoMatchesForKind',
    RETRIED_MS,
  ],
  [/failed calling webhook/, 'WebhookFailed', RETRIED_MS],
  [/namespaces? "[^"]+" not found/, 'NamespaceNotFound', RETRIED_MS],
  [
    /field is immutable|updates to statefulset spec for fields other than|is immutable after creation/,
    'FieldImmutable',
    0,
  ],
  [/ is invalid: |failed to create typed patch object|strict decoding error/, 'Invalid', 0],
  [/admission webhook "[^"]+" denied|ValidatingAdmissionPolicy/, 'Denied', 0],
  [/decryption failed|failed to decrypt|configuring decryption is required/, 'DecryptionFailed', RETRIED_MS],
  [/kustomize build|path not found|app path does not exist/, 'BuildFailed', 0],
]

/** Dotted names and list indexes only. A map key in brackets may be a user's text. */
const FIELD = /(?: is invalid: \[?|\): \.)([a-zA-Z]\w*(?:\.\w+|\[\d+\])*)(?:: |\[)/

/**
 * Reduces an engine's error to a reason code and a field path.
 * @param otherwise - The engine's own reason, for an error that is none of the known ones.
 */
export function applySymptom(
  object: string,
  message: string,
  otherwise: { readonly reason: string; readonly graceMs?: number },
): Symptom {
  const [, reason = reasonCode(otherwise.reason), graceMs = otherwise.graceMs ?? RETRIED_MS] =
    REASONS.find(([pattern]) => pattern.test(message)) ?? []
  const field =
    reason === 'Invalid' || reason === 'FieldImmutable' ? FIELD.exec(message)?.[1]?.slice(0, 200) : undefined
  return { object, reason, ...(field !== undefined && { field }), message: shortMessage(message), graceMs }
}

/** A condition's reason, if it is a code. */
export function reasonCode(reason: string): string {
  return /^[A-Za-z0-9]{1,63}$/.test(reason) ? reason : 'Failed'
}

/** The commit IDs among an engine's revisions, such as `main@sha1:…`. */
export function commitsIn(...revisions: readonly unknown[]): readonly string[] {
  return revisions.flatMap((revision) => /(?:^|sha1:)([0-9a-f]{40})\b/.exec(String(revision))?.[1] ?? [])
}
