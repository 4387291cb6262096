/** Long enough for a post-quantum recipient and a name. */
const MAX_LINE_CHARACTERS = 2_500
const MAX_LINES = 5_000
/** A longer comment is not treated as a name. */
const MAX_NAME_CHARACTERS = 60

/**
 * Reads display names for the recipients in a `.sops.yaml`, from an anchor (`- &ada age1…`) or a trailing comment
 * (`age1… # ada`). They are used only in messages.
 */
export function recipientNames(text: string): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  for (const line of text.split('\n', MAX_LINES)) {
    if (line.length > MAX_LINE_CHARACTERS) continue
    const hash = line.indexOf('#')
    const code = hash < 0 ? line : line.slice(0, hash)
    const start = code.search(/age1[a-z0-9]|ssh-ed25519 [A-Za-z0-9]/)
    if (start < 0) continue
    const recipient = /^(?:ssh-ed25519 )?[A-Za-z0-9+/=]+/.exec(code.slice(start))?.[0] ?? ''
    const anchor = /&([\w-]{1,60})[ "']{1,3}$/.exec(code.slice(Math.max(0, start - 64), start))?.[1]
    const name = hash < 0 ? anchor : line.slice(hash + 1).trim()
    if (name !== undefined && name !== '' && name.length <= MAX_NAME_CHARACTERS) names.set(recipient, name)
  }
  return names
}
