import { once } from 'node:events'
import { type IncomingMessage, request as httpRequest } from 'node:http'
import { text as readText } from 'node:stream/consumers'

export interface NotebookUser {
  /** Calls the API of the hub or of the user's server. */
  request(method: string, path: string, body?: unknown): Promise<any>
  /** Runs Python in a new kernel of the user's server, and returns what it printed. */
  execute(code: string): Promise<string>
}

/** Signs in through JupyterHub's form, and creates an API token as the hub's own page does. */
export async function signIn(origin: string, username: string, password: string): Promise<NotebookUser> {
  const cookies = new Map<string, string>()
  // The hub gives no cookie to `fetch`, which says in a header that it is no page load.
  async function browse(path: string, body?: string, type = 'application/x-www-form-urlencoded'): Promise<string> {
    const cookie = [...cookies].map((pair) => pair.join('=')).join('; ')
    const headers = { cookie, 'content-type': type, 'x-xsrftoken': cookies.get('_xsrf') ?? '' }
    const sent = httpRequest(`${origin}${path}`, { method: body === undefined ? 'GET' : 'POST', headers }).end(body)
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    const content = await readText(response)
    if (Number(response.statusCode) >= 400) throw new Error(`${path}: HTTP ${response.statusCode}`)
    for (const line of response.headers['set-cookie'] ?? []) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? []
      cookies.set(name, value)
    }
    return content
  }
  await browse('/hub/login')
  await browse('/hub/login', String(new URLSearchParams({ username, password })))
  await browse('/hub/home')
  const created = await browse(`/hub/api/users/${username}/tokens`, '{}', 'application/json')
  const headers = { authorization: `token ${JSON.parse(created).token}` }

  const request: NotebookUser['request'] = async (method, path, body) => {
    const init = { method, headers, redirect: 'error', body: body === undefined ? null : JSON.stringify(body) } as const
    const response = await fetch(`${origin}${path}`, init)
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: HTTP ${response.status} ${text}`)
    return text === '' ? undefined : JSON.parse(text)
  }
  return {
    request,
    async execute(code) {
      const kernels = `/user/${username}/api/kernels`
      const { id } = await request('POST', kernels, {})
      const socket = new WebSocket(`${origin}${kernels}/${id}/channels`, { headers } as never)
      const { promise, resolve, reject } = Promise.withResolvers<string>()
      let output = ''
      socket.addEventListener('close', () => reject(new Error('the kernel closed its connection')))
      socket.addEventListener('message', ({ data }) => {
        const { msg_type: type, content, parent_header: parent } = JSON.parse(String(data))
        if (parent.msg_id !== id) return
        if (type === 'stream') output += content.text
        if (type === 'error') output += `${content.ename}: ${content.evalue}`
        if (type === 'status' && content.execution_state === 'idle') resolve(output.trim())
      })
      await Promise.race([once(socket, 'open'), promise])
      const header = { msg_id: id, msg_type: 'execute_request', session: id, username, version: '5.3' }
      const content = { code, silent: false }
      socket.send(JSON.stringify({ channel: 'shell', header, parent_header: {}, metadata: {}, content }))
      return promise.finally(() => socket.close())
    },
  }
}
