import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'

const MIRROR_TIMEOUT_MS = 60_000

/** Sends a GET request to a mirror. The caller reads the response body. */
export function fetchFromMirror(url: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = (url.startsWith('https:') ? getHttps : getHttp)(url, { timeout: MIRROR_TIMEOUT_MS }, resolve)
    request.on('timeout', () => request.destroy(new Error(`${url} timed out`)))
    request.on('error', reject)
  })
}
