// Comments are emailed and outlive a force push, so a credential is masked even if the pull request has it in plain text.

export const MASK = '(hidden)'

const CREDENTIAL_NAME =
  /(?:pass(?:word|wd|phrase)|(?:^|[_.-])(?:pass|pwd?)|secret|secret[_-]?key[_-]?base|token|credentials?|authorization|(?:api|app|access|private|secret|auth|encryption|license|master|preshared)[_.-]?key)$/i
/** These name a Secret instead of holding its value. */
const REFERENCE_NAME = /existing|(?:pull|tls)[_-]?secret$/i

const CAMEL_CASE_NAME = /[a-z](?:Pass|Pwd)$/

export const isCredentialName = (name: string): boolean =>
  (CREDENTIAL_NAME.test(name) || CAMEL_CASE_NAME.test(name)) && !REFERENCE_NAME.test(name)

const KEY_OR_CIPHERTEXT = /ENC\[|PRIVATE KEY-----|AGE-SECRET-KEY-/
const SECRET_KIND = /\bkind["']?: {0,9}["']?(?:Sops)?Secret\b/
const SECRET_DATA = /\b(?:data|stringData)["']?:/

/** True if a text holds a secret that {@link maskLine} cannot recognize from one line, so that none of it may be shown. */
export function isSecretText(text: string): boolean {
  if (KEY_OR_CIPHERTEXT.test(text) || (SECRET_KIND.test(text) && SECRET_DATA.test(text))) return true
  if (!text.includes('\n')) return false
  const names = text.matchAll(
    /(?<![\w.-])([\w.-]+): {0,9}[|>][+-]?\r?\n|(?:name|path): {0,9}["']?([\w./-]{1,200})["']?\s{1,99}value:/g,
  )
  return [...names].some(([, block, variable]) => isCredentialName(block ?? variable ?? ''))
}

/** Hides the login in a URL, and what follows `password=`, `<ApiKey>` and the like. */
export function maskLine(line: string): string {
  const safe = line
    .replace(/(:\/\/[^\s/:@]{0,200}:)[^\s/]{1,500}@/g, `$1${MASK}@`)
    .replace(/(https?:\/\/)[^\s/:@]{1,500}@/g, `$1${MASK}@`)
  for (const match of safe.matchAll(
    /(?<![\w.-])([\w.-]+)["']? {0,9}[:=] {0,9}(?=\S)|<([\w.-]+)>(?=[^\s<][^<]{0,500}<\/)/g,
  )) {
    if (!isCredentialName(match[1] ?? match[2] ?? '')) continue
    const end = match.index + match[0].length
    const isPlain = /^["']?(?:true|false|\$\{\w+\}|\{\}|)["']?,?$/.test(safe.slice(end))
    return isPlain ? safe : safe.slice(0, end) + MASK
  }
  return safe
}

/** Helm reads numbers as floats, so a template prints 48151623 as `4.8151623e+07`. */
export const withPlainNumbers = (text: string): string =>
  text.replace(/\d(?:\.\d{1,17})?e\+\d\d/g, (number) => String(Number(number)))

/** Masks a line of a diff, and keeps its sign. */
export const maskDiffLine = (line: string): string => line.charAt(0) + maskLine(line.slice(1))
