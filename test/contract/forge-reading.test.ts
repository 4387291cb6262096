import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ForgeReader, RepoInfo } from '../../src/ports/forge.ts'
import { FILES, FULL, READABLE } from './forge-fixtures.ts'

/** The `ForgeReader` contract, which working copies also fulfil. */
describe.each(READABLE)('reading from a forge: $name', ({ name, open }) => {
  let place: Awaited<ReturnType<typeof open>>
  let forge: ForgeReader
  let repo: RepoInfo
  beforeAll(async () => {
    place = await open()
    ;({ forge, repo } = place)
  })
  afterAll(() => place?.[Symbol.asyncDispose]())

  test('describes its repository and rejects an unknown one', async () => {
    expect(forge.name).toBe(name)
    expect(repo).toMatchObject({ forge: name, fullName: FULL, defaultBranch: 'main' })
    expect(repo.git.sshUrl).toMatch(/^ssh:\/\/git@.*home\/lab\.git$/)
    expect(await forge.repository(repo)).toEqual(repo)
    await expect(forge.repository({ forge: repo.forge, id: '999999' })).rejects.toMatchObject({ name: 'Problem' })
  })

  test('lists and reads files at a commit and omits missing ones', async () => {
    const head = (await forge.branchHead(repo, 'main'))!
    expect(head).toMatch(/^[0-9a-f]{40}$/)
    expect([...(await forge.listFiles(repo, head, 'clusters')).keys()].sort()).toEqual([
      'clusters/home/apps/a.yaml',
      'clusters/home/cluster.yaml',
    ])
    expect([...(await forge.listFiles(repo, head, 'clusters/home/apps')).keys()]).toEqual(['clusters/home/apps/a.yaml'])
    expect((await forge.listFiles(repo, head, 'nothing')).size).toBe(0)
    expect(
      await forge.readFiles(repo, head, ['clusters/home/apps/a.yaml', 'slipway.policy.yaml', 'no/such', 'nope']),
    ).toEqual(
      new Map([
        ['clusters/home/apps/a.yaml', FILES['clusters/home/apps/a.yaml']],
        ['slipway.policy.yaml', 'x: 1\n'],
      ]),
    )
    expect(await forge.branchHead(repo, 'no-such')).toBeUndefined()
  })

  test('gives identical content the same blob ID', async () => {
    const before = (await forge.branchHead(repo, 'main'))!
    const after = await place.commit({ 'clusters/home/copy.yaml': 'kind: Cluster\n' }, 'copy')
    const [one, two] = [await forge.listFiles(repo, before, ''), await forge.listFiles(repo, after, '')]
    expect(two.get('clusters/home/copy.yaml')).toBe(one.get('clusters/home/cluster.yaml'))
    expect(two.get('README.md')).toBe(one.get('README.md'))
  })

  test('reads old commits unchanged, and finds the merge base and changed files', async () => {
    const before = (await forge.branchHead(repo, 'main'))!
    const ahead = await place.commit({ 'README.md': '# changed\n' }, 'change')
    expect((await forge.readFiles(repo, before, ['README.md'])).get('README.md')).toBe('# lab\n')
    expect((await forge.readFiles(repo, ahead, ['README.md'])).get('README.md')).toBe('# changed\n')
    expect(await forge.branchHead(repo, 'change')).toBe(ahead)
    expect(await forge.mergeBase(repo, before, ahead)).toBe(before)
    expect(await forge.mergeBase(repo, 'f'.repeat(40), ahead)).toBeUndefined()
    expect(await forge.changedFiles(repo, before, ahead)).toEqual(['README.md'])
    expect(await forge.changedFiles(repo, ahead, before)).toEqual([])
  })

  test('finds no unknown pull request and grants an unknown user no permission', async () => {
    expect(await forge.openPullRequests(repo)).toEqual([])
    expect(await forge.pullRequest(repo, 98765)).toBeUndefined()
    expect(await forge.permission(repo, 'nobody-at-all')).toMatchObject({ login: 'nobody-at-all', level: 'none' })
  })
})
