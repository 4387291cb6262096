import { toBytes, writePlain, type SopsFormat } from './format.ts'
import { nodeAt, type KeyPath } from './key-path.ts'
import { refusal, type Where } from './refusal.ts'
import { decryptTree, type OpenOptions } from './sealed-file.ts'
import { entry, mapping, type Node } from './tree.ts'

/**
 * One value or branch of a sealed file in clear, as `sops decrypt --extract` prints it: text as it is and without a
 * line break at its end, anything else in the output's format.
 * @throws Problem as `decryptFile`; `sops.no-value` when there is nothing at the path.
 */
export async function extractFile(
  content: string | Uint8Array,
  path: KeyPath,
  options: OpenOptions & { readonly outputFormat?: SopsFormat | undefined },
): Promise<Uint8Array<ArrayBuffer>> {
  const where = { file: options.file }
  const [first] = await decryptTree(content, options)
  return printNode(nodeAt(first, path, where), options.outputFormat ?? options.format, options.indent, where)
}

function printNode(node: Node, format: SopsFormat, indent: number | undefined, where: Where): Uint8Array<ArrayBuffer> {
  if (node.kind === 'mapping') return writePlain([node], format, { indent }, where)
  if (node.kind === 'str') return toBytes(node.value)
  if (node.kind === 'bytes') return node.value
  if (format !== 'yaml' && format !== 'json')
    throw refusal(
      'not-supported',
      `a single ${node.kind} cannot be written as ${format}`,
      where,
      'Use --output-type json.',
    )
  const text = new TextDecoder().decode(writePlain([mapping([entry('x', node)])], format, { indent }, where))
  // What stands below or behind the key that it was given, one level to the left.
  if (format === 'json') return toBytes(unindented(text.slice(text.indexOf('"x": ') + 5, text.lastIndexOf('\n}'))))
  if (text.startsWith('x: ')) return toBytes(text.slice(3))
  return toBytes(unindented(text.slice(text.indexOf('\n') + 1)))
}

/** Takes the margin of the outermost line away: the first one in YAML, the closing bracket's in JSON. */
function unindented(text: string): string {
  const lines = text.split('\n')
  const outermost = /^[ \t]/.test(lines[0] ?? '') ? lines[0] : lines.at(-1)
  const margin = /^[ \t]*/.exec(outermost ?? '')?.[0] ?? ''
  return lines.map((line) => (line.startsWith(margin) ? line.slice(margin.length) : line)).join('\n')
}
