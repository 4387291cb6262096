import { expect, test } from 'vitest'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { findRule, parseConfigFile } from '../../../src/secrets/sops/index.ts'
import { starterSops } from '../../../templates/starters/repository.ts'
import { emptyFacts, enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { merged, pullRequestOf } from './scenario.ts'

const [{ recipient: ADA }, { recipient: HOME }] = [await newAgeKey(), await newAgeKey()]
const STARTER = starterSops('home', [ADA])
const SECRET = 'clusters/home/apps/db.sops.yaml'

/** Builds a cluster in a repository with these files, and returns the pull requests that are open afterwards. */
async function built(h: Harness, files: Record<string, string>) {
  const runner = await enrolled(h)
  h.forge.push('main', files)
  await merged(h, { spec: homeSpec().replace('engine: flux', 'engine: flux, secrets: { sops: true }') })
  await runner.facts({ ...emptyFacts('home'), gitops: { engine: 'flux', recipient: HOME } })
  await h.drain()
  return h.forge.openPullRequests(h.forge.repo)
}

async function proposed(text: string, path = '.sops.yaml'): Promise<string | undefined> {
  const h = await harness()
  const [pull] = await built(h, { [path]: text })
  return pull && (await h.forge.readFiles(h.forge.repo, pull.head, [path])).get(path)
}

test("proposes the cluster's recipient once, in a pull request that passes the check", async () => {
  const h = await harness()
  const [pull, ...others] = await built(h, { '.sops.yaml': STARTER })
  expect(others).toEqual([])
  const files = await h.forge.readFiles(h.forge.repo, pull!.head, ['.sops.yaml'])
  expect(files.get('.sops.yaml')).toBe(`${STARTER}          - ${HOME}\n`)
  await h.hint({ kind: 'pull-changed', number: pull!.number })
  expect((await pullRequestOf(h, pull!.number))?.check.state).toBe('success')

  // A user who removes the recipient is not asked again.
  h.forge.merge(pull!.number)
  h.forge.push('main', { '.sops.yaml': STARTER })
  await merged(h, {
    branch: 'more',
    spec: homeSpec(['w-1', 'w-9']).replace('engine: flux', '$&, secrets: { sops: true }'),
  })
  await h.catchUp()
  expect(await h.forge.openPullRequests(h.forge.repo)).toEqual([])
})

test.each([
  ['a catch-all rule', `creation_rules:\n- encrypted_regex: ^data$\n  age: ${ADA} # me\n`],
  ['a rule for every cluster', `creation_rules:\r\n  - path_regex: clusters/.*\r\n    age: ${ADA}\r\n`],
  ['an alternative', `creation_rules:\n  - path_regex: ^clusters/home/|^clusters/edge/\n    age: ${ADA}\n`],
  ['a shared list', `creation_rules:\n  - path_regex: ^clusters/home/\n    age: &us [${ADA}]\n  - age: *us\n`],
])('with %s, the cluster gets access to its own files only', async (_, text) => {
  const [before, after] = [parseConfigFile('.sops.yaml', text), parseConfigFile('.sops.yaml', (await proposed(text))!)]
  expect(findRule(after, SECRET)).toMatchObject({
    keyGroups: [[ADA, HOME]],
    selection: findRule(before, SECRET)!.selection,
  })
  expect(findRule(after, 'clusters/edge/apps/db.sops.yaml')?.keyGroups).toEqual([[ADA]])
})

test("edits the file in the cluster's directory", async () => {
  const text = `creation_rules:\n  - age: ${ADA}\n`
  expect(await proposed(text, 'clusters/home/.sops.yaml')).toBe(text.replace(ADA, `${ADA},${HOME}`))
})

test.each([
  ['has the recipient', starterSops('home', [ADA, HOME])],
  ['has no rule for the cluster', starterSops('edge', [ADA])],
  ['splits the key', `${STARTER}      - age: [${ADA}]\n`],
  ['is invalid', 'creation_rules: 1\n'],
])('proposes nothing if .sops.yaml %s', async (_, text) => {
  expect(await proposed(text)).toBeUndefined()
})
