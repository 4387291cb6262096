import { expect, test } from 'vitest'
import { home, parse } from './home.ts'

/** The home cluster, with additional worker disks and the given components. */
const withDisks = (purposes: readonly string[], components: string): string =>
  home(
    [
      'disk: 60GiB',
      `disk: 60GiB, extraDisks: [${purposes.map((name) => `{ storage: nvme, size: 1TiB, purpose: ${name} }`).join(', ')}]`,
    ],
    ['  gitops:', `  components: { ${components} }\n  gitops:`],
  )

test.each([
  ['two disks with the same purpose', ['a', 'a'], 'scratch: { purpose: a }', '"w-1" has two disks for "a"'],
  [
    'a storage class for a disk that no worker has',
    ['a'],
    'scratch: { purpose: b }',
    'no worker has an extra disk for "b"',
  ],
  [
    'a path that /etc/fstab cannot name',
    ['a'],
    "scratch: { purpose: a, path: '/srv/a#b' }",
    'a disk cannot be mounted at /srv/a#b',
  ],
  [
    'one disk at two paths',
    ['a'],
    'scratch: { purpose: a }, local-path: { purpose: a }',
    'local-path and scratch have the same purpose, "a"',
  ],
] as const)('rejects %s', (_name, purposes, components, what) => {
  const { problems, spec } = parse(withDisks(purposes, components))
  expect(problems).toMatchObject([{ code: 'spec.extra-disk', what, remedy: expect.any(String) }])
  expect(spec).toBeUndefined()
})
