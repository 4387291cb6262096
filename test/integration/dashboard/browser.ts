import { type Browser, chromium } from 'playwright-core'

export const CHROMIUM = process.env['SLIPWAY_CHROMIUM'] ?? '/usr/bin/chromium'

/** Starts Debian's Chromium, or the browser in `SLIPWAY_CHROMIUM`. It can reach nothing but loopback. */
export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: CHROMIUM,
    args: ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    timeout: 0,
  })
}

/** Only ends a hung test. */
export const BROWSER_TIMEOUT_MS = 120_000
