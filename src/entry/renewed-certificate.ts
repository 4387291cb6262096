import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Server } from 'node:tls'
import type { Log } from '../ports/log.ts'
import type { AppConfig } from './config.ts'

/**
 * Looks at the files of the app's certificate again with each call, and has the server take them once they have changed:
 * many certificates last for 90 days. What is half written, or no pair, is told once and changes nothing.
 */
export function renewedCertificate(
  server: Pick<Server, 'setSecureContext'>,
  tls: NonNullable<AppConfig['tls']>,
  log: Log,
): () => void {
  const { files } = tls
  let current = `${tls.certificate}\n${tls.key}`
  let told = ''
  return () => {
    if (files === undefined) return
    try {
      const cert = readFileSync(files.certificate, 'utf8').trimEnd()
      const key = readFileSync(files.key, 'utf8').trimEnd()
      const next = `${cert}\n${key}`
      if (next === current) return
      const leaf = new X509Certificate(cert)
      if (!leaf.checkPrivateKey(createPrivateKey(key)))
        throw new Error(`${files.key} is not the key of ${files.certificate}`)
      server.setSecureContext({ cert, key })
      current = next
      told = ''
      log.info('certificate renewed', { until: leaf.validTo })
    } catch (error) {
      if (String(error) !== told) log.warn('reading the renewed certificate; the old one stays', { error })
      told = String(error)
    }
  }
}
