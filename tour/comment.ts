/**
 * Converts a Markdown comment to terminal lines. Collapsed sections become one line each, tables become aligned
 * columns, and HTML and horizontal rules are dropped.
 * @param unfolded - The title of a collapsed section to expand.
 */
export function commentLines(markdown: string, unfolded?: string): readonly string[] {
  const open = markdown
    .replaceAll(/<!--[\s\S]*?-->\n?/g, '')
    .replaceAll(/<details>\s*<summary>([\s\S]*?)<\/summary>([\s\S]*?)<\/details>/g, (_, title: string, text: string) =>
      title === unfolded ? `▾ ${title}\n${text.trim()}` : `▸ ${title}`,
    )
    .replaceAll(/<br\s*\/?>|\u2060/g, '')
    .replaceAll(/<sub>([\s\S]*?)<\/sub>/g, '$1')
    .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .replaceAll(/\\([|*_[\]<>`#~-])/g, '$1')
    .replaceAll(/^#+\s+(.*)$/gm, (_, title: string) => `**${title.replaceAll('`', '')}**`)
  const lines: string[] = []
  let table: string[][] = []
  const flush = (): void => {
    if (table.length > 0) lines.push(...columns(table))
    table = []
  }
  for (const line of open.split('\n')) {
    if (/^\|[\s:|-]+\|$/.test(line)) continue
    if (line.startsWith('|')) {
      table.push(
        line
          .slice(1, -1)
          .split('|')
          .map((cell) => cell.trim()),
      )
      continue
    }
    flush()
    if (/^-{3,}$/.test(line) || (line.trim() === '' && (lines.length === 0 || lines.at(-1) === ''))) continue
    // No blank line between collapsed sections.
    if (line.startsWith('▸') && lines.at(-1) === '' && lines.at(-2)?.startsWith('▸') === true) lines.pop()
    lines.push(line)
  }
  flush()
  while (lines.at(-1) === '') lines.pop()
  return lines
}

/** Aligns the rows of a table without its header. The change column is the longest, so it comes last. */
function columns([, ...rows]: readonly (readonly string[])[]): readonly string[] {
  const [names = 0, impacts = 0] = [0, 2].map((i) =>
    Math.max(0, ...rows.map((row) => displayText(row[i] ?? '').length)),
  )
  const padded = (cell: string, width: number): string => cell + ' '.repeat(width - displayText(cell).length)
  return rows.map(([name = '', change = '', impact = '']) =>
    `${padded(name, names)}  ${padded(impact, impacts)}  ${change}`.trimEnd(),
  )
}

/** A cell without the Markdown markers that are rendered as colors. */
function displayText(cell: string): string {
  return cell.replaceAll(/[`]|\*\*/g, '')
}
