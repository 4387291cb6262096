import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { describe, expect, test } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { specPages } from '../../../../docs/spec-pages.ts'
import { blueprint } from '../../../../src/blueprint/blueprint.ts'
import { noFacts } from '../../../../src/core/model/facts.ts'
import { planCluster } from '../../../../src/core/planner/plan-cluster.ts'
import { clusterJsonSchema } from '../../../../src/blueprint/schemas.ts'
import { example, parse, ROOT } from './home.ts'

const REFERENCE = ['a-proxmox-cilium', 'b-k3s-gpu-lab', 'c-kubespray-hosts', 'd-k3s-tailnet']

test.each(['home', ...REFERENCE])('%s is valid', (name) => {
  const { path, text } = example(name)
  const { spec, problems } = parse(text, path)
  expect(problems).toEqual([])
  expect(spec?.name).toBe(name)
})

test("the README's cluster is valid, and plans without a warning", () => {
  const [, text = ''] = /^```yaml\n(.*?)^```/ms.exec(readFileSync(join(ROOT, 'README.md'), 'utf8')) ?? []
  const { spec, problems } = parse(text)
  expect(problems).toEqual([])
  const { plan, problems: refused } = planCluster(spec!, blueprint(spec!), noFacts('home'))
  expect(refused).toEqual([])
  expect(plan?.machines).toHaveLength(3)
  expect(blueprint(spec!).advisories ?? []).toEqual([])
})

describe('the JSON schema', () => {
  const validate = new Ajv2020({ strict: false, validateFormats: false }).compile(clusterJsonSchema())

  test.each([...REFERENCE, 'home'])('accepts %s', (name) => {
    validate(parseYaml(example(name).text))
    expect(validate.errors).toBeNull()
  })

  test('rejects an unknown field', () => {
    expect(validate(parseYaml(example('home').text.replace('storage:', 'storrage:')))).toBe(false)
  })

  test('describes every field', () => {
    const bare: string[] = []
    const walk = (schema: ReturnType<typeof clusterJsonSchema>, path: string) => {
      for (const [name, inner] of Object.entries(schema.properties ?? {})) {
        if ((inner.description ?? '') === '') bare.push(`${path}.${name}`)
        walk(inner, `${path}.${name}`)
      }
      for (const inner of [...(schema.anyOf ?? []), ...(schema.oneOf ?? [])]) walk(inner, path)
      if (schema.items !== undefined) walk(schema.items, path)
      if (typeof schema.additionalProperties === 'object') walk(schema.additionalProperties, `${path}.*`)
    }
    walk(clusterJsonSchema(), '')
    expect(bare).toEqual([])
  })
})

test.each([...specPages()])('%s is up to date; `npm run docs` writes it', (path, text) => {
  expect(readFileSync(join(ROOT, path), 'utf8')).toBe(text)
})

function parseExample(name: string): ReturnType<typeof parse> {
  const { path, text } = example(name)
  return parse(text, path)
}

test.each([
  ['a-proxmox-cilium', ['cephfs', 'cephfs-classes']],
  ['b-k3s-gpu-lab', ['jupyterhub', 'jupyterhub-route']],
] as const)('%s has its components in the bundle', (name, wanted) => {
  const { components, bundle } = blueprint(parseExample(name).spec!)
  expect(components.map((component) => component.name)).toEqual(expect.arrayContaining([...wanted]))
  for (const component of wanted)
    expect([...bundle.keys()].some((file) => file.includes(`/components/${component}`))).toBe(true)
})

test.each(REFERENCE)('%s makes a plan that prepares every machine', (name) => {
  const { spec: planned, problems: left } = parseExample(name)
  expect(left).toEqual([])
  const { plan, problems: refused } = planCluster(planned!, blueprint(planned!), noFacts(name))
  expect(refused).toEqual([])
  expect(plan?.steps.map(({ id }) => id)).toEqual(
    expect.arrayContaining(planned!.machines.map((machine) => `prepare-host/${machine.name}`)),
  )
})
