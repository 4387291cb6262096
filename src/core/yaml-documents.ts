import { type Document, isScalar, parse, parseAllDocuments, visit, YAMLParseError } from 'yaml'

/**
 * Parses untrusted YAML. Errors are returned in each document, never thrown. Duplicate keys are detected here, because
 * the library's own check takes a minute for a mapping with 60,000 keys.
 */
export function yamlDocuments(text: string): readonly Document.Parsed[] {
  const documents: readonly Document.Parsed[] = parseAllDocuments(text, {
    version: '1.2',
    schema: 'core',
    merge: false,
    uniqueKeys: false,
    prettyErrors: false,
    logLevel: 'silent',
  })
  for (const document of documents) if (document.errors.length === 0) document.errors.push(...duplicateKeys(document))
  return documents
}

/** Parses generated YAML, which has no duplicate keys or aliases. Checking for either takes quadratic time. */
export function yamlValue(text: string): unknown {
  return parse(text, { uniqueKeys: false, maxAliasCount: 0, prettyErrors: false, logLevel: 'silent' })
}

function duplicateKeys(document: Document.Parsed): readonly YAMLParseError[] {
  const errors: YAMLParseError[] = []
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>()
      for (const { key } of items) {
        if (!isScalar(key)) continue
        const [start = 0, end = start] = key.range ?? []
        if (seen.has(key.value)) errors.push(new YAMLParseError([start, end], 'DUPLICATE_KEY', 'duplicate key'))
        seen.add(key.value)
      }
    },
  })
  return errors.sort((a, b) => a.pos[0] - b.pos[0])
}
