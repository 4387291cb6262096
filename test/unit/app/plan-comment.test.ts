import { expect, test } from 'vitest'
import { newAgeKey } from '../../../src/secrets/age.ts'
import { deployment } from '../../support/manifests.ts'
import { finishRun } from './built-cluster.ts'
import { enrolled } from './fake-runner.ts'
import { type Harness, harness, homeSpec } from './harness.ts'
import { merged, openAndPlan, SPEC } from './scenario.ts'

const commentOf = ({ forge }: Harness, number: number): string => forge.comments.get(`${number}/plan`) ?? ''
const visible = (comment: string): string => comment.replaceAll(/<details>[\s\S]*?<\/details>/g, '')
const titleOf = (comment: string): string | undefined => /^### `home`: (.*)/m.exec(comment)?.[1]

async function running(spec = homeSpec()) {
  const h = await harness()
  const runner = await enrolled(h)
  await merged(h, { spec })
  await finishRun(h, runner, spec)
  let branches = 0
  const propose = (text: string, fork = false) => openAndPlan(h, { spec: text, branch: `b${branches++}`, fork })
  return { h, propose, comment: async (text: string, fork = false) => commentOf(h, await propose(text, fork)) }
}

const chart = (values: string): string =>
  `${homeSpec()}  charts: { wiki: { repository: 'https://charts.example.org', chart: wiki, version: 1.2.3, namespace: wiki, values: ${values} } }\n`

test('the headline of an upgrade names the versions, and SSH keys are mentioned only for new machines', async () => {
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIF7U4qAfI9pu0z1sCou5q8p5w2wZ6Cu7No1s6g2r4e5F'
  const spec = (version: string, workers = ['w-1']) =>
    homeSpec(workers).replace('1.36.3', version).replace('bridge:', `authorizedKeys: [${key}], bridge:`)
  const { comment } = await running(spec('1.35.4'))
  const upgrade = await comment(spec('1.36.3'))
  expect(titleOf(upgrade)).toBe(
    'Kubernetes 1.35 → 1.36, 1 machine restarts its kubelet, 1 is drained, nothing is destroyed',
  )
  expect(upgrade).not.toContain('SSH keys')
  expect(await comment(spec('1.35.4', ['w-1', 'w-2']))).toContain('SSH keys get root access')
})

test("the engine's components are in the headline and in the visible part", async () => {
  const added = await (await running()).comment(chart('{}'))
  expect(titleOf(added)).toBe('adds wiki, no machine changes')
  expect(visible(added)).toContain('the GitOps engine adds `wiki` 1')
  const { comment } = await running(chart('{}'))
  const upgraded = await comment(chart('{}').replace('1.2.3', '1.3.0'))
  expect(titleOf(upgraded)).toBe('wiki 1.2.3 → 1.3.0, no machine changes')
  expect(visible(upgraded)).toContain('changes `wiki` 1.2.3 → 1.3.0')
  expect(upgraded).toContain('\n-      version: 1.2.3\n+      version: 1.3.0\n')
  expect(upgraded).not.toContain('```yaml')
  expect(titleOf(await comment(homeSpec()))).toContain('removes wiki')
})

test('a new component is named without its namespace, and the cluster is not said to match', async () => {
  const added = await (await running()).comment(`${homeSpec()}  components: { local-path: { default: true } }\n`)
  expect(titleOf(added)).toBe('adds local-path, no machine changes')
  expect(added).not.toContain('matches the spec')
})

test.each([
  ['{ auth: { apiToken: s3cr3t-4f9a1c77 } }', '`charts.wiki.values.auth.apiToken`'],
  ["{ dsn: 'postgres://wiki:s3cr3t-4f9a1c77@db/wiki' }", '`charts.wiki.values`'],
])('a credential in the values %s is named and not repeated', async (values, name) => {
  const text = await (await running()).comment(chart(values))
  expect(text).toContain(`unencrypted credential in ${name}`)
  expect(text).not.toContain('s3cr3t')
})

test('values that only name a Secret are shown without a warning', async () => {
  const text = await (await running()).comment(chart('{ auth: { existingSecret: wiki-login } }'))
  expect(text).toMatch(/^(?!.*unencrypted).*existingSecret: wiki-login/s)
})

test("a fork's change to an existing cluster shows the difference of the files, not a new cluster", async () => {
  const { comment } = await running()
  const grown = await comment(homeSpec(['w-1', 'w-2']), true)
  expect(titleOf(grown)).toBe('adds w-2 (from a fork, not planned)')
  expect(grown).not.toMatch(/create-vm|Estimated|closet/)
  expect(await comment(homeSpec([]), true)).toContain('whose data would be lost:** `w-1`')
})

test('a cluster that no runner has inspected is not simply told to merge', async () => {
  const h = await harness()
  const first = await openAndPlan(h)
  expect(commentOf(h, first)).toContain('**Next:** run `slipway doctor`')
  h.forge.merge(first)
  await h.hint({ kind: 'pull-changed', number: first })
  const number = await openAndPlan(h, { branch: 'grow', spec: homeSpec(['w-1', 'w-2']) })
  expect(commentOf(h, number)).toContain('**Next:** wait until a runner has inspected')
})

test('the first .sops.yaml is a note below the plan, not an alert above it', async () => {
  const h = await harness()
  const { recipient } = await newAgeKey()
  h.forge.push('first', { [SPEC]: homeSpec(), '.sops.yaml': `creation_rules: [{ age: ${recipient} }]\n` })
  const number = h.forge.open('first')
  await h.hint({ kind: 'pull-changed', number })
  expect(commentOf(h, number)).toMatch(/^### `home`: a new cluster.*\nThe new `.sops.yaml` encrypts secrets to `age1/s)
})

test('only the comment for a new cluster names its version and addresses', async () => {
  const { h, comment } = await running()
  expect(visible(commentOf(h, 1))).toMatch(/Kubernetes\*\* `1\.36\.3`.*`cp-1` `10\.4\.0\.11`, `w-1` `10\.4\.0\.21`/s)
  expect(await comment(homeSpec(['w-1', 'w-2']))).not.toContain('Addresses:')
})

test('a comment says how to push after the bundle commit, and how to resolve a conflict in the bundle', async () => {
  const { h, propose } = await running()
  const first = await propose(chart('{}'))
  const second = await propose(homeSpec().replace(/^ {2}machines:/m, '  components: { local-path: {} }\n$&'))
  expect(visible(commentOf(h, second))).toContain('Run `git pull --rebase` before you push again')
  expect(commentOf(h, second)).not.toContain('slipway render')
  const commit = h.forge.merge(first)
  await h.hint({ kind: 'branch-pushed', branch: 'main', commit })
  expect(visible(commentOf(h, second))).toMatch(/`main` has also changed generated files.*slipway render home/s)
})

test('two open pull requests that take the same address are both told, until one gives way', async () => {
  const { h, propose } = await running()
  const first = await propose(homeSpec(['w-1', 'a']))
  const second = await propose(homeSpec(['w-1', 'b']).replace('id: 412', 'id: 413'))
  expect(commentOf(h, first)).toContain(`${second} is open and also takes address 10.4.0.22. `)
  expect(commentOf(h, second)).toContain(`${first} is open and also takes address 10.4.0.22. `)

  h.forge.push('b1', { [SPEC]: homeSpec(['w-1', 'b']).replace('id: 412', 'id: 413').replace('0.22', '0.23') })
  await h.hint({ kind: 'pull-changed', number: second })
  expect(commentOf(h, first) + commentOf(h, second)).not.toContain('also takes')

  const third = await propose(homeSpec(['w-1', 'c']))
  expect(commentOf(h, first)).toContain('also takes address 10.4.0.22, VM ID 412')
  const pullRequest = h.forge.pullRequest.bind(h.forge)
  h.forge.pullRequest = async (repo, number) => ({
    ...(await pullRequest(repo, number))!,
    ...(number === third && { state: 'closed' }),
  })
  await h.hint({ kind: 'pull-changed', number: third })
  expect(commentOf(h, first)).not.toContain('also takes')
})

test('a pull request that adds an existing host says that no runner has inspected it', async () => {
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHalvLsOM8VYTNhEtfZLFoCg19AkdOiAURTTC9DR7VVh'
  const host = `  machines:\n    - { name: nuc, role: worker, host: ada@10.4.0.77, hostKey: ${key} }\n`
  const { comment } = await running()
  expect(visible(await comment(homeSpec().replace('  machines:\n', host)))).toMatch(
    /No runner has inspected nuc.*`slipway doctor`/,
  )
  expect(await comment(homeSpec(['w-1', 'w-2']))).not.toContain('No runner has inspected')
})

test.each(['{ auth: { apiToken: s3cr3t-4f9a1c77 } }', '{ env: [{ name: API_TOKEN, value: s3cr3t-4f9a1c77 }] }'])(
  "the bundle's diff does not repeat the credential in %s when it is removed",
  async (values) => {
    const text = await (await running(chart(values))).comment(chart('{}'))
    expect(text).toContain('changed `clusters/home/gitops/')
    expect(text).not.toContain('s3cr3t')
  },
)

test("a fork's change to an app is shown field by field", async () => {
  const { h } = await running()
  const file = 'clusters/home/apps/web.yaml'
  h.forge.push('main', { 'clusters/home/apps/kustomization.yaml': null, [file]: deployment() })
  h.forge.push('scale', { [file]: deployment('web', 3) })
  const number = h.forge.open('scale', { fork: true })
  await h.hint({ kind: 'pull-changed', number })
  expect(titleOf(commentOf(h, number))).toBe('Deployment web changed (from a fork, not planned)')
  expect(visible(commentOf(h, number))).toContain('| Deployment `default/web` | replicas `1` → `3` |')
})

test('a destructive plan names the cooling-off time, and after the merge no longer asks for a merge', async () => {
  const { h, propose, comment } = await running(homeSpec(['w-1', 'w-2']))
  expect(await comment(homeSpec(['w-1', 'w-2', 'w-3']))).not.toContain('cooling-off')
  const number = await propose(homeSpec(['w-1']))
  expect(titleOf(commentOf(h, number))).toBe('1 machine leaves and is destroyed')
  expect(commentOf(h, number)).toMatch(/\*\*Next:\*\* merge .* cooling-off time of 10 min/)
  h.forge.merge(number)
  await h.hint({ kind: 'pull-changed', number })
  expect(commentOf(h, number)).toMatch(/\*\*Destroys `w-2`.*\*\*Merged\.\*\*/s)
  expect(commentOf(h, number)).not.toContain('Next:')
})
