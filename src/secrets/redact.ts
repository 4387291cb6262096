/**
 * Patterns for secrets from any source: forge tokens, private keys, age identities, Proxmox tokens, bootstrap tokens,
 * bearer headers and passwords in URLs. Every pattern runs in linear time.
 */
const PATTERNS: readonly (readonly [RegExp, string])[] = [
  [
    /-----BEGIN ([A-Z0-9 ]{0,40})PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z0-9 ]{0,40}PRIVATE KEY-----|$)/g,
    '[private key]',
  ],
  [/AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Za-z]+/gi, '[age identity]'],
  [/\bgh[opusr]_[A-Za-z0-9._-]{20,}/g, '[token]'],
  [/\bgithub_pat_[A-Za-z0-9_]{20,}/g, '[token]'],
  [/\bgl(?:pat|dt|rt|cbt|ptt|ft|soat|agent)-[A-Za-z0-9_.-]{10,}/g, '[token]'],
  [/PVEAPIToken=[^\s"',]+/g, 'PVEAPIToken=[token]'],
  // A Proxmox token as stored in its file. Users sometimes paste it where the file's path belongs.
  [/(![A-Za-z][\w.-]{0,127}=)[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/gi, '$1[token]'],
  [/PVEAuthCookie=[^\s;"',]+/g, 'PVEAuthCookie=[token]'],
  [/\b((?:proxy-)?authorization["']?\s*[:=]\s*["']?(?:bearer|basic|token)\s+)[^\s"',]+/gi, '$1[token]'],
  [/\b(bearer\s+)[A-Za-z0-9._~+/-]{16,}=*/gi, '$1[token]'],
  // A JWT, matched from its first dot with a lookbehind. The header is not secret, and matching forward from every
  // "eyJ" would take quadratic time.
  [/\.(?<=\beyJ[A-Za-z0-9_-]{8,}\.)[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*/g, '.[token]'],
  [/\b[a-z0-9]{6}\.[a-z0-9]{16}\b/g, '[bootstrap token]'],
  [/\bK10[0-9a-f]{64}::[^\s"']+/g, '[k3s token]'],
  [/\b(?:ts|hs)key-[A-Za-z0-9-]{10,}/g, '[tailnet key]'],
  [/\bslw_[A-Za-z0-9_-]{20,}/g, '[enrollment token]'],
  [/((?:--certificate-key|certificateKey["']?)[\s:="']+)[0-9a-f]{64}/g, '$1[certificate key]'],
  [/(\b[a-z][a-z0-9+.-]{1,20}:\/\/)[^\s/:@"']{0,200}:[^\s/@"']{1,400}@/gi, '$1[credentials]@'],
  [/(client-key-data["']?\s*:\s*["']?)[A-Za-z0-9+/=]{40,}/g, '$1[private key]'],
]

/** Replaces everything that looks like a secret. Use it for logs, comments, errors and stored output. */
export function redact(text: string): string {
  let out = text
  for (const [pattern, replacement] of PATTERNS) out = out.replace(pattern, replacement)
  return out
}

/**
 * Characters that {@link redactStart} scans. A secret cut off at this limit lies far beyond the part that is returned.
 */
const MAX_SCANNED_CHARACTERS = 16_384

/** The redacted start of command output, which may be megabytes long. Keep `characters` at or below 4,000. */
export function redactStart(text: string, characters: number): string {
  return redact(text.slice(0, MAX_SCANNED_CHARACTERS)).slice(0, characters)
}

/**
 * Like {@link redact}, and also replaces known secret values. Values under 8 characters are ignored, because they would
 * match ordinary words.
 */
export function redactor(secrets: Iterable<string>): (text: string) => string {
  const exact = [...secrets].filter((secret) => secret.length >= 8)
  return (text) => redact(exact.reduce((out, secret) => out.replaceAll(secret, '[secret]'), text))
}

/** Redacts every string in a value before it is logged or stored. Anything nested deeper than `depth` is dropped. */
export function redactValue(value: unknown, clean: (text: string) => string = redact, depth = 8): unknown {
  if (typeof value === 'string') return clean(value)
  if (value === null || typeof value !== 'object') return value
  if (depth === 0) return '[deep]'
  if (value instanceof Error) return clean(value.stack ?? value.message)
  if (Array.isArray(value)) return value.map((item) => redactValue(item, clean, depth - 1))
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, redactValue(member, clean, depth - 1)]))
}
