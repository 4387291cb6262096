import { type Row, rowOf, rowsOf, table } from './schema-table.ts'
import { clusterJsonSchema, type JsonSchema, policyJsonSchema, schemaFiles } from '../src/core/spec/json-schema.ts'
import { supportOf } from '../src/core/spec/support.ts'

/** The files made from the schemas of `cluster.yaml` and `slipway.policy.yaml`, by path from the root of the repository. */
export function specPages(): ReadonlyMap<string, string> {
  return new Map([
    ...schemaFiles(),
    ['docs/reference/spec.md', reference(clusterJsonSchema())],
    ['docs/reference/policy.md', policyReference(policyJsonSchema())],
  ])
}

function reference(schema: JsonSchema): string {
  const spec = schema.properties?.['spec']
  const sections = Object.entries(spec?.properties ?? {}).map(([name, section]) => {
    const components = name === 'components'
    const own = [rowOf(name, section, spec?.required?.includes(name) ?? false)]
    const rows = components
      ? []
      : own
          .slice(1)
          .concat(rowsOf(section, name))
          .map((row) => marked(row))
    const parts = components
      ? Object.entries(section.properties ?? {}).map(([component, settings]) => part(component, settings))
      : []
    return [`## ${name}`, section.description ?? '', facts(own[0]), ...(rows.length > 0 ? [table(rows)] : []), ...parts]
      .filter((text) => text !== '')
      .join('\n\n')
  })
  return `${[
    '# `cluster.yaml`',
    `<!-- Made by \`npm run docs\` from src/core/spec; edit the descriptions there. -->`,
    'Everything that a cluster file may say. Unknown fields are errors. Fields marked **needed** have no default.',
    'An editor with yaml-language-server completes and checks them by [the JSON schema](../../schema/cluster.schema.json), which `slipway init` and `slipway schema` write into your repository, where the first line is `# yaml-language-server: $schema=../../schema/cluster.schema.json`.',
    '`a.b` means field `b` of map `a`; `a[]` an entry of a list; `a.<name>` an entry whose name is yours. Where a map has several forms, the field that chooses between them is in brackets: `kubernetes (kubeadm).firewall` exists with `distribution: kubeadm` only.',
    `What this release cannot plan is marked **${NOT_YET}** and refused with \`spec.not-yet-supported\`, never ignored. [Reference setups](../reference-setups.md) say row by row what that means for four real clusters.`,
    '## The file',
    table([
      ...rowsOf({ ...schema, properties: without(schema.properties ?? {}, 'spec') }, ''),
      rowOf('spec', spec ?? {}, true),
    ]),
    ...sections,
  ].join('\n\n')}\n`
}

function policyReference(schema: JsonSchema): string {
  const spec = schema.properties?.['spec'] ?? {}
  return `${[
    '# `slipway.policy.yaml`',
    '<!-- Made by `npm run docs` from src/core/policy.ts; edit the descriptions there. -->',
    `${schema.description ?? ''} It lies at the root of the repository and is read from the default branch only. What is merged together with another policy is held to the one from before as well, so a pull cannot loosen its own rules. Without the file, every rule has its default; with a mistake in it, nothing runs.`,
    table([
      ...rowsOf({ ...schema, properties: without(schema.properties ?? {}, 'spec') }, ''),
      ...rowsOf(spec, 'spec'),
    ]),
  ].join('\n\n')}\n`
}

function part(component: string, settings: JsonSchema): string {
  const place = `components.${component}`
  const isPlanned = supportOf(['spec', 'components', component], {}) !== 'no'
  const all = rowsOf(settings, '').filter(({ path }) => path !== 'version')
  const rows = isPlanned ? all.map((row) => marked(row, `${place}.`)) : all
  return [
    `### ${place}`,
    `${isPlanned ? '' : `**${NOT_YET}.** `}${settings.description ?? ''}`,
    rows.length > 0 ? table(rows) : 'No settings.',
  ].join('\n\n')
}

const NOT_YET = 'Not yet'

/** A row that says what of its field this release cannot plan. */
function marked(row: Row, before = ''): Row {
  const only = plannedOf(`${before}${row.path}`)
  if (only === 'all') return row
  const choices = [...row.type.matchAll(/`([^`]+)`/g)].map(([, value = '']) => value)
  const values = only.map(String)
  if (choices.length > 0 && choices.every((choice) => values.includes(choice))) return row
  const but = values.length === 0 ? '' : `, but for ${values.map((value) => `\`${value}\``).join(', ')}`
  return { ...row, description: `**${NOT_YET}**${but}. ${row.description}` }
}

/** The values of a field that can be planned. @param shown - Its path as {@link rowsOf} writes it: `network.cni (calico).mtu`. */
function plannedOf(shown: string): 'all' | readonly unknown[] {
  const path: string[] = ['spec']
  for (const part of shown.split('.')) {
    const [, name = '', entry, form] = /^([^[ ]+)(\[\])?(?: \((.+)\))?$/.exec(part) ?? []
    path.push(name.startsWith('\\<') ? '*' : name, ...(entry === undefined ? [] : ['*']))
    const isRefused = (choice: string): boolean => typeof supportOf([...path, choice], form) === 'object'
    if (form !== undefined && ['distribution', 'kind'].some(isRefused)) return []
  }
  const verdict = supportOf(path, NOT_YET)
  if (typeof verdict === 'object') return verdict.only
  if (verdict === 'yes') return 'all'
  if (supportOf(path, {}) === 'no') return []
  const entries = supportOf([...path, '*'], NOT_YET)
  return typeof entries === 'object' ? entries.only : 'all'
}

function facts(row: Row | undefined): string {
  if (row === undefined) return ''
  return row.required ? 'Needed.' : row.fallback === '' ? 'May be left out.' : `Default: ${row.fallback}.`
}

function without(properties: Readonly<Record<string, JsonSchema>>, name: string): Readonly<Record<string, JsonSchema>> {
  return Object.fromEntries(Object.entries(properties).filter(([key]) => key !== name))
}
