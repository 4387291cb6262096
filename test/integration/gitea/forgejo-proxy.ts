/**
 * Forgejo is in no package repository that the tests can use. This `fetch` changes the responses of a real Gitea where
 * Forgejo's differ, as its version 15 API description and `services/feed/action.go` have them.
 * @param batchesBlobs - False for older versions, which have no `/git/blobs?shas=`.
 */
export function asForgejo({ batchesBlobs = true } = {}): typeof fetch {
  return async (input, init) => {
    const url = new URL(input as string)
    const { pathname } = url
    if (pathname.endsWith('/file-contents')) return new Response('404 page not found', { status: 404 })
    if (pathname.endsWith('/git/blobs') && batchesBlobs) {
      const blobs: unknown[] = []
      for (const sha of url.searchParams.get('shas')!.split(','))
        blobs.push(await (await fetch(`${url.origin}${pathname}/${sha}`, init)).json())
      return Response.json(blobs)
    }
    const response = await fetch(url, init)
    if (!pathname.endsWith('/activities/feeds')) return response
    const activities = ((await response.json()) as { content: string }[]).map((activity) => {
      const [, number, firstLine] = /^(\d+)\|([^\n]*)/.exec(activity.content) ?? []
      return number === undefined ? activity : { ...activity, content: JSON.stringify([number, firstLine]) }
    })
    return Response.json(activities, { headers: { 'x-total-count': response.headers.get('x-total-count')! } })
  }
}
