import { afterAll, beforeAll, expect, test } from 'vitest'
import type { ForgeReader, RepoInfo } from '../../src/ports/forge.ts'
import { FILES, FULL, type READABLE } from './forge-fixtures.ts'

/** The `ForgeReader` contract, which working copies also fulfil. */
export function forgeReadingContract({ name, open }: (typeof READABLE)[number]): void {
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

  test('reports binary and oversized files, and reads text that GraphQL would truncate', async () => {
    const files = { binary: 'a\0b', 'too-large': 'x'.repeat(1_048_577), long: 'ü'.repeat(300_000), empty: '' }
    const head = await place.commit(files, 'kinds')
    const batch = await forge.readBatch(repo, head, [...Object.keys(files), 'clusters', 'missing'])
    expect(batch.remaining).toEqual([])
    expect([...batch.files.keys()]).toEqual(Object.keys(files))
    expect(Object.fromEntries(batch.files)).toMatchObject({
      binary: { kind: 'binary', bytes: 3, problem: { code: 'forge.file-binary' } },
      'too-large': { kind: 'too-large', problem: { what: 'too-large has 1048577 bytes, but the limit is 1048576' } },
      long: { kind: 'text', text: files.long },
      empty: { kind: 'text', text: '' },
    })
    expect((await forge.listFiles(repo, head, '')).has('too-large')).toBe(true)
    await expect(forge.readFiles(repo, head, ['too-large'])).rejects.toMatchObject({ code: 'forge.file-too-large' })
  })

  test("defers files beyond the batch's file or byte limit to the next call", async () => {
    const many = Object.fromEntries(Array.from({ length: 130 }, (_, i) => [`dir-${i}/a.yaml`, `n: ${i}\n`]))
    const large = Object.fromEntries(Array.from({ length: 9 }, (_, i) => [`large/${i}`, `${i}`.padEnd(500_000)]))
    const head = await place.commit({ ...many, ...large }, 'batches')
    const first = await forge.readBatch(repo, head, Object.keys(many))
    expect([first.files.size, first.remaining]).toEqual([100, Object.keys(many).slice(100)])
    expect((await forge.readBatch(repo, head, Object.keys(large))).remaining).toEqual(['large/8'])
    const all = { ...many, ...large }
    expect(Object.fromEntries(await forge.readFiles(repo, head, Object.keys(all)))).toEqual(all)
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
}
