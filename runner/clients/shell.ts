/** Quotes text as one literal shell word. It may contain anything except NUL. */
export function shellQuoted(text: string): string {
  if (text.includes('\0')) throw new TypeError('a shell word cannot contain NUL')
  return `'${text.replaceAll("'", `'\\''`)}'`
}

/**
 * The text for `bash -s`: parameters as shell variables, then the script in a function with empty standard input. Bash
 * reads the whole function before it runs a line of it, so no command can consume the rest of the script.
 */
export function scriptText(script: string, parameters: Readonly<Record<string, string>>): string {
  const variables = Object.entries(parameters).map(([name, value]) => {
    if (!/^[A-Z][A-Z0-9_]*$/.test(name)) throw new TypeError(`"${name}" is not a valid script parameter name`)
    return `${name}=${shellQuoted(value)}`
  })
  return [...variables, 'slipway_main() {', script, '}', 'slipway_main </dev/null', 'exit $?', ''].join('\n')
}
