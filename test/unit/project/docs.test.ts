import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { generatedPages } from '../../../docs/pages.ts'
import { runnerExample } from '../../../docs/runner-page.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { RunnerConfigDocument } from '../../../runner/config.ts'
import { readCommands } from '../../../src/core/policy/comment-command.ts'
import { kubeVipPod } from '../../../templates/machines/common/kube-vip.ts'

const page = (path: string): string => readFileSync(path, 'utf8')
/** Rows of every table on a page, with trimmed cells. */
const rows = (text: string): readonly (readonly string[])[] =>
  text
    .split('\n')
    .filter((line) => line.startsWith('| '))
    .map((line) =>
      line
        .split(/(?<!\\)\|/)
        .map((cell) => cell.trim())
        .slice(1, -1),
    )
const unique = (names: Iterable<string>): readonly string[] => [...new Set(names)].sort()

test.each([...generatedPages()])('%s is up to date; `npm run docs` writes it', (path, text) => {
  expect(existsSync(path) ? page(path) : '').toBe(text)
})

describe('written pages', () => {
  // The real tier selects shell blocks by position, so a new block must be added there too.
  test.each([
    ['air-gapped.md', 5],
    ['back-up-and-restore.md', 6],
    ['back-up-postgresql.md', 4],
    ['../tutorials/first-week.md', 6],
    ['add-resize-remove-nodes.md', 2],
    ['upgrade-kubernetes.md', 3],
  ])('%s shows only commands that `npm run test:real` runs', (name, run) => {
    expect(page(`docs/how-to/${name}`).match(/^```sh$/gm)).toHaveLength(run)
  })

  test('the air-gap page names the kube-vip version that clusters get', () => {
    const pod = JSON.stringify(kubeVipPod({ host: '10.4.0.10', port: 6443, keptBy: 'kube-vip', certSANs: [] }))
    const [, image = 'none'] = /"image":"([^"]+)"/.exec(pod) ?? []
    expect(page('docs/how-to/air-gapped.md')).toContain(`\`${image}\``)
  })

  test('the tarball and the image are named with the version of the package', () => {
    const text = globSync(['README.md', 'docs/**/*.md', 'deploy/**/*.yaml']).map(page).join('\n')
    const versions = text.match(/(?<=slipway-cli-|slipway:|newTag: )\d+\.\d+\.\d+/g) ?? []
    expect(unique(versions)).toEqual([manifest.version])
  })

  test('the example of runner.yaml is valid', () => {
    const read = RunnerConfigDocument.parse(parse(runnerExample))
    expect(read.allow.steps).toBe('all')
    expect(read.connections['lab']?.kind).toBe('proxmox')
  })

  test('the settings page names every setting of the app, and no other', () => {
    const names = (text: string) => unique([...text.matchAll(/\bSLIPWAY_[A-Z_]*[A-Z]/g)].map(([name]) => name))
    const mentioned = names(globSync('src/entry/{settings,forges}/*.ts').map(page).join('\n')).filter(
      (name) => !/^SLIPWAY_GIT(HUB|LAB|EA)$/.test(name),
    )
    // `NAME_FILE` shares the row of `NAME`.
    const settings = mentioned.filter((name) => !mentioned.some((base) => name === `${base}_FILE`))
    const shown = rows(page('docs/reference/configuration.md')).flatMap(([first = '']) => names(first))
    expect(unique(shown)).toEqual(settings)
  })

  test('the Proxmox page gives every privilege that doctor checks', () => {
    const names = (text: string) =>
      unique([...text.matchAll(/\b(?:VM|Datastore|SDN|Sys)\.[A-Z][\w.]*\w/g)].map(([name]) => name))
    const asked = names(
      ['', '/privileges', '/network', '/tags']
        .map((part) => page(`runner/providers/proxmox/doctor${part}.ts`))
        .join('\n'),
    )
    expect(asked.length).toBeGreaterThan(10)
    const given = names(page('docs/how-to/prepare-proxmox.md'))
    expect(asked.filter((name) => !given.includes(name))).toEqual([])
  })

  test('every command of slipway that a page shows exists', () => {
    const known = [...page('docs/reference/cli.md').matchAll(/^## (.+)$/gm)].map(([, name = '']) => name)
    const shown = ['tutorials', 'how-to'].flatMap((folder) =>
      readdirSync(`docs/${folder}`).flatMap((file) =>
        [
          ...page(`docs/${folder}/${file}`).matchAll(
            /(?:^ *|npx )slipway(?: -C \S+| --config \S+)* ([a-z]+)( [a-z]+)?/gm,
          ),
        ].map(([, name = '', more = '']) => (known.includes(name) ? name : `${name}${more}`)),
      ),
    )
    expect(shown.length).toBeGreaterThan(30)
    expect(unique(shown).filter((name) => !known.includes(name))).toEqual([])
  })

  test('every command on the comment commands page is recognized', () => {
    const shown = rows(page('docs/reference/comments.md')).flatMap(
      ([first = '']) => /`(\/slipway [a-z]+)`/.exec(first)?.[1] ?? [],
    )
    expect(shown.map((text) => readCommands(text)[0]?.kind)).toEqual(['plan', 'apply', 'status', 'cancel', 'revert'])
  })
})
