import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import type { StartApp } from '../e2e/environment.ts'
import { freePort } from './free-port.ts'
import { type RunningUp, startUp } from './running-up.ts'

/** Gives `up` only the forge's credentials, in `up.env`, and the token with which the story calls the admin API. */
export async function upMode(...[settings, log]: Parameters<StartApp>) {
  const port = await freePort()
  const stored = Object.entries(settings).filter(([name]) => /_(GITHUB|GITLAB|GITEA|ADMIN)_(?!WEBHOOK)/.test(name))
  let directory = ''
  let running: RunningUp | undefined
  const start = async (): Promise<void> => {
    running = await startUp(directory, { SLIPWAY_LISTEN: `127.0.0.1:${port}` }, (text) => log.info(text))
  }
  return {
    url: `http://127.0.0.1:${port}`,
    async startWithRunner(runnerYaml: string) {
      directory = dirname(runnerYaml)
      mkdirSync(join(directory, 'state'))
      const lines = stored.map(([name, value]) => `${name}="${value}"\n`)
      writeFileSync(join(directory, 'state/up.env'), lines.join(''), { mode: 0o600 })
      await start()
    },
    start,
    stop: async () => expect((await running?.stop())?.status ?? 0).toBe(0),
  }
}
