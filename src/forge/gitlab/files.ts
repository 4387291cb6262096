import * as z from 'zod'
import { Problem } from '../../core/base/problem.ts'
import { BATCH_FILES, type RepoRef } from '../../ports/forge.ts'
import type { CommitListings } from '../commit-listings.ts'
import { type BlobContent, type FileEntry, type FileSource, isRegularFile, textContent } from '../file-reader.ts'
import { withRetry } from '../forge-problem.ts'
import { LimitedMap } from '../../core/base/limited-map.ts'
import type { GitlabClient } from './client.ts'

/** Paths whose blob ID and size are cached. */
const CACHED_PATHS = 10_000

/** `size` is a BigInt, which GraphQL sends as a string. */
const Entry = z.object({ path: z.string(), oid: z.string(), mode: z.string(), size: z.coerce.number() })
/** `rawTextBlob` is null for a binary file. */
const Text = z.object({ oid: z.string(), rawTextBlob: z.string().nullable() })

/** Reads files through GraphQL's `blobs`. REST needs a request per file, and its trees have no sizes. */
export function gitlabFiles(client: GitlabClient, listings: CommitListings): FileSource {
  /** `null` if the path is not a regular file. */
  const entries = new LimitedMap<FileEntry | null>(CACHED_PATHS)

  async function blobs<Shape extends z.ZodRawShape>(
    repo: RepoRef,
    ref: string,
    paths: readonly string[],
    node: z.ZodObject<Shape>,
  ): Promise<readonly z.infer<z.ZodObject<Shape>>[]> {
    const query = `query($project: ID!, $ref: String!, $paths: [String!]!) {
      projects(ids: [$project], first: 1) { nodes { repository {
        blobs(ref: $ref, paths: $paths, first: ${BATCH_FILES}) { nodes { ${Object.keys(node.shape).join(' ')} } }
      } } }
    }`
    const repository = z.object({ blobs: z.object({ nodes: z.array(node) }).nullable() }).nullable()
    const schema = z.object({ projects: z.object({ nodes: z.array(z.object({ repository })) }) })
    const variables = { project: `gid://gitlab/Project/${repo.id}`, ref, paths }
    const data = await withRetry(() => client.request('reading files', schema, () => client.graphql(query, variables)))
    const nodes = data.projects.nodes[0]?.repository?.blobs?.nodes
    if (nodes !== undefined) return nodes
    // GraphQL reports missing access as an empty result, which must not pass for missing files.
    throw new Problem({
      code: 'forge.not-found',
      what: `reading files on GitLab: the repository of project ${repo.id} is not accessible`,
      remedy: 'Check that the user of the access token is a member of this project.',
      retry: 'later',
    })
  }

  return {
    async stat(repo, commit, paths) {
      const key = (path: string): string => `${repo.id}/${commit}/${path}`
      const listed = (await listings.peek(repo, commit))?.files
      // An empty listing proves nothing, because missing access looks the same.
      const isAbsent = (path: string): boolean => listed !== undefined && listed.size > 0 && !listed.has(path)
      const known = new Map(paths.map((path) => [path, isAbsent(path) ? null : entries.get(key(path))]))
      const unknown = paths.filter((path) => known.get(path) === undefined)
      const found = unknown.length === 0 ? [] : await blobs(repo, commit, unknown, Entry)
      for (const { path, oid, mode, size } of found)
        if (isRegularFile(mode)) known.set(path, { path, blob: oid, bytes: size })
      for (const path of unknown) entries.set(key(path), known.get(path) ?? null)
      return paths.flatMap((path) => known.get(path) ?? [])
    },
    async read(repo, commit, files) {
      const found = await blobs(
        repo,
        commit,
        files.map(({ path }) => path),
        Text,
      )
      const texts = new Map(found.map(({ oid, rawTextBlob }) => [oid, rawTextBlob]))
      return new Map(
        files.map(({ path, blob, bytes }): [string, BlobContent] => {
          const text = texts.get(blob)
          if (text === undefined)
            throw new Problem({
              code: 'forge.unavailable',
              what: `GitLab listed ${path} but did not return it`,
              retry: 'later',
            })
          return [blob, text === null ? { kind: 'binary' } : textContent(text, bytes)]
        }),
      )
    },
  }
}
