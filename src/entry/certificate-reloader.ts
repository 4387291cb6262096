import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Server } from 'node:tls'
import type { Log } from '../ports/log.ts'
import type { AppConfig } from './config.ts'

/**
 * Returns a function that reloads the TLS certificate if its files have changed, since many certificates last only 90
 * days. A partly written or mismatched pair is logged once and ignored.
 */
export function certificateReloader(
  server: Pick<Server, 'setSecureContext'>,
  tls: NonNullable<AppConfig['tls']>,
  log: Log,
): () => void {
  const { files } = tls
  let current = `${tls.certificate}\n${tls.key}`
  let lastError = ''
  return () => {
    if (files === undefined) return
    try {
      const cert = readFileSync(files.certificate, 'utf8').trimEnd()
      const key = readFileSync(files.key, 'utf8').trimEnd()
      const next = `${cert}\n${key}`
      if (next === current) return
      const leaf = new X509Certificate(cert)
      if (!leaf.checkPrivateKey(createPrivateKey(key)))
        throw new Error(`${files.key} does not match the certificate ${files.certificate}`)
      server.setSecureContext({ cert, key })
      current = next
      lastError = ''
      log.info('certificate renewed', { until: leaf.validTo })
    } catch (error) {
      if (String(error) !== lastError)
        log.warn('cannot load the renewed certificate; keeping the current one', { error })
      lastError = String(error)
    }
  }
}
