const BUILT_IN = ['PREROUTING', 'INPUT', 'FORWARD', 'OUTPUT', 'POSTROUTING']
const BUILT_IN_TARGETS = /^(ACCEPT|DROP|REJECT|RETURN|MASQUERADE|DNAT|SNAT|MARK|LOG)$/

/** Rules by chain. */
type Table = Map<string, readonly string[]>

/** The IPv4 rule set of a host as text; no packet passes through it. Follows iptables-save(8) and iptables-restore(8). */
export class Netfilter {
  readonly #tables = new Map<string, Table>()

  clear(): void {
    this.#tables.clear()
  }

  save(): string {
    return [...this.#tables]
      .flatMap(([name, table]) => [
        `*${name}`,
        ...[...table.keys()].map((chain) => `:${chain} ${BUILT_IN.includes(chain) ? 'ACCEPT' : '-'} [0:0]`),
        ...[...table].flatMap(([chain, rules]) => rules.map((rule) => `-A ${chain} ${rule}`)),
        'COMMIT',
      ])
      .map((line) => `${line}\n`)
      .join('')
  }

  /** Applies each table atomically at its `COMMIT`. Returns the number of the line that failed, if any. */
  restore(input: string, { flush }: { readonly flush: boolean }): number | undefined {
    let name = ''
    let table: Table = new Map()
    for (const [index, line] of input.split('\n').entries()) {
      if (line === '' || line.startsWith('#')) continue
      if (line.startsWith('*')) {
        name = line.slice(1)
        table = new Map((flush ? undefined : this.#tables.get(name)) ?? BUILT_IN.map((chain) => [chain, []]))
      } else if (line === 'COMMIT') this.#tables.set(name, table)
      else if (!apply(table, line)) return index + 1
    }
    return undefined
  }
}

function apply(table: Table, line: string): boolean {
  const [, command, chain = '', rule = ''] = /^(:|-[ADFX] )(\S+) ?(.*)$/.exec(line) ?? []
  const rules = table.get(chain)
  if (command === ':') {
    if (!BUILT_IN.includes(chain)) table.set(chain, [])
    return true
  }
  if (rules === undefined) return false
  if (command === '-X ') {
    const referenced = [...table.values()].flat().some((other) => targetOf(other) === chain)
    return rules.length === 0 && !referenced && table.delete(chain)
  }
  if (command === '-D ') {
    if (!rules.includes(rule)) return false
    table.set(chain, rules.toSpliced(rules.indexOf(rule), 1))
  } else if (command === '-A ') {
    if (!BUILT_IN_TARGETS.test(targetOf(rule)) && !table.has(targetOf(rule))) return false
    table.set(chain, [...rules, rule])
  } else table.set(chain, [])
  return true
}

function targetOf(rule: string): string {
  return /^(?:.* )?-[jg] (\S+)/.exec(rule)?.[1] ?? 'RETURN'
}
