import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, vi } from 'vitest'
import { followFirstTutorial, REPOSITORY, WAIT } from './first-tutorial.ts'

export const APPS = 'clusters/home/apps'
export const HEALTHY = /✔ \*\*Rolled out to `home`\*\*/
export const FAILED = /### `home`: the rollout failed/
/** Longer than Kubernetes's progress deadline of ten minutes. */
const RESULT_MS = 14 * 60_000

/** Collects the bodies of notifications. */
async function notificationServer(): Promise<{ readonly url: string; readonly bodies: readonly string[] }> {
  const bodies: string[] = []
  const server = createServer(
    (request, response) => void text(request).then((body) => response.end(String(bodies.push(body)))),
  )
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/topic`, bodies }
}

/** The first tutorial's cluster with notifications, and helpers that push changes and read their results. */
export async function openRolloutStory(options: Parameters<typeof followFirstTutorial>[0]) {
  const notifications = await notificationServer()
  const homelab = await followFirstTutorial(options, {
    SLIPWAY_LISTEN: '127.0.0.1:0',
    SLIPWAY_NOTIFY_NTFY_URL: notifications.url,
  })
  const { api, comment, cwd, shell } = homelab
  const statusOf = async (commit: string) =>
    (
      await api<{ statuses: { context: string; status: string; description: string }[] | null }>(
        'GET',
        `${REPOSITORY}/commits/${commit}/status`,
      )
    ).statuses?.find(({ context }) => context.includes('home'))
  return {
    ...homelab,
    notifications,
    statusOf,
    /** Commits files on top of the default branch, and pushes them to a branch. `null` deletes a file. */
    push: async (branch: string, files: Readonly<Record<string, string | null>>, script = ''): Promise<string> => {
      await shell('git fetch -q origin && git checkout -q --detach origin/main')
      for (const [path, content] of Object.entries(files)) {
        mkdirSync(dirname(join(cwd, path)), { recursive: true })
        if (content === null) rmSync(join(cwd, path))
        else writeFileSync(join(cwd, path), content)
      }
      await shell(
        `${script}\ngit add -A clusters charts && git commit -qm ${branch} && git push -q origin HEAD:refs/heads/${branch}`,
      )
      return (await shell('git rev-parse HEAD')).trim()
    },
    result: async (pull: number, pattern: RegExp): Promise<string> => {
      const body = await comment(pull, pattern, RESULT_MS)
      console.log(`#${pull}: ${body.split('<details>')[0]}`)
      return body
    },
    expectStatus: (commit: string, status: string) =>
      vi.waitFor(async () => expect(await statusOf(commit)).toMatchObject({ status }), { ...WAIT, timeout: RESULT_MS }),
    mergeCommit: async (pull: number) =>
      (await api<{ merge_commit_sha: string }>('GET', `${REPOSITORY}/pulls/${pull}`)).merge_commit_sha,
    comments: async (pull: number) =>
      (await api<{ body: string }[]>('GET', `${REPOSITORY}/issues/${pull}/comments`)).map(({ body }) => body),
  }
}
