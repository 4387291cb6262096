import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseClusterSpec } from '../../../../src/blueprint/spec.ts'
import type { BuiltSpec } from '../../../../src/core/spec/cluster-spec.ts'
import { isMap, parseDocument } from 'yaml'
import { builtSpec } from '../../../../src/core/spec/built-spec.ts'

export const ROOT = join(import.meta.dirname, '../../../..')
export const FILE = 'clusters/home/cluster.yaml'
const CONTEXT = {
  repository: {
    sshUrl: 'ssh://git@git.example.org/me/home.git',
    branch: 'main',
    knownHosts: ['git.example.org ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl'],
  },
}

export const parse = (text: string, file = FILE) => parseClusterSpec(text, file, CONTEXT)

export const example = (name: string) => {
  const path = `examples/${name}/clusters/${name}/cluster.yaml`
  return { path, text: readFileSync(join(ROOT, path), 'utf8') }
}

/** The home example with replacements applied. Throws if a string is not found. */
export function home(...changes: readonly (readonly [from: string, to: string])[]): string {
  return changes.reduce((text, [from, to]) => {
    if (!text.includes(from)) throw new Error(`the home example does not contain ${JSON.stringify(from)}`)
    return text.replace(from, () => to)
  }, example('home').text)
}

/** The home example with whole sections of `spec` replaced or added. */
export function homeWith(sections: string): string {
  const document = parseDocument(example('home').text)
  const { contents } = parseDocument(sections)
  if (!isMap(contents)) throw new Error('the sections must be a map')
  for (const { key, value } of contents.items) document.setIn(['spec', String(key)], value)
  return document.toString()
}

/** The spec of {@link homeWith}. Throws if it has problems. */
export function specWith(sections: string): BuiltSpec {
  const { spec, problems } = parse(homeWith(sections))
  if (spec === undefined) throw new Error(problems.map(({ what }) => what).join('\n'))
  return builtSpec(spec)
}
